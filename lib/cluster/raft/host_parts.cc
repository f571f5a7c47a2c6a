#include "lib/cluster/raft/host_parts.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "lib/cluster/raft/log_store.h"
#include "lib/cluster/raft/snapshot_transfer.h"
#include "lib/cluster/raft/wire.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/foundation/deflate/crc32.h"

namespace discovery::raft {
namespace {

/// Reads values that follow each other, and takes them from the front of `bytes`.
template <class... Values>
bool take_values(std::string_view& bytes, Values&... values) {
  return (codec::take_msgpack(bytes, values).ok() && ...);
}
template <class... Values>
std::string pack_values(const Values&... values) {
  std::string bytes;
  (codec::append_msgpack(bytes, values), ...);
  return bytes;
}

/// An entry is a checksum of the rest, then index, term, type, data and extensions, in MessagePack.
class HostLog final : public LogStore {
 public:
  explicit HostLog(std::shared_ptr<discovery::LogStore> store) : store_(std::move(store)) {}

  Index first_index() const noexcept override { return store_->first_index(); }
  Index last_index() const noexcept override { return store_->last_index(); }

  Status append(std::span<const Entry> entries) override {
    std::vector<std::string> packed;
    packed.reserve(entries.size());
    for (const Entry& entry : entries) {
      const std::string body = pack_values(entry.index, entry.term, static_cast<std::uint8_t>(entry.type),
                                           entry.data, entry.extensions);
      packed.push_back(pack_values(base::crc32(body)) + body);
    }
    return entries.empty() ? Status() : write([&] { return store_->append(entries.front().index, packed); });
  }
  Status read(Index from, Index to, const std::function<bool(Entry)>& take) override {
    for (Index index = from; index <= to; ++index) {
      const Result<std::string> packed = read_packed(index);
      if (!packed.ok()) return packed.status();
      std::optional<Entry> entry = unpack(index, *packed);
      if (!entry) return {Code::kDataLoss, "entry " + std::to_string(index) + " of " + kName + " is damaged"};
      if (!take(*std::move(entry))) break;
    }
    return {};
  }
  Result<std::string> read_packed(Index index) const {
    return call_host(kName, [&] { return store_->read(index); });
  }
  static std::optional<Entry> unpack(Index index, std::string_view bytes) {
    std::uint32_t sum = 0;
    std::uint8_t type = 0;
    Entry entry;
    if (!take_values(bytes, sum) || sum != base::crc32(bytes) ||
        !take_values(bytes, entry.index, entry.term, type, entry.data, entry.extensions) ||
        entry.index != index)
      return std::nullopt;
    entry.type = static_cast<EntryType>(type);
    return entry;
  }
  Status drop_until(Index index) override { return remove(first_index(), std::min(index, last_index())); }
  Status cut_behind(Index index) override { return remove(std::max(index + 1, first_index()), last_index()); }

 private:
  static constexpr const char* kName = "the application's LogStore";

  Status remove(Index from, Index to) {
    return to == 0 || from > to ? Status() : write([&] { return store_->remove(from, to); });
  }
  template <class Call>
  Status write(Call call) {
    if (!poison_.ok()) return poison_;
    Status status = call_host(kName, call);
    if (status.code() != Code::kResourceExhausted) poison_ = status;
    return status;
  }

  const std::shared_ptr<discovery::LogStore> store_;
  Status poison_;
};

/// An entry that the host fails to read is not taken for damaged: the failure may pass, and it cannot be
/// copied.
class HostLogBackend final : public LogBackend {
 public:
  explicit HostLogBackend(std::shared_ptr<discovery::LogStore> store) : store_(std::move(store)) {}

  Result<OpenedLog> open(env::Files& /*files*/, const std::string& /*directory*/,
                         Index /*durable*/) const override {
    return OpenedLog{std::make_unique<HostLog>(store_), {}};
  }
  Result<Salvage> salvage(env::Files& /*files*/, const std::string& /*directory*/,
                          Index from) const override {
    Salvage found{.last = store_->last_index()};
    const Status read = for_each_packed([&](Index index, const std::string& packed) {
      if (auto entry = HostLog::unpack(index, packed); entry && index >= from)
        found.entries.emplace(index, *std::move(entry));
    });
    if (!read.ok()) return read;
    return found;
  }
  /// The copy has each entry's index and bytes, in MessagePack.
  Status set_aside(env::Files& files, const std::string& /*directory*/,
                   const std::string& target) const override {
    std::string copy;
    Status status =
        for_each_packed([&](Index index, const std::string& packed) { copy += pack_values(index, packed); });
    if (status.ok()) status = files.replace(target + "/entries", copy);
    return status.ok() ? HostLog(store_).drop_until(store_->last_index()) : status;
  }

 private:
  Status for_each_packed(const std::function<void(Index, const std::string&)>& take) const {
    const HostLog log(store_);
    for (Index index = std::max<Index>(log.first_index(), 1); index <= log.last_index(); ++index) {
      const Result<std::string> packed = log.read_packed(index);
      if (!packed.ok()) return packed.status();
      take(index, *packed);
    }
    return {};
  }

  const std::shared_ptr<discovery::LogStore> store_;
};

class HostSnapshots final : public SnapshotStore {
 public:
  explicit HostSnapshots(std::shared_ptr<discovery::SnapshotStore> store) : store_(std::move(store)) {}

  Status open() override { return {}; }
  Result<std::optional<StoredSnapshot>> load(std::vector<std::string>& damaged) override {
    const auto indexes = latest_first();
    if (!indexes.ok()) return indexes.status();
    for (const Index index : *indexes) {
      const Result<std::string> archive = call_host(kName, [&] { return store_->load(index); });
      if (!archive.ok()) return archive.status();
      Result<Snapshot> snapshot = read_archive(*archive, /*check_sums=*/false);
      if (snapshot.ok()) {
        auto state = std::make_shared<const std::string>(std::move(snapshot->state));
        return std::optional(StoredSnapshot{std::move(snapshot->meta), base::Blob::owning(std::move(state))});
      }
      damaged.push_back("snapshot " + std::to_string(index) + " of " + kName +
                        " is damaged: " + snapshot.status().message());
    }
    return std::optional<StoredSnapshot>();
  }
  Result<Index> save(SnapshotMeta meta, std::chrono::system_clock::time_point now,
                     const WriteState& write_state, std::size_t kept) override {
    const Index index = meta.index;
    const Result<std::string> archive = make_archive(std::move(meta), now, write_state);
    if (!archive.ok()) return archive.status();
    if (Status status = call_host(kName, [&] { return store_->save(index, *archive); }); !status.ok())
      return status;
    auto indexes = latest_first();
    if (!indexes.ok() || indexes->empty()) return Index{0};
    while (indexes->size() > kept && call_host(kName, [&] { return store_->remove(indexes->back()); }).ok())
      indexes->pop_back();
    return indexes->back();
  }
  Result<std::vector<Index>> list() override {
    auto indexes = latest_first();
    if (indexes.ok()) std::reverse(indexes->begin(), indexes->end());
    return indexes;
  }
  Status set_aside(Index index, env::Files& files, const std::string& target) override {
    const Result<std::string> archive = call_host(kName, [&] { return store_->load(index); });
    if (!archive.ok()) return archive.status();
    if (Status status = files.replace(target + "/" + archive_name(index, 0), *archive); !status.ok())
      return status;
    return call_host(kName, [&] { return store_->remove(index); });
  }

 private:
  static constexpr const char* kName = "the application's SnapshotStore";

  Result<std::vector<Index>> latest_first() {
    auto indexes = call_host(kName, [&] { return store_->list(); });
    if (indexes.ok()) std::sort(indexes->rbegin(), indexes->rend());
    return indexes;
  }

  const std::shared_ptr<discovery::SnapshotStore> store_;
};

/// A message is whether it answers, the number of the request, and then what wire.h makes.
class HostTransport final : public Transport {
 public:
  HostTransport(std::shared_ptr<RaftTransport> carrier, env::Env& env, std::string address, Duration patience)
      : carrier_(std::move(carrier)),
        env_(env),
        address_(std::move(address)),
        patience_(patience),
        last_number_(env.random().next() / 2) {}  // answers to an earlier life may come yet
  ~HostTransport() override {
    const std::lock_guard lock(inlet_->mutex);
    inlet_->owner = nullptr;
  }

  Status open() {
    inlet_->owner = this;
    return call_host(kName, [&] {
      return carrier_->start([inlet = inlet_](std::string bytes) {
        const std::lock_guard lock(inlet->mutex);
        if (inlet->owner == nullptr) return;
        inlet->owner->env_.post([inlet, bytes = std::move(bytes)] {
          if (inlet->owner != nullptr) inlet->owner->take(bytes);
        });
      });
    });
  }
  void start(std::string id, Receive receive) override {
    id_ = std::move(id);
    receive_ = std::move(receive);
  }

  void send(const Server& to, Message message) override {
    if (is_answer(message)) {
      const auto asker = askers_.find(message.to);
      if (asker != askers_.end())
        carry(asker->second, pack_values(true, message.ticket.last) + encode_answer(message, address_));
      return;
    }
    const std::uint64_t number = ++last_number_;
    const auto* snapshot = std::get_if<SnapshotRequest>(&message.body);
    const std::string_view state =
        snapshot != nullptr && snapshot->state ? std::string_view(*snapshot->state) : std::string_view();
    // All servers here take a state in pieces: the first one was lost, and the core begins again.
    const bool goes = !to.address.empty() && (snapshot == nullptr || !snapshot->stored);
    if (std::optional<Message> lost = lost_answer(message)) {
      Asked& asked = asked_[number];
      asked = {*std::move(lost), env_.make_timer()};
      asked.timer->start(goes ? patience_for(message) : Duration::zero(),
                         [this, number] { receive_(std::move(asked_.extract(number).mapped().answer)); });
    }
    if (goes)
      carry(to.address,
            pack_values(false, number).append(encode_request(message, address_, state.size())).append(state));
  }

 private:
  static constexpr const char* kName = "the application's RaftTransport";

  /// The host's way in. `mutex` keeps the owner from going while another thread posts to its loop.
  struct Inlet {
    std::mutex mutex;
    HostTransport* owner = nullptr;
  };
  struct Asked {
    Message answer{};  ///< that it is lost, until another one comes
    std::unique_ptr<env::Timer> timer{};
  };

  Duration patience_for(const Message& request) const {
    constexpr int kForWrites = 10;
    if (const auto* routed = std::get_if<CommandRequest>(&request.body))
      return routed->kind == CommandRequest::Kind::kCommand ? kForWrites * patience_ : patience_;
    const auto* snapshot = std::get_if<SnapshotRequest>(&request.body);
    if (snapshot == nullptr) return patience_;
    // The last piece is answered when all of the state is on the disk.
    const auto& piece = snapshot->piece;
    const bool completes = piece && piece->offset + snapshot->state->size() == piece->total;
    return patience_ *
           (kForWrites + (completes ? static_cast<int>(piece->total / SnapshotTransfer::kPieceBytes) : 0));
  }

  void carry(const std::string& address, std::string bytes) {
    // A failure is a lost message.
    (void)call_host(kName, [&] {
      carrier_->send(address, std::move(bytes));
      return Status();
    });
  }

  void take(std::string_view bytes) {
    bool answers = false;
    std::uint64_t number = 0;
    if (!receive_ || !take_values(bytes, answers, number) || bytes.empty()) return;
    if (!answers) return take_request(number, static_cast<Rpc>(bytes.front()), bytes.substr(1));
    auto asked = asked_.extract(number);
    if (asked.empty()) return;
    (void)decode_answer(bytes, asked.mapped().answer);  // else it stays lost
    receive_(std::move(asked.mapped().answer));
  }

  void take_request(std::uint64_t number, Rpc kind, std::string_view bytes) {
    ValueScanner scanner(1);
    if (const auto missing = scanner.scan(bytes); !missing.ok() || *missing > 0) return;
    Result<ReceivedRequest> request = decode_request(kind, bytes.substr(0, scanner.size()));
    bytes.remove_prefix(scanner.size());
    if (!request.ok() || request->state_bytes != bytes.size()) return;
    Message& message = request->message;
    if (auto* snapshot = std::get_if<SnapshotRequest>(&message.body))
      snapshot->state = std::make_shared<const std::string>(bytes);
    if (askers_.size() > 2 * Configuration::kMaxServers) askers_.clear();
    askers_[message.from] = std::move(request->address);
    message.to = id_;
    message.ticket.last = number;
    receive_(std::move(message));
  }

  const std::shared_ptr<RaftTransport> carrier_;
  env::Env& env_;
  const std::string address_;
  const Duration patience_;
  const std::shared_ptr<Inlet> inlet_ = std::make_shared<Inlet>();
  std::string id_;
  Receive receive_;
  std::uint64_t last_number_;
  std::map<std::uint64_t, Asked> asked_;
  std::map<std::string, std::string> askers_;  ///< their addresses by id: a new server knows no members yet
};

}  // namespace

std::shared_ptr<const LogBackend> adapt(std::shared_ptr<discovery::LogStore> store) {
  return std::make_shared<HostLogBackend>(std::move(store));
}

std::unique_ptr<SnapshotStore> adapt(std::shared_ptr<discovery::SnapshotStore> store) {
  return std::make_unique<HostSnapshots>(std::move(store));
}

Result<std::unique_ptr<Transport>> adapt(std::shared_ptr<RaftTransport> transport, env::Env& env,
                                         std::string address, Duration patience) {
  auto adapted = std::make_unique<HostTransport>(std::move(transport), env, std::move(address), patience);
  if (Status status = adapted->open(); !status.ok()) return status;
  return std::unique_ptr<Transport>(std::move(adapted));
}

}  // namespace discovery::raft
