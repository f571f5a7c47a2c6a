#pragma once

#include <functional>
#include <memory>
#include <stop_token>

#include <discovery/agent.h>
#include <discovery/c.h>

namespace discovery::c_api {

/// The agent of a handle. Throws if the handle is null.
Agent& agent_of(discovery_agent* agent);

/// Lets a function of the host use an agent's handle on a thread of the library, although the host may free
/// the handle at any time. Threads: safe.
class AgentGuard {
 public:
  /// Throws if the handle is null.
  explicit AgentGuard(discovery_agent* agent);

  /// Stopped by discovery_agent_free().
  const std::stop_token& freed() const noexcept { return freed_; }
  /// Keeps the agent running during `function`. Does nothing once the handle is freed.
  void run(const std::function<void()>& function) const;

 private:
  std::weak_ptr<discovery_agent> handle_;
  std::stop_token freed_;
};

}  // namespace discovery::c_api
