#pragma once

#include <memory>
#include <string>

#include <discovery/status.h>

#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"

namespace discovery::node {

/// Enforces `server_rejoin_age_max`: keeps a server whose data is very old from disturbing a cluster. Records
/// every hour in server_metadata.json that the server is running. Threads: the loop's.
class RejoinGuard {
 public:
  /// `env` outlives this.
  explicit RejoinGuard(env::Env& env)
      : env_(env), timer_(env.make_timer()), disk_(env.make_background_workers(1)) {}

  /// Blocks to read the file. A `max_age` of 0 turns the check off. kFailedPrecondition: the server was down
  /// for longer; kInvalidArgument: the file is damaged.
  Status start(const std::string& data_dir, Duration max_age);

 private:
  void record();

  env::Env& env_;
  env::BackgroundTask task_{env_, "files"};
  std::string path_;
  const std::unique_ptr<env::Timer> timer_;
  const std::unique_ptr<env::Workers> disk_;
};

}  // namespace discovery::node
