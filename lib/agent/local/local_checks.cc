#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "lib/agent/health/passive_checks.h"
#include "lib/agent/local/local_agent.h"
#include "lib/foundation/base/go_format.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/model/catalog/records.h"

namespace discovery::agent {

// --- local checks ------------------------------------------------------------------------------------------
// How the agent runs its checks and hears from them.

Status NodeAgent::refusal(const model::CheckSpec& check) const {
  if (!check.args.empty()) {
    if (check.origin == model::Origin::kApi && !options_.enable_script_checks) {
      return {Code::kFailedPrecondition,
              "Scripts are disabled on this agent from remote calls; to enable, configure "
              "'enable_script_checks' to true"};
    }
    if (!options_.enable_script_checks && !options_.enable_local_script_checks) {
      return {Code::kFailedPrecondition,
              "Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or "
              "'enable_local_script_checks' to true"};
    }
  }
  return health::can_run(check.kind());
}

void NodeAgent::on_check_added(const model::CheckSpec& spec, std::size_t max_output) {
  checker_.remove(spec.id);
  aliases_.remove(spec.id);
  if (spec.kind() == model::CheckKind::kAlias) {
    if (!spec.alias_node.empty()) aliases_.add(spec);
  } else if (spec.runs()) {
    if (spec.interval < health::Checker::kMinInterval) {
      env_.log().write(Level::kWarn, "agent",
                       "check " + spec.id + " has an interval of " + base::format_go_duration(spec.interval) +
                           "; it runs every " + base::format_go_duration(health::Checker::kMinInterval));
    }
    checker_.add(spec, max_output);
  }
  keep_check(spec);
}

void NodeAgent::on_check_removed(const std::string& id) {
  checker_.remove(id);
  aliases_.remove(id);
  kept_until_.erase(id);
  kept_states_.erase(id);
  if (!store_ || restoring_) return;
  store_->erase_check(id, state_.checks().find(id)->second.service_id);
}

namespace {

/// A run of a check, at the levels of Consul's log.
void log_run(LogSink& log, const health::Report& report) {
  const bool failed = report.seen.health != health::Health::kPassing;
  if (!report.health) {
    env::log_event(log, Level::kWarn, "agent",
                   failed ? "Check failed but has not reached warning/failure threshold"
                          : "Check passed but has not reached success threshold",
                   {{"check", report.check_id}, {"status", health::to_string(report.seen.health)}});
  } else if (*report.health == health::Health::kPassing) {
    env::log_event(log, Level::kDebug, "agent", "Check status updated",
                   {{"check", report.check_id}, {"status", model::kPassing}});
  } else {
    const bool critical = *report.health == health::Health::kCritical;
    env::log_event(log, Level::kWarn, "agent", critical ? "Check is now critical" : "Check is now warning",
                   {{"check", report.check_id}});
  }
}

}  // namespace

void NodeAgent::on_report(const health::Report& report) {
  log_run(env_.log(), report);
  const bool failure = report.seen.health == health::Health::kCritical;
  const model::Evidence evidence{
      .code = report.seen.code,
      .consecutive = failure ? report.counts.consecutive_failures() : report.counts.consecutive_successes(),
      .latency = report.latency,
      .output = {}};
  after_change(state_.report(report.check_id, report.health, report.seen.output, evidence, now()));
}

void NodeAgent::on_alias(const std::string& id, const health::ProbeResult& seen) {
  after_change(state_.report(id, seen.health, seen.output, {}, now()));
}

void NodeAgent::add_counts(model::CheckHistory& history) const {
  const auto state = checker_.state(history.check_id);
  if (!state) return;
  history.consecutive_successes = state->counts.consecutive_successes();
  history.consecutive_failures = state->counts.consecutive_failures();
  const auto say = [&](std::uint32_t missing, const char* what, std::string_view then) {
    if (missing > 0) {
      history.next.push_back(std::string(then) + " after " + std::to_string(missing) + " more " + what);
    }
  };
  if (history.status != model::kPassing)
    say(state->counts.successes_missing(), "successes in a row", "passing");
  if (history.status != model::kCritical)
    say(state->counts.failures_missing(), "failures in a row", "critical");
  if (!state->next_run) {
    history.next.emplace_back("a run is under way");
    return;
  }
  const auto left = std::max(*state->next_run - now(), Duration::zero());
  history.next.push_back("runs again in " + base::format_go_duration(
                                                std::chrono::duration_cast<std::chrono::milliseconds>(left)));
}

// --- local restore -----------------------------------------------------------------------------------------
// How the agent keeps what was registered, and takes it up again.

using model::CheckKind;
using model::CheckSpec;
using model::Origin;

void NodeAgent::keep_check(const CheckSpec& spec) {
  if (!store_ || restoring_) return;
  // What a TTL check's last report said goes with the check that it was of: a later one begins anew.
  const bool keeps_state = spec.kind() == CheckKind::kTtl && spec.origin != Origin::kConfig;
  if (!keeps_state) kept_until_.erase(spec.id);
  if (spec.origin == Origin::kConfig) {  // the file is read again; what it replaces must not come back
    store_->erase_check(spec.id, spec.service_id);
    return;
  }
  const auto found = state_.checks().find(spec.id);
  if (found == state_.checks().end() || !found->second.record) return;
  StoredCheck stored{*found->second.record, spec, spec.token};
  if (found->second.kind == CheckKind::kMaintenance) stored.spec.reset();
  if (!keeps_state) store_->erase_state(spec.id);
  store_->put(stored);
}

void NodeAgent::on_service_removed(const std::string& id) {
  if (store_ && !restoring_) store_->erase_service(id);
}

void NodeAgent::keep_state(const std::string& id, bool changed, Async<Unit>::Callback done) {
  const auto found = state_.checks().find(id);
  if (!store_ || found == state_.checks().end() || !found->second.record) return done(Unit{});
  const OwnCheck& check = found->second;
  const auto now = env_.clock().wall();
  const auto [kept_until, is_first] = kept_until_.try_emplace(id);
  auto& until = kept_until->second;
  changed = changed || is_first;  // for the disk it is news
  // A report that says nothing new moves the end of the TTL only: it is kept when half of that is over.
  const auto half = std::chrono::duration_cast<std::chrono::system_clock::duration>(check.ttl / 2);
  if (!changed && until - now > half) return done(Unit{});
  until = now + std::chrono::duration_cast<std::chrono::system_clock::duration>(
                    std::min<Duration>(check.ttl, std::chrono::hours(24 * 365)));
  const StoredState state{id, check.record->status.str(), check.record->output.str(), until};
  if (!changed) {
    done(Unit{});
    done = [](const Result<Unit>&) {};
  }
  store_->keep(
      state, [this, id, done = std::move(done), life = lifetime_.token()](const Status& kept) mutable {
        if (!kept.ok() && !life.expired()) kept_until_.erase(id);  // the next report is kept in any case
        kept.ok() ? done(Unit{})
                  : done(Status(Code::kUnavailable,
                                "it is noted, but could not be kept: " + std::string(kept.message())));
      });
}

std::optional<LocalState::LastWord> NodeAgent::recall(const std::string& id) {
  auto kept = kept_states_.extract(id);
  if (kept.empty()) return std::nullopt;
  StoredState& state = kept.mapped();
  if (state.expires <= env_.clock().wall() || !model::is_check_status(state.status)) return std::nullopt;
  return LocalState::LastWord{std::move(state.status), std::move(state.output)};
}

Status NodeAgent::refuse_if_full() const {
  if (!store_ || !store_->full()) return {};
  return {Code::kResourceExhausted, "the disk does not keep up with registrations"};
}

void NodeAgent::answer_when_kept(const Status& changed, Async<Unit>::Callback done) {
  if (!store_ || !changed.ok()) {
    if (store_) store_->commit(nullptr);
    return changed.ok() ? done(Unit{}) : done(changed);
  }
  store_->commit([done = std::move(done)](const Status& kept) mutable {
    kept.ok() ? done(Unit{})
              : done(Status(Code::kUnavailable, "cannot keep it: " + std::string(kept.message())));
  });
}

Status NodeAgent::load() {
  if (!store_) return {};
  auto content = store_->load();
  if (!content.ok()) return content.status();
  kept_ = *std::move(content);
  for (const auto& problem : kept_.problems) env_.log().write(Level::kError, "agent", problem);
  for (auto& state : kept_.states) {
    std::string id = state.check_id;
    kept_states_.insert_or_assign(std::move(id), std::move(state));
  }
  return {};
}

void NodeAgent::restore() {
  if (!store_) return;
  const auto kept = std::exchange(kept_, {});
  restoring_ = true;
  for (const auto& stored : kept.services) restore_service(stored);
  for (const auto& stored : kept.checks) restore_check(stored);
  restoring_ = false;
  drop_orphans();
  // What is left is of checks that have gone; another one with the same id must not begin with it.
  for (const auto& [id, state] : std::exchange(kept_states_, {})) {
    const auto found = state_.checks().find(id);
    const bool in_use =
        found != state_.checks().end() && found->second.record && found->second.ttl > Duration::zero();
    if (!in_use) store_->erase_state(id);
  }
  store_->commit(nullptr);
}

void NodeAgent::drop_orphans() {
  std::vector<std::string> orphans;  // left from a removal that was cut short
  const auto& units = state_.units();
  for (const auto& [id, unit] : units) {
    if (!unit.service || !unit.sidecar) continue;
    const auto parent = units.find(parent_of_sidecar(id));
    if (parent == units.end() || !parent->second.service) orphans.push_back(id);
  }
  for (const std::string& id : orphans) after_change(state_.deregister_service(id));
}

void NodeAgent::restore_service(StoredService stored) {
  const auto there = state_.units().find(std::string_view(stored.service.id));
  if (there != state_.units().end() && there->second.service) {
    store_->erase_service(stored.service.id);  // a configuration file defines it now
    return;
  }
  take_up(std::move(stored));
}

void NodeAgent::restore_check(StoredCheck stored) {
  const std::string id = stored.record.check_id.str();
  const std::string service = stored.record.service_id.str();
  const auto there = state_.checks().find(id);
  if (there != state_.checks().end() && there->second.record) {
    if (there->second.origin == Origin::kConfig) store_->erase_check(id, service);
    return;
  }
  const auto owner = state_.units().find(service);
  if (!service.empty() && (owner == state_.units().end() || !owner->second.service)) {
    store_->erase_check(id, service);  // left from a registration, or a removal, that was cut short
    return;
  }
  take_up(std::move(stored));
}

void NodeAgent::take_up(StoredService stored) {
  model::ServiceSpec spec;
  spec.service = std::move(stored.service);
  spec.token = std::move(stored.token);
  spec.is_sidecar = stored.sidecar;
  const std::string id = spec.service.id.str();
  const auto unit = state_.register_service(std::move(spec), now());
  if (unit.ok()) return after_change(*unit);
  env_.log().write(Level::kError, "agent",
                   "cannot restore service " + id + ": " + std::string(unit.status().message()));
}

void NodeAgent::take_up(StoredCheck stored) {
  const std::string id = stored.record.check_id.str();
  const auto warn = [&](const Status& why) {
    env_.log().write(Level::kError, "agent",
                     "cannot restore check " + id + ": " + std::string(why.message()));
  };
  const std::string service = stored.record.service_id.str();
  if (!stored.spec) {
    const auto unit = state_.set_maintenance(service, true, stored.record.notes, now());
    return unit.ok() ? after_change(*unit) : warn(unit.status());
  }
  CheckSpec spec = *std::move(stored.spec);
  spec.id = id;
  spec.name = stored.record.name.str();
  spec.notes = stored.record.notes.str();
  spec.service_id = service;
  spec.token = std::move(stored.token);
  spec.status.clear();  // nobody knows how it is now
  if (const Status refused = refusal(spec); !refused.ok()) return warn(refused);
  // Checks that came in a service's definition are shown without their interval.
  const auto shape = stored.record.interval.empty() ? LocalState::Shape::kEmbedded : LocalState::Shape::kOwn;
  const auto unit = state_.register_check(std::move(spec), shape, now());
  unit.ok() ? after_change(*unit) : warn(unit.status());
}

void NodeAgent::revert(DefinitionStore::Reverted kept) {
  restoring_ = true;
  for (auto& stored : kept.services) take_up(std::move(stored));
  for (const auto& id : kept.missing_checks) after_change(state_.deregister_check(id));
  for (auto& stored : kept.checks) take_up(std::move(stored));
  for (const auto& id : kept.missing_services) after_change(state_.deregister_service(id));
  restoring_ = false;
}

// --- remote aliases ----------------------------------------------------------------------------------------

/// Watches one target: the checks of its node, and, where a service is meant, whether it is there.
class RemoteAliases::Follower {
 public:
  Follower(RemoteAliases& owner, const model::CheckSpec& spec)
      : owner_(owner), id_(spec.id), node_(spec.alias_node), service_(spec.alias_service) {
    model::Read read;
    read.call.token = spec.token;
    checks_.watch = owner_.backend_.watch(model::ListNodeChecks{node_}, read, checks_);
    if (service_.empty()) return;
    services_.watch = owner_.backend_.watch(model::GetNodeServices{node_}, read, services_);
  }

 private:
  /// What is known of one thing that is watched.
  struct Watched final : model::Sink {
    explicit Watched(Follower& follower) : follower_(follower) {}
    void on_answer(const model::Answer& seen) override {
      answer = seen;
      follower_.report();
    }
    void on_error(const Status& status) override { follower_.report_failure(status); }

    std::optional<model::Answer> answer;
    std::unique_ptr<model::WatchHandle> watch;

   private:
    Follower& follower_;
  };

  bool service_exists() const {
    const auto* const found = std::get_if<model::NodeServices>(&services_.answer->value());
    return found != nullptr && std::any_of(found->services.begin(), found->services.end(),
                                           [&](const auto& service) { return service->id == service_; });
  }

  /// Says how the target is, once all of it is known.
  void report() {
    if (!checks_.answer || (!service_.empty() && !services_.answer)) return;
    const auto* const checks = std::get_if<model::Checks>(&checks_.answer->value());
    if (checks == nullptr) return;
    const health::AliasTarget target{.node = node_,
                                     .service_id = service_,
                                     .alias_id = id_,
                                     .service_exists = service_.empty() || service_exists()};
    owner_.reported_(id_, health::evaluate_alias(target, *checks));
  }

  void report_failure(const Status& status) {
    owner_.reported_(id_, {health::Health::kCritical, 0,
                           "Failure checking aliased node or service: " + std::string(status.message())});
  }

  RemoteAliases& owner_;
  const std::string id_;
  const std::string node_;
  const std::string service_;
  Watched checks_{*this};
  Watched services_{*this};
};

RemoteAliases::RemoteAliases(model::Backend& backend, Reported reported)
    : backend_(backend), reported_(std::move(reported)) {}

RemoteAliases::~RemoteAliases() = default;

void RemoteAliases::add(const model::CheckSpec& spec) {
  followers_[spec.id] = std::make_unique<Follower>(*this, spec);
}

void RemoteAliases::remove(std::string_view check_id) {
  if (const auto found = followers_.find(check_id); found != followers_.end()) followers_.erase(found);
}

}  // namespace discovery::agent
