// Saving a server's state as a snapshot archive.

#include <memory>
#include <new>
#include <optional>
#include <utility>

#include "lib/cluster/raft/snapshot.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/env/computed_by.h"

namespace discovery::server {
namespace {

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
    if (*size == 0) return Status(Code::kDataLoss, "the snapshot's temporary file ends early");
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

}  // namespace

std::string Server::temporary_path() {
  if (options_.raft_log == nullptr) return {};
  return options_.raft_log->node().directory() + "/" + env::random_uuid(env_.random()) + ".tmp";
}

Async<model::SavedState> Server::archive_state() {
  raft::SnapshotMeta meta;
  meta.index = log_->last_index();
  meta.term = log_->term();
  meta.cluster_id = log_->cluster_id().value_or("");
  for (std::string& address : log_->peer_addresses())
    meta.servers.push_back({0, options_.node.id.str(), std::move(address)});
  const std::string path = temporary_path();
  // The destructor ends the lifetime before it waits for this job, so the job may poll the token.
  const raft::WriteState write = [image = std::make_shared<state::Image>(machine_.store().snapshot()),
                                  life = lifetime_.token()](const raft::StateSink& sink) {
    return image->write([&](std::string_view piece) { return !life.expired() && sink(piece); });
  };
  struct Made {
    std::string first;
    std::shared_ptr<Spool> rest;  ///< null: there is no more
  };
  auto make = [&files = env_.files(), meta, path, write, now = env_.clock().wall()]() -> Result<Made> {
    try {
      if (!path.empty()) {
        const auto spool = std::make_shared<Spool>();
        if (Result<std::string> first = spool->fill(files, path, meta, now, write); first.ok())
          return Made{*std::move(first), spool->empty() ? nullptr : spool};
      }
      // Also where the disk is full or broken: then a backup is wanted most.
      Result<std::string> whole = raft::make_archive(meta, now, write);
      if (!whole.ok()) return whole.status();
      return Made{*std::move(whole), nullptr};
    } catch (const std::bad_alloc&) {
      return Status(Code::kResourceExhausted, "not enough disk space or memory to save the snapshot");
    }
  };
  return base::and_then<model::SavedState>(
      env::computed_by<Made>(*archivist_, std::move(make)),
      [this, index = meta.index, then = current_meta()](Made made) {
        model::SavedState saved{std::move(made.first), index, nullptr, then.known_leader, then.last_contact};
        if (made.rest) {
          const std::shared_ptr<HeldSpool> held(new HeldSpool{std::move(made.rest), archive_enders_});
          saved.more = [this, held] {
            return env::computed_by<std::string>(*archive_readers_,
                                                 [spool = held->spool] { return spool->next(); });
          };
        }
        return saved;
      });
}

}  // namespace discovery::server
