#pragma once

#include <memory>
#include <optional>
#include <string>

#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/audit/log.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/backend.h"

namespace discovery::node {

/// Owns an agent's audit log, and connects it to the state and the metrics. Threads: the loop's.
class AuditTrail {
 public:
  /// Opens the file if the audit log is enabled. `env` outlives the result. Errors: as audit::read_sink() and
  /// audit::Log::open(). Blocks.
  static Result<std::unique_ptr<AuditTrail>> open(env::Env& env, const agent::Config& config);
  AuditTrail() = default;
  /// Writes what is left. Blocks.
  ~AuditTrail();
  AuditTrail(const AuditTrail&) = delete;
  AuditTrail& operator=(const AuditTrail&) = delete;

  /// `state` resolves tokens, and `metrics` is collected only until detach().
  void attach(model::Backend& state, metrics::Registry& metrics);
  void detach();

  /// Null: it is disabled. Threads: any.
  audit::Log* log() const { return log_.get(); }
  /// Why lines cannot be written at present; ok if they can, or if it is disabled.
  Status health() const { return log_ ? log_->counters().failure : Status(); }

 private:
  void identify(const std::string& token, Async<audit::Log::Identified>::Callback done);
  /// Empty if the token has none; nothing if the token could not be read.
  void read_subject(const std::string& token, Consistency consistency,
                    UniqueFunction<void(std::optional<std::string>)> done);
  void collect(metrics::Registry& metrics);

  std::shared_ptr<audit::Log> log_;
  model::Backend* state_ = nullptr;
  audit::Writer::Counters reported_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
