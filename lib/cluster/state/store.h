#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_set.h>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/state/tree.h"
#include "lib/cluster/state/watch_registry.h"
#include "lib/foundation/base/slab.h"
#include "lib/foundation/base/text.h"
#include "lib/model/catalog/records.h"
#include "lib/model/forward.h"
#include "lib/model/kv/session.h"

namespace discovery::state {

/// Which versions are being read: the answer to "when may the writer free what a commit took out?".
///
/// A reader writes the current version's number into a slot of its own and looks again; if the number has not
/// moved, the writer is bound to see the slot (epoch-based reclamation, Fraser 2004). Readers take no lock
/// and never wait for the writer; the writer never waits for readers, it only keeps garbage longer.
/// (std::atomic<std::shared_ptr> of libstdc++ 12 takes a lock and is not clean under ThreadSanitizer.)
class Epochs {
 public:
  /// A reader's hold on a version and all later ones. Move-only; letting go is one store.
  class Pin {
   public:
    Pin() noexcept = default;
    Pin(Pin&& other) noexcept : slot_(other.slot_) { other.slot_ = nullptr; }
    Pin& operator=(Pin&& other) noexcept {
      std::swap(slot_, other.slot_);
      return *this;
    }
    ~Pin() {
      if (slot_ != nullptr) slot_->store(kIdle, std::memory_order_release);
    }

   private:
    friend class Epochs;
    explicit Pin(std::atomic<std::uint64_t>* slot) noexcept : slot_(slot) {}
    std::atomic<std::uint64_t>* slot_ = nullptr;
  };

  Epochs() = default;
  ~Epochs();
  Epochs(const Epochs&) = delete;
  Epochs& operator=(const Epochs&) = delete;

  /// Holds the current version. Threads: any. Lock-free; allocates only when more readers than ever are at
  /// work.
  Pin pin();
  /// Moves on to the next version, after it can be found by readers. Threads: the writer's.
  void advance() noexcept { current_.fetch_add(1, std::memory_order_seq_cst); }
  std::uint64_t current() const noexcept { return current_.load(std::memory_order_seq_cst); }
  /// The oldest version that a reader may hold; garbage of versions before it may be freed. Threads: the
  /// writer's.
  std::uint64_t oldest() const noexcept;

 private:
  static constexpr std::uint64_t kIdle = ~std::uint64_t{0};
  static constexpr std::size_t kSlotsPerBlock = 8;  // each commit looks at all
  struct alignas(64) Slot {
    std::atomic<std::uint64_t> version{kIdle};
  };
  struct Block {
    std::array<Slot, kSlotsPerBlock> slots;
    std::atomic<Block*> next{nullptr};
  };

  std::atomic<std::uint64_t>& claim();

  alignas(64) std::atomic<std::uint64_t> current_{1};
  Block first_;
};

// --- tables ------------------------------------------------------------------------------------------------
// The tables: what each holds, and how its keys are spelled. Names and ids are compared without regard to
// case, so keys hold them in lower case; parts are set apart by a zero byte, so that a prefix of whole parts
// finds a range. A further table is a further row here; nothing else needs to know.

/// Lets equal strings of different records share their bytes: names, tags, metadata, addresses, which
/// thousands of instances have in common. Ids and outputs of checks, which hardly ever repeat, are left
/// alone.
///
/// Keeps a string for as long as a record has it; what no record has any more goes the next time that the
/// pool has doubled. Threads: the writer's.
class TextPool {
 public:
  void share(model::Node& node);
  void share(model::ServiceInstance& service);
  void share(model::HealthCheck& check);
  void share(model::Session& session);
  /// Takes up the strings of another pool that it has not got.
  void share(const TextPool& other);

  /// How many strings it keeps.
  std::size_t size() const noexcept { return texts_.size(); }

 private:
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const noexcept {
      return absl::Hash<std::string_view>()(text);
    }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const noexcept { return a == b; }
  };
  static constexpr std::size_t kFirstSweep = 1024;

  void share(base::Text& text);
  void share(base::Labels& labels);
  void sweep();

  absl::flat_hash_set<base::Text, Hash, Equal> texts_;
  std::size_t next_sweep_ = kFirstSweep;
};

/// What all instances that spell their service the same have in common, kept so that no question has to walk
/// them.
struct ServiceSummary {
  model::Text name;
  std::size_t instances = 0;
  /// Each distinct tag in order, and how many instances carry it.
  std::vector<std::pair<model::Text, std::size_t>> tags;
};

/// What a table holds whose keys say it all.
struct Mark {};

/// What is noted about the cluster itself, such as which formats its servers may use.
struct SystemMetadata {
  std::string value;
  model::RaftIndexes index;
};

/// The address that stands for a service in the mesh, in 240.0.0.0/4, and others that people gave it.
struct VirtualAddress {
  std::string service;       ///< as it is spelled
  std::uint32_t number = 0;  ///< counted from the first address
  std::vector<std::string> manual;
  model::RaftIndexes index;
};

template <std::size_t Number, class LeafType>
struct Table {
  static constexpr std::size_t kNumber = Number;
  using Leaf = LeafType;
};

/// node
struct NodeTable : Table<0, Box<model::NodePtr>> {};
/// node's id
struct NodeIdTable : Table<1, Box<model::NodePtr>> {};
/// node, service id
struct ServiceTable : Table<2, Box<model::ServicePtr>> {};
/// service, node, service id
struct InstanceTable : Table<3, Box<model::ServicePtr>> {};
/// service, as it is spelled: instances are found without regard to case, but each spelling is listed
struct ServiceNameTable : Table<4, Box<std::shared_ptr<const ServiceSummary>>> {};
/// destination service, node, service id: who speaks for a service in the mesh
struct ConnectTable : Table<5, Box<model::ServicePtr>> {};
/// node, check id
struct CheckTable : Table<6, Box<model::CheckPtr>> {};
/// node, service id (empty for the node's own), check id
struct ServiceCheckTable : Table<7, Box<model::CheckPtr>> {};
/// state, node, check id: only the checks that are not passing, which are few
struct FailingCheckTable : Table<8, Box<model::CheckPtr>> {};
/// key
struct KvTable : Table<9, model::KvEntry> {};
/// key, or prefix, that was deleted
struct TombstoneTable : Table<10, Box<Index>> {};
/// node, segment
struct CoordinateTable : Table<11, Box<model::CoordinatePtr>> {};
/// row's name: the index at which it was last moved
struct IndexTable : Table<12, Box<Index>> {};

/// session's key, in hexadecimal digits; see session_row()
struct SessionTable : Table<13, Box<model::SessionPtr>> {};
/// node, check id, session's key: what each session lives on; the check id is empty for one without checks
struct SessionCheckTable : Table<14, Box<model::SessionPtr>> {};
/// session's key, key: what each session holds; see lock_row()
struct LockTable : Table<15, Box<Mark>> {};
/// key: who holds it; only the keys that are locked
struct HolderTable : Table<16, Box<model::SessionKey>> {};
/// session's key: sessions that have ended but for some of their keys, which later commands let go
struct EndedSessionTable : Table<17, Box<model::SessionPtr>> {};

/// the one authority of the mesh, under a key that is always the same
struct AuthorityTable : Table<18, Box<model::AuthorityPtr>> {};

/// kind, name: configuration entries
struct ConfigEntryTable : Table<19, Box<model::ConfigEntryPtr>> {};
/// ID
struct PreparedQueryTable : Table<20, Box<model::PreparedQueryPtr>> {};
/// key: what is noted about the cluster itself
struct SystemMetadataTable : Table<21, Box<SystemMetadata>> {};
/// service: the address that stands for it in the mesh
struct VirtualAddressTable : Table<22, Box<VirtualAddress>> {};
/// address, as eight hexadecimal digits: the last one that was given out (true); behind "-", given back
struct FreeAddressTable : Table<23, Box<bool>> {};
/// the one configuration of autopilot, under a key that is always the same
struct AutopilotTable : Table<24, Box<model::AutopilotConfigPtr>> {};
/// datacenter
struct FederationTable : Table<25, Box<model::FederationStatePtr>> {};
/// name
struct PeeringTable : Table<26, Box<model::PeeringPtr>> {};

/// kind, ID (of an auth method its name): who may do what
struct AclTable : Table<27, Box<model::AclRecord>> {};
/// kind, name, or of a token its secret: the ID. Of tokens that expire also their end, ID
struct AclNameTable : Table<28, Box<std::string>> {};

/// "g", gateway, service, port; and once more as "s", service, gateway, port: what gateways lead to
struct GatewayTable : Table<29, Box<model::GatewayServicePtr>> {};

/// node, session name, check id: the checks that follow sessions
struct FollowingCheckTable : Table<30, Box<model::CheckPtr>> {};

inline constexpr std::size_t kTableCount = 31;

/// An editor for each table, in the order of their numbers.
using Editors = std::tuple<
    TreeEditor<NodeTable::Leaf>, TreeEditor<NodeIdTable::Leaf>, TreeEditor<ServiceTable::Leaf>,
    TreeEditor<InstanceTable::Leaf>, TreeEditor<ServiceNameTable::Leaf>, TreeEditor<ConnectTable::Leaf>,
    TreeEditor<CheckTable::Leaf>, TreeEditor<ServiceCheckTable::Leaf>, TreeEditor<FailingCheckTable::Leaf>,
    TreeEditor<KvTable::Leaf>, TreeEditor<TombstoneTable::Leaf>, TreeEditor<CoordinateTable::Leaf>,
    TreeEditor<IndexTable::Leaf>, TreeEditor<SessionTable::Leaf>, TreeEditor<SessionCheckTable::Leaf>,
    TreeEditor<LockTable::Leaf>, TreeEditor<HolderTable::Leaf>, TreeEditor<EndedSessionTable::Leaf>,
    TreeEditor<AuthorityTable::Leaf>, TreeEditor<ConfigEntryTable::Leaf>,
    TreeEditor<PreparedQueryTable::Leaf>, TreeEditor<SystemMetadataTable::Leaf>,
    TreeEditor<VirtualAddressTable::Leaf>, TreeEditor<FreeAddressTable::Leaf>,
    TreeEditor<AutopilotTable::Leaf>, TreeEditor<FederationTable::Leaf>, TreeEditor<PeeringTable::Leaf>,
    TreeEditor<AclTable::Leaf>, TreeEditor<AclNameTable::Leaf>, TreeEditor<GatewayTable::Leaf>,
    TreeEditor<FollowingCheckTable::Leaf>>;
static_assert(std::tuple_size_v<Editors> == kTableCount);

/// ASCII letters in lower case.
std::string lower(std::string_view text);

/// A table's key from its parts, in lower case, each but the last followed by the separator. A last part of
/// "" makes the prefix of all keys that begin with the parts before it.
std::string table_key(std::initializer_list<std::string_view> parts);

/// Rows of the index table that stand for whole tables (Consul's names).
inline constexpr std::string_view kNodesRow = "nodes";
inline constexpr std::string_view kServicesRow = "services";
inline constexpr std::string_view kChecksRow = "checks";
inline constexpr std::string_view kKvRow = "kvs";
inline constexpr std::string_view kTombstonesRow = "tombstones";
/// The highest tombstone that was ever reaped (ours).
inline constexpr std::string_view kReapedRow = "tombstones-reaped";
inline constexpr std::string_view kSessionsRow = "sessions";
inline constexpr std::string_view kCoordinatesRow = "coordinates";
inline constexpr std::string_view kAuthorityRow = "connect-ca-roots";
inline constexpr std::string_view kConfigRow = "config-entries";
inline constexpr std::string_view kQueriesRow = "prepared-queries";
inline constexpr std::string_view kAutopilotRow = "autopilot-config";
inline constexpr std::string_view kFederationRow = "federation-states";
inline constexpr std::string_view kPeeringRow = "peering";
inline constexpr std::string_view kGatewayRow = "gateway-services";
/// When a gateway last ceased to lead to a service (ours).
inline constexpr std::string_view kGatewayExtinctionRow = "gateway_last_extinction";
inline constexpr std::string_view kVirtualAddressRow = "service-virtual-ips";
inline constexpr std::string_view kExtinctionRow = "service_last_extinction";
inline constexpr std::string_view kNodeExtinctionRow = "node_last_extinction";
/// The row of one service, and of one node with its services.
std::string service_row(std::string_view service);
std::string node_row(std::string_view node);
/// The row of those who speak for a service in the mesh (ours).
std::string mesh_row(std::string_view service);

// --- store -------------------------------------------------------------------------------------------------
// The replicated state: tables of immutable records in persistent trees. One writer at a time makes the next
// version in a Transaction; any number of readers, on any thread and without locks, look at a Snapshot.

/// A command does not fit to the state.
inline Status refused(std::string message) { return {Code::kFailedPrecondition, std::move(message)}; }

/// Rows of the index table that nearly every commit moves. They lie beside its tree, where that copies
/// nothing.
inline constexpr std::array kBusyRows = {kKvRow, kNodesRow, kChecksRow, kServicesRow};
using BusyRows = std::array<Index, kBusyRows.size()>;

/// One version of all tables: what a root pointer points at.
struct Version {
  std::uint64_t number = 1;
  Index last_index = 0;  ///< of the last command that changed anything
  std::array<Root, kTableCount> roots{};
  BusyRows busy{};
};

/// The state as it was at one moment. Costs O(1) to take; while it lives, nothing that it shows is freed, so
/// let go of it soon: what outlives it (answers) holds records by their own counts. Threads: safe; move-only.
class Snapshot {
 public:
  /// A table's tree.
  template <class Table>
  TreeView<typename Table::Leaf> table() const noexcept {
    return TreeView<typename Table::Leaf>(version_->roots[Table::kNumber]);
  }
  /// The index at which a row of the index table was last moved; 0 if never.
  Index index(std::string_view row) const noexcept;
  /// Grows with every commit.
  std::uint64_t version() const noexcept { return version_->number; }
  /// The index of the last command that has changed anything.
  Index last_index() const noexcept { return version_->last_index; }

 private:
  friend class Store;
  Snapshot(Epochs::Pin pin, const Version* version) : pin_(std::move(pin)), version_(version) {}
  Epochs::Pin pin_;
  const Version* version_;
};

class Store;

/// The next version in the making. Reads see its own writes. Destroying it without commit() undoes it all.
/// Threads: the writer's.
class Transaction {
 public:
  Transaction(Transaction&&) = delete;
  Transaction& operator=(Transaction&&) = delete;
  ~Transaction();

  /// The log index that this transaction's changes carry.
  Index index() const noexcept { return index_; }

  template <class Table>
  TreeView<typename Table::Leaf> table() const noexcept {
    return editor<Table>().view();
  }
  template <class Table>
  void insert(base::Ref<const typename Table::Leaf> leaf) {
    editor<Table>().insert(std::move(leaf));
  }
  /// Puts a value under a key, for tables of boxes.
  template <class Table, class T>
  void put(std::string_view key, T value) {
    insert<Table>(Table::Leaf::make(key, std::move(value)));
  }
  template <class Table>
  bool erase(std::string_view key) {
    return editor<Table>().erase(key);
  }
  /// Takes out all that begins with `prefix`, at a cost that does not grow with it; whether there was any.
  template <class Table>
  bool erase_prefix(std::string_view prefix) {
    return editor<Table>().erase_prefix(prefix);
  }

  /// Takes everything out of all tables.
  void clear();

  /// As Snapshot::index().
  Index index(std::string_view row) const noexcept;
  /// Moves a row of the index table to this transaction's index.
  void bump(std::string_view row);
  /// Gives a row any value.
  void set(std::string_view row, Index value);
  /// Removes a row. REQUIRES: it is none of kBusyRows.
  void drop(std::string_view row);

  /// Lets a record share strings with others; see TextPool.
  template <class Record>
  void share_texts(Record& record);

  /// What the changes touch, for the watches.
  Touched& touched() noexcept { return touched_; }
  /// What they leave to others; to be taken after commit().
  Aftermath& aftermath() noexcept { return aftermath_; }

  /// Makes the new version the current one and hands over what it touched.
  Touched commit();

 private:
  friend class Store;
  Transaction(Store& store, Index index);

  template <class Table>
  const TreeEditor<typename Table::Leaf>& editor() const noexcept {
    return std::get<Table::kNumber>(editors_);
  }
  template <class Table>
  TreeEditor<typename Table::Leaf>& editor() noexcept {
    return std::get<Table::kNumber>(editors_);
  }

  Store& store_;
  Index index_;
  Garbage garbage_;
  Editors editors_;
  BusyRows busy_;
  Touched touched_;
  Aftermath aftermath_;
  std::string last_bumped_;  ///< a transaction moves one row again and again
  bool done_ = false;
};

/// All tables and their versions.
class Store {
 public:
  Store();
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  /// The state as it is now. Threads: any. Lock-free.
  Snapshot snapshot() const;
  /// Begins the next version. One at a time. Threads: the writer's.
  Transaction begin(Index index) { return {*this, index}; }

  /// Frees what commits took out and no reader sees any more, but only as much as takes about 200 µs. Each
  /// commit does so too; a tree that was taken out at once needs further calls, until nothing is pending.
  /// Whether anything was freed.
  /// Threads: the writer's.
  bool tidy();
  /// How many commits' garbage is still to be freed. Threads: the writer's.
  std::size_t pending_garbage() const noexcept { return retired_.size(); }

 private:
  friend class Transaction;
  struct Retired {
    std::uint64_t version;  ///< the last version that shows it
    Garbage garbage;
    std::unique_ptr<const Version> roots;
  };

  void publish(std::unique_ptr<const Version> next, Garbage garbage);
  bool free(std::size_t most);

  TextPool texts_;
  base::Slab slab_;  ///< the branches of all tables
  mutable Epochs epochs_;
  std::atomic<const Version*> current_;
  std::uint64_t next_owner_ = 1;
  std::deque<Retired> retired_;
  Garbage spare_;  ///< empty, with the room that a small commit needs
};

template <class Record>
void Transaction::share_texts(Record& record) {
  store_.texts_.share(record);
}

/// One configuration entry, or null. `state` is a Snapshot or a Transaction.
template <class State>
model::ConfigEntryPtr find_config_entry(const State& state, std::string_view kind, std::string_view name) {
  const auto* leaf = state.template table<ConfigEntryTable>().find(table_key({kind, name}));
  return leaf == nullptr ? nullptr : leaf->value();
}
/// All of a kind, by name; without one all of them.
template <class State>
std::vector<model::ConfigEntryPtr> config_entries_of(const State& state, std::string_view kind) {
  std::vector<model::ConfigEntryPtr> entries;
  state.template table<ConfigEntryTable>().scan(
      kind.empty() ? std::string() : table_key({kind, ""}),
      [&](const ConfigEntryTable::Leaf& leaf) { entries.push_back(leaf.value()); });
  return entries;
}

}  // namespace discovery::state
