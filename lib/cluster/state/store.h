#pragma once

/// \file
/// The replicated state: tables of immutable records in persistent trees. One writer at a time makes the next
/// version in a Transaction; any number of readers, on any thread and without locks, look at a Snapshot.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>
#include <discovery/version.h>

#include "lib/cluster/state/commit_effects.h"
#include "lib/cluster/state/epochs.h"
#include "lib/cluster/state/tables.h"
#include "lib/cluster/state/tree.h"
#include "lib/foundation/base/slab.h"
#include "lib/model/forward.h"

namespace discovery::state {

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
  /// The accessor ID that key history records for its changes; empty: unknown.
  const base::Text& author() const noexcept { return author_; }
  void set_author(std::string_view accessor) { author_ = accessor; }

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
  base::Text author_;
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
