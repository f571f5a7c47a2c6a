#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/env.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::gossip {

/// The message of a failed Pool::join(), which lists one error per line, as a single line for the log.
std::string join_error_line(const Status& failure);

struct RetryJoinOptions {
  std::vector<std::string> addresses{};  ///< as Pool::join() takes them; names are looked up for each attempt
  Duration interval = std::chrono::seconds(30);
  std::size_t max_attempts = 0;  ///< 0: no end
  std::string pool = "LAN";      ///< what log lines call it
};

/// Tries to join a pool until somebody answers, as `retry_join` of Consul's configuration does. Destroying it
/// ends the attempts. Threads: the loop's. Blocks: never.
class RetryJoin {
 public:
  /// One attempt, as Pool::join() makes it.
  using Attempt =
      std::function<void(const std::vector<std::string>&, UniqueFunction<void(Result<std::size_t>)>)>;

  /// Begins at once. `done` is told, at most once, how many have answered, or the last failure once there
  /// were too many.
  RetryJoin(env::Env& env, RetryJoinOptions options, Attempt attempt,
            UniqueFunction<void(Result<std::size_t>)> done);
  RetryJoin(const RetryJoin&) = delete;
  RetryJoin& operator=(const RetryJoin&) = delete;

 private:
  void attempt();
  void finish(const Result<std::size_t>& joined);
  void log(Level level, const std::string& message);

  env::Env& env_;
  const RetryJoinOptions options_;
  const Attempt attempt_;
  UniqueFunction<void(Result<std::size_t>)> done_;
  std::size_t attempts_ = 0;
  std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::gossip
