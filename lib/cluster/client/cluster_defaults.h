#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/cluster/client/defaults_probe.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/model/acl/default_policies.h"

namespace discovery::client {

/// A client agent's own settings.
struct LocalDefaults {
  bool acls_enabled = false;
  bool acl_allow = true;
  std::string intention_policy{};  ///< "allow", "deny" or empty
};

struct CombinedDefaults {
  acl::DefaultPolicies policies{};
  std::vector<std::string> warnings{};
};

/// The policies that apply at a client agent: its settings can deny more than the servers do, but not allow
/// more. Pure.
CombinedDefaults combine_defaults(const RevealedDefaults& servers, const LocalDefaults& local);

/// Keeps a client agent's default policies current. Threads: the loop's. Blocks: never.
class ClusterDefaults {
 public:
  static constexpr Duration kRefreshInterval = std::chrono::seconds(30);
  static constexpr Duration kRetryInterval = std::chrono::seconds(1);

  struct Options {
    LocalDefaults local{};
    std::function<std::string()> agent_token = [] { return std::string(); };
    std::function<void(const acl::DefaultPolicies&)> on_change{};
  };

  /// `servers` is not used after it has completed its calls.
  ClusterDefaults(env::Env& env, rpc::Client& servers, Options options);

  /// Empty until a server has answered.
  const std::optional<acl::DefaultPolicies>& current() const { return current_; }
  /// Completes when they are known, or with the error of the next attempt to read them.
  Async<Unit> await();
  /// Asks again now, because a server may have restarted with other settings.
  void refresh();

 private:
  void on_probed(const Result<RevealedDefaults>& result);

  env::Env& env_;
  env::BackgroundTask task_{env_, "rpc"};
  rpc::Client& servers_;
  const Options options_;
  std::optional<acl::DefaultPolicies> current_;
  std::vector<std::string> logged_;
  std::vector<Async<Unit>::Callback> waiters_;
  bool probing_ = false;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::client
