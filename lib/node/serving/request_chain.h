#pragma once

#include <memory>

#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/cluster/server/requests/caller_backend.h"
#include "lib/foundation/metrics/registry.h"

namespace discovery::node {

/// The state as each kind of caller reaches it. The agent's own requests use the state directly.
/// Threads: the accessors are safe; the backends are as safe as the state.
class RequestChain {
 public:
  /// `admission` is null on a client agent. All arguments outlive this.
  RequestChain(const agent::Config& config, metrics::Registry& registry, model::Backend& state,
               server::Admission* admission);

  /// For HTTP callers: rate limits and load shedding. Serving loops apply http_limits() themselves.
  model::Backend& http() { return http_; }
  server::CallerLimits http_limits() { return {admission_, limiter_.get()}; }
  /// For DNS, gRPC and C++ callers: rate limits only.
  model::Backend& rate_limited() { return limiter_ ? rate_limited_ : state_; }

  /// Counts a user event as a write. kResourceExhausted.
  Status admit_event() { return limiter_ ? limiter_->admit_write() : Status(); }
  /// Whether to parse a transaction, or to shed it first. kResourceExhausted.
  Status admit_transaction() { return admission_ != nullptr ? admission_->writes().admit() : Status(); }

 private:
  model::Backend& state_;
  server::Admission* const admission_;
  const std::unique_ptr<server::RequestLimiter> limiter_;  // null: no rate limits
  server::CallerBackend http_, rate_limited_;
};

}  // namespace discovery::node
