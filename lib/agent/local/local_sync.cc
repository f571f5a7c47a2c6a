#include <algorithm>
#include <memory>
#include <utility>

#include "lib/agent/health/passive_checks.h"
#include "lib/agent/local/local_state.h"
#include "lib/foundation/base/go_format.h"
#include "lib/foundation/base/strings.h"

namespace discovery::agent {

// --- local health ------------------------------------------------------------------------------------------
// What the agent's checks say: reports, aliases, maintenance, and the explanation of it all.

using model::CheckKind;
using model::CheckSpec;

namespace {

constexpr std::string_view kNodeMaintenance = "_node_maintenance";
constexpr std::string_view kServiceMaintenance = "_service_maintenance:";

std::string default_reason(std::string_view what) {
  return "Maintenance mode is enabled for this " + std::string(what) +
         ", but no reason was provided. This is a default message.";
}

/// The order of states, from best to worst.
int badness(const model::HealthCheck& check) {
  if (check.check_id == kNodeMaintenance || std::string_view(check.check_id).starts_with(kServiceMaintenance))
    return 3;
  if (check.status == model::kCritical) return 2;
  return check.status == model::kWarning ? 1 : 0;
}

}  // namespace

SyncUnit* LocalState::report(std::string_view id, std::optional<health::Health> health,
                             std::string_view output, const model::Evidence& evidence, Duration now) {
  const auto found = checks_.find(id);
  if (found == checks_.end() || !found->second.record) return nullptr;
  OwnCheck& check = found->second;
  const bool failure = health ? *health == health::Health::kCritical : check.successes == 0;
  check.failures = failure ? evidence.consecutive : 0;
  check.successes = failure ? 0 : evidence.consecutive;
  if (!health) return nullptr;
  return set_state(check, health::to_string(*health), output, now, evidence);
}

void LocalState::touch_aliases(const OwnCheck& check) {
  if (aliases_.empty()) return;
  if (!check.service_id.empty()) return touch_aliases_of(check.service_id);
  for (const auto& [service, ids] : aliases_) stale_aliases_.insert(ids.begin(), ids.end());
  if (check.record) stale_aliases_.erase(std::string(check.record->check_id));  // it does not mirror itself
}

void LocalState::touch_aliases_of(std::string_view service_id) {
  const auto found = aliases_.find(service_id);
  if (found != aliases_.end()) stale_aliases_.insert(found->second.begin(), found->second.end());
}

void LocalState::forget_alias(const std::string& id, const OwnCheck& check) {
  if (check.kind != CheckKind::kAlias) return;
  stale_aliases_.erase(id);
  const auto found = aliases_.find(check.alias_of);
  if (found == aliases_.end()) return;
  found->second.erase(id);
  if (found->second.empty()) aliases_.erase(found);
}

std::optional<SyncUnit*> LocalState::refresh_alias(Duration now) {
  if (stale_aliases_.empty()) return std::nullopt;
  const std::string id = std::move(stale_aliases_.extract(stale_aliases_.begin()).value());
  OwnCheck& check = checks_.find(id)->second;
  const auto found = units_.find(check.alias_of);
  const bool exists = found != units_.end() && found->second.service;
  const auto checks = checks_for(exists && !check.alias_of.empty() ? &found->second : nullptr);
  const health::AliasTarget target{
      .node = {}, .service_id = check.alias_of, .alias_id = id, .service_exists = exists};
  auto seen = health::evaluate_alias(target, checks);
  return report(id, seen.health, std::move(seen.output), {}, now);
}

std::vector<model::CheckPtr> LocalState::checks_for(const SyncUnit* service) const {
  std::vector<model::CheckPtr> checks;
  const auto take = [&](const SyncUnit& unit) {
    for (const auto& id : unit.checks) {
      const auto found = checks_.find(id);
      if (found != checks_.end() && found->second.record) checks.push_back(found->second.record);
    }
  };
  if (const auto node = units_.find(std::string_view()); node != units_.end()) take(node->second);
  if (service != nullptr) take(*service);
  return checks;
}

model::ServiceHealth LocalState::health_of(const SyncUnit& unit) const {
  model::ServiceHealth health{unit.service, checks_for(&unit), {}};
  int worst = 0;
  for (const auto& check : health.checks) worst = std::max(worst, badness(*check));
  constexpr std::string_view kWords[] = {model::kPassing, model::kWarning, model::kCritical, "maintenance"};
  health.status = kWords[worst];
  return health;
}

std::vector<model::ServiceHealth> LocalState::health_by_id(std::string_view id) const {
  const auto found = units_.find(id);
  if (found == units_.end() || !found->second.service) return {};
  return {health_of(found->second)};
}

std::vector<model::ServiceHealth> LocalState::health_by_name(std::string_view name) const {
  std::vector<model::ServiceHealth> all;
  for (const auto& [id, unit] : units_) {
    if (unit.service && unit.service->name == name) all.push_back(health_of(unit));
  }
  return all;
}

Result<SyncUnit*> LocalState::set_maintenance(std::string_view service_id, bool enable,
                                              std::string_view reason, Duration now) {
  const auto found = units_.find(service_id);
  const bool of_node = service_id.empty();
  if (!of_node && (found == units_.end() || !found->second.service)) {
    return unknown_service(service_id);
  }
  const std::string id =
      of_node ? std::string(kNodeMaintenance) : std::string(kServiceMaintenance) + std::string(service_id);
  if (!enable) return deregister_check(id);
  if (const auto there = checks_.find(id); there != checks_.end() && there->second.record) return nullptr;
  SyncUnit& unit = this->unit(service_id);
  CheckSpec spec;
  spec.id = id;
  spec.name = of_node ? "Node Maintenance Mode" : "Service Maintenance Mode";
  spec.notes = reason.empty() ? default_reason(of_node ? "node" : "service") : std::string(reason);
  spec.service_id = service_id;
  spec.token = unit.token;
  add_check(unit, spec, Shape::kMaintenance, now);
  return &unit;
}

std::string LocalState::consequence(const OwnCheck& check, std::string_view status) const {
  if (status == model::kCritical && check.reap_after > Duration::zero() && !check.service_id.empty()) {
    return "service " + check.service_id + " is deregistered after " +
           base::format_go_duration(check.reap_after) + " unless the check recovers";
  }
  if (check.kind == CheckKind::kMaintenance) return "stays until maintenance mode is disabled";
  if (check.kind == CheckKind::kAlias) return "follows what it mirrors";
  if (check.ttl > Duration::zero()) {
    return status == model::kCritical
               ? "waits for a report"
               : "critical unless it is reported on within " + base::format_go_duration(check.ttl);
  }
  return "runs again every " + base::format_go_duration(check.interval);
}

Result<model::CheckHistory> LocalState::history(std::string_view id, Duration now,
                                                std::chrono::system_clock::time_point wall_now) const {
  const auto found = checks_.find(id);
  if (found == checks_.end() || !found->second.record) {
    return Status(Code::kNotFound, "Unknown check ID " + base::go_quote(id));
  }
  const OwnCheck& check = found->second;
  model::CheckHistory history;
  history.check_id = id;
  history.service_id = check.service_id;
  history.status = check.record->status;
  history.consecutive_successes = check.successes;
  history.consecutive_failures = check.failures;
  history.forgotten = check.history.forgotten();
  for (auto& one : check.history.list()) {
    model::CheckTransition transition;
    transition.time =
        wall_now - std::chrono::duration_cast<std::chrono::system_clock::duration>(now - one.at);
    transition.from = health::History::kWords[one.from];
    transition.to = health::History::kWords[one.to];
    transition.evidence = {one.code, one.consecutive, one.latency, std::move(one.output)};
    transition.next = consequence(check, transition.to);
    history.transitions.push_back(std::move(transition));
  }
  const auto within = [&](std::optional<Duration> at) {
    return base::format_go_duration(
        std::chrono::duration_cast<std::chrono::milliseconds>(std::max(*at - now, Duration::zero())));
  };
  if (const auto at = expiry_.at(id)) {
    history.next.push_back("critical in " + within(at) + " unless it is reported on");
  }
  if (const auto at = reaping_.at(id)) {
    history.next.push_back("service " + check.service_id + " is deregistered in " + within(at) +
                           " unless the check recovers");
  }
  if (const auto at = deferred_.at(id)) {
    history.next.push_back("the catalog is told of the latest output in " + within(at));
  }
  return history;
}

// --- local sync --------------------------------------------------------------------------------------------
// What the catalog must be told of the agent's services and checks.

using model::DeregisterCommand;
using model::HealthCheck;
using model::RegisterCommand;

namespace {

/// Whether the catalog's node says what the agent says of itself.
bool same_node(const model::Node& remote, const AgentIdentity& identity) {
  return remote.id == identity.self.node_id && remote.address == identity.address &&
         remote.tagged_addresses == identity.tagged_addresses && remote.meta == identity.self.node_meta &&
         model::same_locality(remote.locality, identity.locality);
}

/// What only the servers know does not count: the addresses that stand for services in the mesh, a proxy's
/// own and those behind a terminating gateway.
bool same_service(const model::ServiceInstance& local, const model::ServiceInstance& remote) {
  const auto is_given = [&](const auto& tagged) {
    return tagged.first.starts_with(model::kVirtualTag) && !local.tagged_addresses.contains(tagged.first);
  };
  if (std::none_of(remote.tagged_addresses.begin(), remote.tagged_addresses.end(), is_given))
    return local.same_content(remote);
  model::ServiceInstance own = remote;
  std::erase_if(own.tagged_addresses, is_given);
  return local.same_content(own);
}

/// `remote` is equal but perhaps for the output.
bool same_without_output(const HealthCheck& local, HealthCheck remote) {
  remote.output = local.output;
  return local.same_content(remote);
}

}  // namespace

RegisterCommand LocalState::node_command() const {
  RegisterCommand command;
  command.datacenter = identity_.self.datacenter;
  command.id = identity_.self.node_id;
  command.node = identity_.self.node_name;
  command.address = identity_.address;
  command.tagged_addresses = identity_.tagged_addresses;
  command.node_meta = identity_.self.node_meta;
  command.locality = identity_.locality;
  command.skip_node_update = node_in_sync_;
  return command;
}

Push LocalState::deregistration(std::string token, std::string service_id, std::string check_id) const {
  DeregisterCommand command;
  command.datacenter = identity_.self.datacenter;
  command.node = identity_.self.node_name;
  command.service_id = std::move(service_id);
  command.check_id = std::move(check_id);
  return {.command = std::move(command), .token = std::move(token), .removal = true};
}

OwnCheck* LocalState::dirty_check(const SyncUnit& unit, const std::string& check_id) {
  const auto found = checks_.find(check_id);
  return found != checks_.end() && found->second.dirty && found->second.service_id == unit.id ? &found->second
                                                                                              : nullptr;
}

OwnCheck* LocalState::next_dirty_check(SyncUnit& unit) {
  auto& ids = unit.dirty_checks;
  for (; !ids.empty(); ids.pop_back()) {
    if (OwnCheck* check = dirty_check(unit, ids.back())) return check;
  }
  ids.shrink_to_fit();
  return nullptr;
}

void LocalState::gather_checks(SyncUnit& unit) {
  const auto goes_later = [&](const std::string& id) {
    const OwnCheck& check = checks_.find(id)->second;
    return !check.record || check.token != unit.token;
  };
  auto& ids = unit.dirty_checks;
  std::erase_if(ids, [&](const std::string& id) { return dirty_check(unit, id) == nullptr; });
  std::stable_partition(ids.begin(), ids.end(), goes_later);
}

bool LocalState::needs_node_first(const SyncUnit& unit) const {
  if (node_in_sync_ || !unit.service || !unit.wants_push()) return false;
  const bool file_token = options_.token_of_files != nullptr && !options_.token_of_files->empty();
  const auto own_token = [&](const auto& item) {
    return !item.token.empty() || (file_token && item.origin == model::Origin::kConfig);
  };
  return own_token(unit) || std::any_of(unit.checks.begin(), unit.checks.end(), [&](const std::string& id) {
           const auto check = checks_.find(id);
           return check != checks_.end() && own_token(check->second);
         });
}

std::optional<Push> LocalState::next_push(SyncUnit& unit) {
  const bool whole_service = unit.dirty && unit.service;
  if (whole_service && unit.dirty_checks.size() > 1) gather_checks(unit);
  OwnCheck* check = next_dirty_check(unit);
  const auto take = [&](Push& push) {
    check->dirty = false;
    push.checks.push_back(std::move(unit.dirty_checks.back()));
    unit.dirty_checks.pop_back();
    check = next_dirty_check(unit);
  };
  if (unit.dirty && !unit.service && !unit.id.empty()) {  // its checks go with it
    Push push = deregistration(unit.token, unit.id, {});
    push.whole = true;
    while (check != nullptr) take(push);
    unit.dirty = false;
    return push;
  }
  if (check != nullptr && !check->record && !whole_service) {
    Push push = deregistration(check->token.str(), {}, unit.dirty_checks.back());
    take(push);
    return push;
  }
  if (!unit.dirty && check == nullptr) return std::nullopt;

  Push push{.token = unit.dirty ? unit.token : check->token.str(), .whole = std::exchange(unit.dirty, false)};
  const bool of_file = (push.whole ? unit.origin : check->origin) == model::Origin::kConfig;
  RegisterCommand command = node_command();
  push.node = !command.skip_node_update;
  if (whole_service) command.service = *unit.service;
  while (check != nullptr && check->record && check->token == push.token &&
         push.checks.size() < kMaxChecksPerPush) {
    command.checks.push_back(*check->record);
    take(push);
  }
  if (push.token.empty() && of_file && options_.token_of_files != nullptr)
    push.token = *options_.token_of_files;
  push.command = std::move(command);
  return push;
}

void LocalState::push_done(SyncUnit& unit, const Push& push, bool accepted) {
  if (push.node && accepted) node_in_sync_ = true;
  if (push.whole) {
    if (accepted) {
      unit.version = ++version_;
    } else {
      unit.dirty = true;
    }
  }
  for (const auto& id : push.checks) settle_check(unit, id, accepted);
}

void LocalState::settle_check(SyncUnit& unit, const std::string& id, bool accepted) {
  const auto found = checks_.find(id);
  if (found == checks_.end() || found->second.service_id != unit.id) return;
  OwnCheck& check = found->second;
  if (!accepted) {
    mark_dirty(unit, id, check);
  } else if (!check.record && !check.dirty) {
    unit.checks.erase(id);
    checks_.erase(found);
  } else {
    check.version = ++version_;
  }
}

void LocalState::forget_if_idle(SyncUnit& unit) {
  if (unit.id.empty() || unit.service || unit.wants_push() || !unit.checks.empty() || unit.queued ||
      unit.pushing) {
    return;
  }
  units_.erase(units_.find(unit.id));
}

std::vector<SyncUnit*> LocalState::reconcile(const model::NodeServices& services, const model::Checks& checks,
                                             std::uint64_t since) {
  ++reconciliation_;
  if (!services.node || !same_node(*services.node, identity_)) {
    node_in_sync_ = false;
    mark_dirty(unit(""));
  }
  reconcile_services(services, since);
  reconcile_checks(checks, since);
  std::vector<SyncUnit*> wanting;
  for (auto& [id, unit] : units_) {
    if (unit.wants_push()) wanting.push_back(&unit);
  }
  return wanting;
}

void LocalState::reconcile_services(const model::NodeServices& remote, std::uint64_t since) {
  for (const auto& service : remote.services) {
    const auto found = units_.find(service->id);
    if (found != units_.end()) {
      found->second.seen = reconciliation_;
      reconcile_service(found->second, *service, since);
    } else if (service->id != model::kConsulService) {
      mark_dirty(unit(service->id));  // without a service: to be removed
    }
  }
  for (auto& [id, unit] : units_) {
    const bool missing = unit.service && unit.seen != reconciliation_;
    if (missing && unit.version <= since && !unit.pushing && !unit.dirty) mark_dirty(unit);
  }
}

void LocalState::reconcile_service(SyncUnit& unit, const model::ServiceInstance& remote,
                                   std::uint64_t since) {
  if (unit.version > since || unit.pushing || unit.dirty) return;
  if (unit.service && unit.service->enable_tag_override && unit.service->tags != remote.tags) {
    model::ServiceInstance service = *unit.service;
    service.tags = remote.tags;
    unit.service = std::make_shared<const model::ServiceInstance>(std::move(service));
    unit.hash.clear();
    rename_checks(unit);
    options_.service_changed(unit.id);
  }
  if (!unit.service || !same_service(*unit.service, remote)) mark_dirty(unit);
}

void LocalState::reconcile_checks(const model::Checks& remote, std::uint64_t since) {
  for (const auto& check : remote) reconcile_check(*check, since);
  for (auto& [id, check] : checks_) {
    const bool missing = check.record && check.seen != reconciliation_;
    if (missing && check.version <= since && !check.dirty) mark_dirty(unit(check.service_id), id, check);
  }
}

void LocalState::reconcile_check(const HealthCheck& remote, std::uint64_t since) {
  const auto found = checks_.find(remote.check_id);
  if (found == checks_.end()) {
    if (remote.check_id == model::kSerfHealth) return;
    const auto owner = units_.find(remote.service_id);
    const bool goes_anyway = !remote.service_id.empty() && owner != units_.end() && !owner->second.service;
    if (goes_anyway) return;
    SyncUnit& node = unit("");
    const std::string id = remote.check_id.str();
    node.checks.insert(id);
    mark_dirty(node, id, checks_[id]);
    return;
  }
  auto& [id, check] = *found;
  check.seen = reconciliation_;
  if (check.version > since || check.dirty || !check.record) return;
  const bool same = deferred_.contains(id) ? same_without_output(*check.record, remote)
                                           : check.record->same_content(remote);
  if (!same) mark_dirty(unit(check.service_id), id, check);
}

}  // namespace discovery::agent
