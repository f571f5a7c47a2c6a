#include "lib/cluster/raft/backups.h"

#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/deflate/crc32.h"
#include "lib/foundation/env/computed_by.h"

namespace discovery::raft {

Backups::Backups(env::Env& env, Node& node, const std::string& application, StateIn place)
    : env_(env),
      node_(node),
      application_("RaftNode:" + application),
      place_(place),
      verifier_(env.make_background_workers(1)) {}

void Backups::save(std::string path, Node::SnapshotDone done) {
  if (path.empty()) return done(invalid_argument("the path of the backup is empty"));
  // Servers may share the path.
  const std::string own = path + "." + std::to_string(base::crc32(node_.core().options().id));
  auto write = [own, &env = env_, path = std::move(path), application = application_, place = place_](
                   SnapshotMeta meta, const WriteState& state) {
    if (env.files().list(path).ok())
      return invalid_argument(path + " is a directory; name the backup's file");
    meta.application = application;
    Pace pace{.haste = true};
    Status status =
        save_archive_file(env.files(), own, std::move(meta), env.clock().wall(), state, pace, place);
    if (status.ok()) status = env.files().rename(own, path);
    if (!status.ok()) (void)env.files().remove(own);
    return status;
  };
  node_.request_snapshot(std::move(write), std::move(done));
}

void Backups::restore(std::string path, UniqueFunction<void(Status)> done) {
  if (Status planned = node_.core().plan_replacement(0).status(); planned.code() == Code::kNotLeader)
    return done(std::move(planned));
  auto verify = [this, path = std::move(path)]() -> Result<StoredSnapshot> {
    if (env_.files().list(path).ok())
      return invalid_argument("cannot restore " + path + ": it is a directory");
    Result<StoredSnapshot> backup = open_archive_file(env_.files(), path, place_, &stopping_);
    if (!backup.ok())
      return Status(backup.status().code(), "cannot restore " + path + ": " + backup.status().message());
    if (backup->meta.application == application_) return backup;
    return invalid_argument(path + " is a backup of the application " +
                            base::go_quote(backup->meta.application) + ", not of " +
                            base::go_quote(application_));
  };
  env::computed_by<StoredSnapshot>(*verifier_, std::move(verify))
      .then([this, done = std::move(done)](Result<StoredSnapshot> backup) mutable {
        if (!backup.ok()) return done(backup.status());
        node_.replace([state = std::move(backup->state)] { return state; }, backup->meta.index,
                      std::move(done));
      });
}

}  // namespace discovery::raft
