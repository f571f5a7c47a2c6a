#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "lib/cluster/rpc/client.h"
#include "lib/foundation/base/rate_limiter.h"
#include "lib/foundation/metrics/registry.h"

namespace discovery::client {

/// Counts a client agent's RPCs and enforces `limits.rpc_rate`.
///
/// All calls draw on one bucket. With ACLs, three classes of callers may overdraw it, each at its own
/// fraction of the rate. So the rate holds, except for verifications, and no class starves another.
///
/// Only a server can tell a new token from an invented one, and invented ones would use up any rate. So a
/// call over the limit waits for its unknown token to be verified, a few at a time and in order of arrival.
///
/// Threads: the loop's.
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
  /// Names that client, which verifies tokens from now on.
  void verify_with(model::Backend& servers) { servers_ = &servers; }

 private:
  /// When the verdict on each token expires.
  using Verdicts = std::unordered_map<std::string, Duration>;

  struct Waiter {
    Call call;
    std::size_t large_bytes = 0;
    Async<Unit>::Callback done;
  };

  Async<Unit> admit(const Call& call, std::size_t bytes);
  bool try_admit(const Call& call);
  Status refuse();
  bool may_overdraw(const Call& call, Duration now);
  bool is_in(const Verdicts& verdicts, const std::string& token) const;
  bool is_unknown(const std::string& token) const;
  void enqueue(Waiter waiter);
  void start_verifications();
  void finish_verification(const std::string& token, const Result<model::Answer>& answer);
  void remember(const std::string& token, bool valid);

  metrics::Registry& registry_;
  const UseOf use_of_;
  metrics::Series* const calls_ = registry_.declare(metrics::Kind::kCounter, "client.rpc");
  metrics::Series* const failed_ = registry_.declare(metrics::Kind::kCounter, "client.rpc.failed");
  metrics::Series* const exceeded_ = registry_.declare(metrics::Kind::kCounter, "client.rpc.exceeded");
  bool limited_ = false;
  base::RateLimiter limiter_;
  base::RateLimiter agent_overdraft_, lookup_overdraft_, accepted_overdraft_;
  Verdicts accepted_, rejected_;  // apart, so that invented tokens displace no valid one
  model::Backend* servers_ = nullptr;
  std::unordered_map<std::string, std::vector<Waiter>> waiters_;  // by token, queued or being verified
  std::deque<std::string> queue_;
  std::size_t waiting_calls_ = 0, large_bytes_ = 0;
};

}  // namespace discovery::client
