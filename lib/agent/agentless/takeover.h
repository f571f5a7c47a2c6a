#pragma once

#include <cstdint>
#include <functional>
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
  /// `has_plan` says whether a leader with the setting has just answered.
  Takeover(env::Env& env, server::Server& server, std::string name, std::function<bool()> has_plan);

 private:
  void poll_later();
  void poll();
  void request(Duration now);

  env::Env& env_;
  server::Server& server_;
  const std::string name_;
  const std::function<bool()> has_plan_;
  std::optional<Duration> needed_since_;
  Duration retry_at_{};
  std::uint64_t retries_ = 0;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
