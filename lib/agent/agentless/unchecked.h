#pragma once

#include <chrono>
#include <memory>
#include <string_view>

#include "lib/cluster/server/server.h"

namespace discovery::agentless {

inline constexpr std::string_view kUncheckedId = "_unchecked";

/// The critical check that says that no server checks the agentless instances. Null if there is none.
model::CheckPtr find_unchecked_mark(const state::Snapshot& state);

/// The part of a server without `agentless.enabled`. While such servers lead, nothing keeps the instances'
/// statuses current, so after a while the leader marks their node as critical, like that of a failed agent.
/// Threads: the loop's.
class UncheckedMarker {
 public:
  /// The references outlive it.
  UncheckedMarker(env::Env& env, server::Server& server);

  /// Fails while the state has instances, which depend on the setting.
  Status health() const;

 private:
  static constexpr Duration kPoll = std::chrono::seconds(10);
  /// Longer than a restart or a takeover.
  static constexpr Duration kGrace = std::chrono::minutes(1);

  void poll();

  server::Server& server_;
  Duration unchecked_for_{};
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::agentless
