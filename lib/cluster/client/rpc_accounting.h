#pragma once

#include "lib/cluster/rpc/client.h"
#include "lib/foundation/base/rate_limiter.h"
#include "lib/foundation/metrics/registry.h"

namespace discovery::client {

/// Counts a client agent's RPCs and enforces `limits.rpc_rate`. Threads: the loop's.
class RpcAccounting {
 public:
  /// `registry` outlives this.
  explicit RpcAccounting(metrics::Registry& registry) : registry_(registry) {}

  /// Allows `rate` calls a second and `burst` at once; a negative rate allows any number.
  void set_limit(double rate, int burst) { limiter_.reset(rate, burst); }
  /// Returns `options` for a client that reports here. This must outlive that client.
  rpc::Client::Options attach(rpc::Client::Options options);

 private:
  Status admit();

  metrics::Registry& registry_;
  metrics::Series* const calls_ = registry_.declare(metrics::Kind::kCounter, "client.rpc");
  metrics::Series* const failed_ = registry_.declare(metrics::Kind::kCounter, "client.rpc.failed");
  metrics::Series* const exceeded_ = registry_.declare(metrics::Kind::kCounter, "client.rpc.exceeded");
  base::RateLimiter limiter_;
};

}  // namespace discovery::client
