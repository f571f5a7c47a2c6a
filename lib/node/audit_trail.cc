#include "lib/node/audit_trail.h"

#include <string>
#include <utility>

#include "lib/audit/sink.h"
#include "lib/model/permission_watch.h"

namespace discovery::node {

Result<std::unique_ptr<AuditTrail>> AuditTrail::open(env::Env& env, const agent::Config& config) {
  auto trail = std::make_unique<AuditTrail>(env);
  if (!config.audit.enabled) return trail;
  const Result<LogFile::Options> file = audit::read_sink(config.audit.sink);
  if (!file.ok()) return file.status();
  audit::Log::Identify identify = [&env, self = trail.get(), alive = trail->lifetime_.token()](
                                      const std::string& token, Async<acl::IdentityPtr>::Callback done) {
    if (env.on_loop()) return self->identify(token, std::move(done));
    env.post([self, alive, token, done = std::move(done)]() mutable {
      if (!alive.expired()) self->identify(token, std::move(done));
    });
  };
  // A client agent may learn from its servers that they have ACLs.
  if (config.server && !config.acl.enabled) identify = nullptr;
  auto log = audit::Log::open(*file, {env.clock(), env.log(), config.node_name, identify});
  if (!log.ok()) return log.status();
  trail->log_ = *std::move(log);
  return trail;
}

AuditTrail::~AuditTrail() {
  if (log_) log_->close();
}

void AuditTrail::attach(model::Backend& state, metrics::Registry& metrics) {
  if (!log_) return;
  state_ = &state;
  metrics.declare(metrics::Kind::kCounter, "audit.events");
  metrics.declare(metrics::Kind::kCounter, "audit.dropped");
  metrics.on_collect([this, &metrics] { collect(metrics); });
}

void AuditTrail::detach() {
  if (log_) log_->detach();
  state_ = nullptr;
}

void AuditTrail::identify(const std::string& token, Async<acl::IdentityPtr>::Callback done) {
  if (state_ == nullptr) return done(Status(Code::kCancelled, "the agent is stopping"));
  model::Read read;
  read.call.token = token;
  state_->query(model::GetIdentity{}, std::move(read))
      .then([done = std::move(done)](const Result<model::Answer>& answer) mutable {
        answer.ok() ? done(model::identity_in(*answer)) : done(answer.status());
      });
}

void AuditTrail::collect(metrics::Registry& metrics) {
  const audit::Writer::Counters before = std::exchange(reported_, log_->counters());
  const auto count = [&metrics](const char* name, std::uint64_t increase) {
    if (increase > 0)
      metrics.add(metrics.series(metrics::Kind::kCounter, name), static_cast<double>(increase));
  };
  count("audit.events", reported_.accepted - before.accepted);
  count("audit.dropped", reported_.dropped - before.dropped);
  metrics.set(metrics.series(metrics::Kind::kGauge, "audit.failing"), reported_.failure.ok() ? 0 : 1);
}

}  // namespace discovery::node
