#pragma once

#include <functional>
#include <string>
#include <unordered_map>
#include <utility>

#include "lib/cluster/rpc/client.h"
#include "lib/foundation/base/rate_limiter.h"
#include "lib/foundation/metrics/registry.h"

namespace discovery::client {

/// Counts a client agent's RPCs and enforces `limits.rpc_rate`.
///
/// All calls draw on one bucket. With ACLs, four classes of callers may overdraw it, each at its own
/// fraction of the rate. So the total rate holds, and no class starves another. Threads: the loop's.
class RpcAccounting {
 public:
  /// What the agent knows of a token without asking a server.
  struct TokenUse {
    bool acls_enabled = false;
    bool by_agent = false;    ///< for the agent's own calls
    bool by_anybody = false;  ///< for callers who present none
  };
  using UseOf = std::function<TokenUse(const std::string& token)>;

  /// `registry` outlives this.
  RpcAccounting(metrics::Registry& registry, UseOf use_of)
      : registry_(registry), use_of_(std::move(use_of)) {}

  /// Allows `rate` calls a second and `burst` at once; a negative rate allows any number.
  void set_limit(double rate, int burst);
  /// Returns `options` for a client that reports here. This must outlive that client.
  rpc::Client::Options attach(rpc::Client::Options options);

 private:
  /// When the verdict on each token expires.
  using Verdicts = std::unordered_map<std::string, Duration>;

  Status admit(const Call& call);
  bool may_overdraw(const Call& call, Duration now);
  void remember(const std::string& token, bool valid);

  metrics::Registry& registry_;
  const UseOf use_of_;
  metrics::Series* const calls_ = registry_.declare(metrics::Kind::kCounter, "client.rpc");
  metrics::Series* const failed_ = registry_.declare(metrics::Kind::kCounter, "client.rpc.failed");
  metrics::Series* const exceeded_ = registry_.declare(metrics::Kind::kCounter, "client.rpc.exceeded");
  bool limited_ = false;
  base::RateLimiter limiter_;
  base::RateLimiter agent_overdraft_, lookup_overdraft_, accepted_lookup_overdraft_, accepted_overdraft_,
      unverified_overdraft_;
  Verdicts accepted_, rejected_;  // apart, so that invented tokens displace no valid one
};

}  // namespace discovery::client
