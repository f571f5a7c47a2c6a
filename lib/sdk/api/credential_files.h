#pragma once

#include <array>
#include <memory>
#include <string>

#include <discovery/agent_options.h>

#include "lib/foundation/base/retry.h"
#include "lib/sdk/api/agent_core.h"
#include "lib/sdk/api/mode_stack.h"

namespace discovery::api {

/// Applies the token and certificate files of an agent's options whenever they change. Polling also sees the
/// symbolic links that Kubernetes swaps, and network file systems. Threads: the loop's.
class CredentialFiles final : public Attached {
 public:
  /// Create it before the agent reads the files, on any thread.
  explicit CredentialFiles(const AgentOptions& options);

  /// REQUIRES: `core` belongs to an Agent, and is detached before this object is destroyed.
  void start(AgentCore& core);

 private:
  /// Files that are loaded together.
  struct Group {
    const char* name;
    std::string (*versions)(const AgentOptions&);
    Status (ModeStack::*load)();
    std::string applied;  ///< the versions in use
    std::string seen{};   ///< at the latest poll
    base::RetryState retry{};
  };

  void end() override { timer_.reset(); }
  void on_settings_changed() override;
  void poll();
  void load(Group& group);

  AgentCore* core_ = nullptr;
  std::array<Group, 2> groups_;
  std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::api
