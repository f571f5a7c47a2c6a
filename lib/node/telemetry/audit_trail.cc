#include "lib/node/telemetry/audit_trail.h"

#include <string>
#include <utility>

#include "lib/audit/sink.h"
#include "lib/foundation/base/uuid.h"
#include "lib/model/acl/subject.h"
#include "lib/model/permission_watch.h"

namespace discovery::node {

Result<std::unique_ptr<AuditTrail>> AuditTrail::open(env::Env& env, const agent::Config& config) {
  auto trail = std::make_unique<AuditTrail>();
  if (!config.audit.enabled) return trail;
  Result<LogFile::Options> file = audit::read_sink(config.audit.sink);
  if (!file.ok()) return file.status();
  if (!config.data_dir.empty()) file->raft_directory = config.data_dir + "/raft";
  audit::Log::Identify identify = [&env, self = trail.get(), alive = trail->lifetime_.token()](
                                      const std::string& token,
                                      Async<audit::Log::Identified>::Callback done) {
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
  metrics.declare(metrics::Kind::kCounter, "audit.suppressed");
  metrics.on_collect([this, &metrics] { collect(metrics); });
}

void AuditTrail::detach() {
  if (log_) log_->detach();
  state_ = nullptr;
}

/// Both lookups start before the request, which may be the token's logout.
void AuditTrail::identify(const std::string& token, Async<audit::Log::Identified>::Callback done) {
  if (state_ == nullptr) return done(Status(Code::kCancelled, "the agent is stopping"));
  struct Lookup {
    Async<audit::Log::Identified>::Callback done;
    std::optional<acl::IdentityPtr> identity{};
    std::optional<std::string> subject{};
    bool has_read = false;
  };
  const auto lookup = std::make_shared<Lookup>(Lookup{std::move(done)});
  const auto finish = [lookup](const std::optional<std::string>& subject) {
    std::exchange(lookup->done, nullptr)(audit::Log::Identified{*lookup->identity, subject.value_or("")});
  };
  const auto advance = [this, lookup, token, finish] {
    if (!lookup->done || !lookup->identity) return;
    const acl::IdentityPtr& who = *lookup->identity;
    const bool may_have_subject = who && who->accessor != acl::kAnonymous && base::is_uuid(who->accessor);
    if (!may_have_subject || lookup->subject) return finish(lookup->subject);
    if (lookup->has_read)
      read_subject(token, Consistency::kDefault, finish);  // a follower may lack a new token
  };
  model::Read read;
  read.call.token = token;
  state_->query(model::GetIdentity{}, std::move(read))
      .then([lookup, advance](const Result<model::Answer>& answer) {
        if (!answer.ok()) return std::exchange(lookup->done, nullptr)(answer.status());
        lookup->identity = model::identity_in(*answer);
        advance();
      });
  if (!lookup->done) return;
  read_subject(token, Consistency::kStale, [lookup, advance](std::optional<std::string> subject) {
    lookup->subject = std::move(subject);
    lookup->has_read = true;
    advance();
  });
}

void AuditTrail::read_subject(const std::string& token, Consistency consistency,
                              UniqueFunction<void(std::optional<std::string>)> done) {
  if (state_ == nullptr || !base::is_uuid(token)) return done(std::string());  // a login's secret is a UUID
  model::Read read;
  read.consistency = consistency;
  read.call.token = token;
  state_->query(model::GetAclRecord{.kind = model::AclKind::kToken, .secret = token}, std::move(read))
      .then([done = std::move(done)](const Result<model::Answer>& answer) mutable {
        const auto* records = answer.ok() ? std::get_if<model::AclRecords>(&answer->value()) : nullptr;
        const auto* found = records != nullptr && !records->empty()
                                ? std::get_if<model::AclTokenPtr>(&records->front())
                                : nullptr;
        if (found == nullptr) return done(std::nullopt);
        done(std::string(model::login_subject(**found)));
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
  count("audit.suppressed", reported_.suppressed - before.suppressed);
  metrics.set(metrics.series(metrics::Kind::kGauge, "audit.failing"), reported_.failure.ok() ? 0 : 1);
}

}  // namespace discovery::node
