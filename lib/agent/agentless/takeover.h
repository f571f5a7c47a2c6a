#pragma once

#include <memory>
#include <optional>
#include <string>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::agentless {

/// Requests leadership from a leader without `agentless.enabled`, under which no check runs.
/// Threads: the loop's.
class Takeover {
 public:
  /// The references outlive it. REQUIRES: `server` has started.
  Takeover(env::Env& env, server::Server& server, std::string name);

 private:
  void poll_later();
  void poll();
  void request(Duration now);

  env::Env& env_;
  server::Server& server_;
  const std::string name_;
  std::optional<Duration> needed_since_;
  Duration retry_at_{}, backoff_{};
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
