// How the agent keeps what was registered, and takes it up again.

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/agent/local/local_agent.h"
#include "lib/agent/local/local_proxies.h"
#include "lib/model/catalog/validation.h"

namespace discovery::agent {

using model::CheckKind;
using model::CheckSpec;
using model::Origin;

void NodeAgent::keep_check(const CheckSpec& spec) {
  if (!store_ || restoring_) return;
  // What a TTL check's last report said goes with the check that it was of: a later one begins anew.
  if (spec.kind() != CheckKind::kTtl) {
    kept_until_.erase(spec.id);
    store_->erase_state(spec.id);
  } else if (kept_until_.contains(spec.id)) {
    keep_state(spec.id, false, [](const Result<Unit>&) {});  // the deadline may have moved
  }
  if (spec.origin == Origin::kConfig) {  // the file is read again; what it replaces must not come back
    store_->erase_check(spec.id, spec.service_id);
    return;
  }
  const auto found = state_.checks().find(spec.id);
  if (found == state_.checks().end() || !found->second.record) return;
  StoredCheck stored{*found->second.record, spec, spec.token};
  if (found->second.kind == CheckKind::kMaintenance) stored.spec.reset();
  store_->put(stored);
}

void NodeAgent::on_service_removed(const std::string& id) {
  owned_.erase(id);
  if (proxies_ != nullptr) proxies_->on_service_removed(id);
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
  // The saved deadline is never early, and has some slack so that frequent reports are not all written.
  using WallDuration = std::chrono::system_clock::duration;
  constexpr Duration kLongest = std::chrono::years(1);
  const auto deadline =
      now + std::chrono::duration_cast<WallDuration>(std::min(state_.ttl_left(id, this->now()), kLongest));
  const auto slack = std::chrono::duration_cast<WallDuration>(std::min(check.ttl, kLongest) / 20);
  if (!changed && until >= deadline && until <= deadline + 2 * slack) return done(Unit{});
  until = deadline + slack;
  const StoredState state{id, check.record->status.str(), check.record->output.str(), until, check.ttl};
  if (!changed) {
    done(Unit{});
    done = [](const Result<Unit>&) {};
  }
  store_->keep(
      state, [this, id, done = std::move(done), life = lifetime_.token()](const Status& kept) mutable {
        if (!kept.ok() && !life.expired()) kept_until_.erase(id);  // the next report is kept in any case
        kept.ok() ? done(Unit{})
                  : done(Status(Code::kUnavailable, "registered in memory, but could not be saved: " +
                                                        std::string(kept.message())));
      });
}

std::optional<LocalState::LastWord> NodeAgent::recall(const std::string& id) {
  auto kept = kept_states_.extract(id);
  if (kept.empty()) {
    const auto initial = before_restart_.check_statuses.find(id);
    if (initial == before_restart_.check_statuses.end() || initial->second.expires.seconds == 0 ||
        (initial->second.status != model::kPassing && initial->second.status != model::kWarning))
      return std::nullopt;
    return LocalState::LastWord{initial->second.status,
                                {},
                                initial->second.expires.time() - env_.clock().wall(),
                                Duration(initial->second.ttl)};
  }
  before_restart_.check_statuses.erase(id);  // the report counts, also if it has expired
  StoredState& state = kept.mapped();
  if (!model::is_check_status(state.status)) return std::nullopt;
  if (state.expires <= env_.clock().wall()) return LocalState::LastWord{std::string(model::kCritical), {}};
  kept_until_[id] = state.expires;
  return LocalState::LastWord{std::move(state.status), std::move(state.output),
                              state.expires - env_.clock().wall(), state.ttl};
}

Status NodeAgent::refuse_if_full() const {
  if (!store_ || !store_->full()) return {};
  return {Code::kResourceExhausted, "the disk cannot keep up with registrations"};
}

void NodeAgent::answer_when_kept(const Status& changed, Async<Unit>::Callback done) {
  if (!store_ || !changed.ok()) {
    if (store_) store_->commit(nullptr);
    return changed.ok() ? done(Unit{}) : done(changed);
  }
  store_->commit([done = std::move(done)](const Status& kept) mutable {
    kept.ok() ? done(Unit{})
              : done(Status(Code::kUnavailable, "failed to save the change: " + std::string(kept.message())));
  });
}

Status NodeAgent::load() {
  if (!store_) return {};
  auto content = store_->load();
  if (!content.ok()) return content.status();
  kept_ = *std::move(content);
  for (const auto& problem : kept_.problems) env_.log().write(Level::kError, "agent", problem);
  before_restart_ = restart_file_->load();
  // Files are applied first, and must not take the port of a service that is yet to be restored.
  for (const StoredService& stored : kept_.services)
    before_restart_.stored_ports[stored.service.id.str()] = stored.service.port;
  for (auto& [id, saved] : before_restart_.check_statuses) {
    if (saved.expires.seconds != 0 && saved.expires.time() <= env_.clock().wall())
      saved.status = model::kCritical;
  }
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
  before_restart_ = {};
  note_restart_change();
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

RestartState NodeAgent::restart_state() const {
  RestartState state;
  for (const auto& [id, check] : state_.checks()) {
    if (check.record && check.is_refused()) state.refused_checks.push_back(id);
    if (!check.record || check.kind == CheckKind::kMaintenance ||
        (check.kind == CheckKind::kTtl && !with_initial_status_.contains(id)))
      continue;
    const auto deadline =
        env_.clock().wall() + std::chrono::ceil<std::chrono::system_clock::duration>(
                                  std::min<Duration>(state_.ttl_left(id, now()), std::chrono::years(1)));
    state.check_statuses[id] = {check.record->status.str(), static_cast<std::int64_t>(check.kind),
                                check.kind == CheckKind::kTtl ? StoredTime::from(deadline) : StoredTime(),
                                check.ttl.count()};
  }
  for (const auto& [id, unit] : state_.units()) {
    if (unit.service && unit.sidecar) state.sidecar_ports.emplace(id, unit.service->port);
    if (unit.service && unit.central_maintenance)
      state.central_maintenance.emplace(id, *unit.central_maintenance);
  }
  return state;
}

bool NodeAgent::holds_tokens() const {
  const auto has_token = [](const auto& one) { return !one.second.token.empty(); };
  return std::any_of(state_.units().begin(), state_.units().end(), has_token) ||
         std::any_of(state_.checks().begin(), state_.checks().end(), has_token);
}

void NodeAgent::note_restart_change() {
  if (restart_file_) restart_file_->note_change();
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
  if (!stored.owned) return take_up(std::move(stored));
  // Its process has ended. It passes through the state so that its own token removes it from the catalog.
  const std::string id = stored.service.id.str();
  store_->erase_service(id);
  model::ServiceSpec spec;
  spec.service = std::move(stored.service);
  spec.token = std::move(stored.token);
  if (state_.register_service(std::move(spec), now()).ok()) after_change(state_.deregister_service(id));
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
    const auto unit = state_.set_maintenance(service, true, stored.record.notes, now(), stored.token);
    return unit.ok() ? after_change(*unit) : warn(unit.status());
  }
  CheckSpec spec = *std::move(stored.spec);
  spec.id = id;
  spec.name = stored.record.name.str();
  spec.notes = stored.record.notes.str();
  spec.service_id = service;
  spec.token = std::move(stored.token);
  spec.status.clear();  // the initial status does not apply again
  if (const Status refused = refusal(spec); !refused.ok()) return warn(refused);
  // Checks that came in a service's definition are shown without their interval.
  const auto shape = stored.record.interval.empty() ? LocalState::Shape::kEmbedded : LocalState::Shape::kOwn;
  const auto unit = state_.register_check(std::move(spec), shape, now());
  unit.ok() ? after_change(*unit) : warn(unit.status());
}

void NodeAgent::revert(DefinitionStore::Reverted kept) {
  restoring_ = true;
  for (auto& stored : kept.services) {
    note_reverted(stored.service.id.str());
    take_up(std::move(stored));
  }
  for (const auto& id : kept.missing_checks) after_change(state_.deregister_check(id));
  for (auto& stored : kept.checks) take_up(std::move(stored));
  for (const auto& id : kept.missing_services) after_change(state_.deregister_service(id));
  restoring_ = false;
}

}  // namespace discovery::agent
