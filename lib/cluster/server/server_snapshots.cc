// Saving and restoring a server's state as a snapshot archive.

#include <memory>
#include <optional>
#include <utility>

#include "lib/cluster/raft/snapshot.h"
#include "lib/cluster/server/server.h"
#include "lib/cluster/state/acl.h"
#include "lib/foundation/base/and_then.h"
#include "lib/model/extensions.h"

namespace discovery::server {
namespace {

/// Has `work` done by `workers`, and completes with what it returns.
template <class T>
Async<T> computed_by(env::Workers& workers, std::function<Result<T>()> work) {
  return Async<T>::pending([&workers, work = std::move(work)](typename Async<T>::Callback done) mutable {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    const auto waiter = std::make_shared<typename Async<T>::Callback>(std::move(done));
    const Status begun = workers.run([result, work = std::move(work)] { *result = work(); },
                                     [result, waiter] { (*waiter)(std::move(**result)); });
    if (!begun.ok()) (*waiter)(begun);
  });
}

/// An archive that waits for its reader in a file without a name. Blocking: all calls, and its end.
class Spool {
 public:
  /// Returns the first piece.
  Result<std::string> fill(env::Files& files, const std::string& path, const raft::SnapshotMeta& meta,
                           std::chrono::system_clock::time_point now, const raft::WriteState& write) {
    auto file = files.open(path, env::Files::Access::kWrite);
    if (!file.ok()) return file.status();
    if (Status status = files.remove(path); !status.ok()) return status;
    if (Status status = raft::write_archive(**file, meta, now, write); !status.ok()) return status;
    file_ = *std::move(file);
    return take(model::SavedState::kPieceBytes);
  }

  bool empty() const noexcept { return file_ == nullptr || taken_ == file_->size(); }

  /// Little at a time and with rests: writers wait while the loop sends a piece.
  Result<std::string> next() {
    if (empty()) return std::string();
    file_->give_way();
    return take(std::size_t{64} << 10);
  }

 private:
  Result<std::string> take(std::size_t most) {
    std::string piece(most, '\0');
    const Result<std::size_t> size = file_->read(taken_, piece);
    if (!size.ok()) return size.status();
    piece.resize(*size);
    taken_ += *size;
    return piece;
  }

  std::unique_ptr<env::File> file_;
  std::uint64_t taken_ = 0;
};

/// The loop's hold on a spool. It has `enders` end it, also when the reader leaves early.
struct HeldSpool {
  ~HeldSpool() {
    if (const auto workers = enders.lock()) (void)workers->run([ending = std::move(spool)] {}, nullptr);
  }

  std::shared_ptr<Spool> spool;
  const std::weak_ptr<env::Workers> enders;
};

/// Empty if the server has no data directory.
std::string temporary_path(const RaftLog* log, env::Random& random) {
  return log == nullptr ? "" : log->node().directory() + "/" + env::random_uuid(random) + ".tmp";
}

/// Raft replaces the state before it writes the snapshot, so a lack of space has to show earlier. Blocks.
Status check_disk_space(env::Files& files, const std::string& path, std::uint64_t bytes) {
  if (path.empty()) return {};
  const auto probe = files.open(path, env::Files::Access::kWrite);
  Status status = probe.ok() ? files.remove(path) : probe.status();
  if (status.ok()) status = (*probe)->preallocate(bytes, env::File::Zeros::kPromised);
  if (status.ok()) return {};
  return {Code::kUnavailable,
          "nothing was changed, since the leader cannot store the snapshot: " + status.message()};
}

/// A command that needs the same extension as some record of `state`, if any record needs one.
model::Command extension_sample(const state::Snapshot& state) {
  if (!state.table<state::HistoryPolicyTable>().empty()) return model::HistoryCommand{};
  if (!state.table<state::ProtectionTable>().empty()) return model::ProtectionCommand{};
  for (const auto kind : {model::AclKind::kToken, model::AclKind::kRole, model::AclKind::kBindingRule}) {
    auto change = std::make_shared<model::AclChange>();
    change->records = state::list_acl_records(state, {.kind = kind});
    model::Command command = model::AclCommand{std::move(change)};
    if (!model::extension_used(command).empty()) return command;
  }
  model::RegisterCommand entry;
  state.table<state::ServiceTable>().scan("", [&](const state::ServiceTable::Leaf& leaf) {
    if (!entry.service && !leaf.value()->ports.empty()) entry.service = *leaf.value();
  });
  state.table<state::CheckTable>().scan("", [&](const state::CheckTable::Leaf& leaf) {
    const model::HealthCheck& check = *leaf.value();
    if (!entry.check && check.definition && !check.definition->session_name.empty()) entry.check = check;
  });
  return entry;
}

}  // namespace

Async<model::SavedState> Server::save_state(const Call& call) {
  if (!is_local(call.datacenter)) return model::no_path();
  raft::SnapshotMeta meta;
  meta.index = log_->last_index();
  meta.term = log_->term();
  for (std::string& address : log_->peer_addresses())
    meta.servers.push_back({0, options_.node.id.str(), std::move(address)});
  const std::string path = temporary_path(options_.raft_log, env_.random());
  const raft::WriteState write = [image = std::make_shared<state::Image>(machine_.store().snapshot())](
                                     const raft::StateSink& sink) { return image->write(sink); };
  struct Made {
    std::string first;
    std::shared_ptr<Spool> rest;  ///< null: there is no more
  };
  auto make = [this, meta, path, write, now = env_.clock().wall()]() -> Result<Made> {
    if (!path.empty()) {
      const auto spool = std::make_shared<Spool>();
      if (Result<std::string> first = spool->fill(env_.files(), path, meta, now, write); first.ok())
        return Made{*std::move(first), spool->empty() ? nullptr : spool};
    }
    // Also where the disk is full or broken: then a backup is wanted most.
    Result<std::string> whole = raft::make_archive(meta, now, write);
    if (!whole.ok()) return whole.status();
    return Made{*std::move(whole), nullptr};
  };
  return base::and_then<model::SavedState>(
      computed_by<Made>(*archivist_, std::move(make)),
      [this, index = meta.index, led = !log_->leader_address().empty()](Made made) {
        model::SavedState saved{std::move(made.first), index, nullptr, led};
        if (made.rest) {
          const std::shared_ptr<HeldSpool> held(new HeldSpool{std::move(made.rest), archive_enders_});
          saved.more = [this, held] {
            return computed_by<std::string>(*archive_readers_,
                                            [spool = held->spool] { return spool->next(); });
          };
        }
        return saved;
      });
}

Async<state::LeftOut> Server::restore_state(model::IncomingArchive archive, const Call& call) {
  if (!is_local(call.datacenter)) return model::no_path();
  if (!leader_) return model::no_leader();
  return base::and_then<state::LeftOut>(
      uploads_.receive(std::move(archive), temporary_path(options_.raft_log, env_.random())),
      [this](base::Blob stored) { return restore_archive(std::move(stored)); });
}

/// A state that cannot be read must not come into the log: it is tried beside the running one first.
Async<state::LeftOut> Server::restore_archive(base::Blob archive) {
  const auto sample = std::make_shared<model::Command>();
  auto unpack = [this, sample, path = temporary_path(options_.raft_log, env_.random()),
                 archive = std::move(archive)]() -> Result<raft::StoredSnapshot> {
    Result<raft::StoredSnapshot> read = raft::open_archive(archive);
    if (!read.ok()) return read;
    StateMachine trial([](Index, const state::Touched&, const state::Aftermath&) {});
    if (const auto tried = trial.restore(read->meta.index, read->state); !tried.ok()) return tried.status();
    if (Status status = check_disk_space(env_.files(), path, archive.size()); !status.ok()) return status;
    *sample = extension_sample(trial.store().snapshot());
    return read;
  };
  return base::and_then<state::LeftOut>(computed_by<raft::StoredSnapshot>(*archivist_, std::move(unpack)),
                                        [this, sample](raft::StoredSnapshot good) -> Async<state::LeftOut> {
                                          if (Status status = check_feature_level(*sample); !status.ok())
                                            return status;
                                          return log_->replace_state(std::move(good.state), good.meta.index);
                                        });
}

}  // namespace discovery::server
