// What the catalog must be told of the agent's services and checks.

#include <algorithm>
#include <memory>
#include <utility>

#include "lib/agent/local/local_state.h"

namespace discovery::agent {

using model::DeregisterCommand;
using model::HealthCheck;
using model::RegisterCommand;
using Standing = OwnCheck::Standing;
using Withdrawal = SyncUnit::Withdrawal;

namespace {

constexpr std::string_view kCentralMaintenance = "central-maintenance";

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

/// Maintenance that an operator started in the catalog instead of on this agent (ui/src/maintenance.tsx).
bool is_central_maintenance(const HealthCheck& check) {
  return check.type == kCentralMaintenance && check.is_maintenance();
}

/// `remote` is equal but perhaps for the output.
bool same_without_output(const HealthCheck& local, HealthCheck remote) {
  remote.output = local.output;
  return local.same_content(remote);
}

std::string_view token_of(const SyncUnit& unit, const OwnCheck& check) {
  return check.borrows_token ? std::string_view(unit.token) : check.token.view();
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
    return !check.record || token_of(unit, check) != unit.token;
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

bool LocalState::has_failed(const SyncUnit& unit, const std::string& check_id) const {
  const auto found = checks_.find(check_id);
  return found != checks_.end() && found->second.service_id == unit.id && found->second.record &&
         found->second.has_result && found->second.record->status == model::kCritical;
}

void LocalState::drop_dirty_checks(SyncUnit& unit) {
  for (const std::string& id : std::exchange(unit.dirty_checks, {})) {
    OwnCheck* const check = dirty_check(unit, id);
    if (check == nullptr) continue;
    check->dirty = false;
    settle_check(unit, id, true);
  }
}

bool LocalState::push_with_service_token(SyncUnit& unit, const std::string& check_id) {
  const auto found = checks_.find(check_id);
  if (found == checks_.end() || found->second.service_id != unit.id) return false;
  OwnCheck& check = found->second;
  if (check.standing == Standing::kUnproven) return false;
  if (check.standing != Standing::kAccepted && !has_failed(unit, check_id)) return false;
  check.borrows_token = true;
  mark_dirty(unit, check_id, check);
  return true;
}

void LocalState::repeat_failed_checks(SyncUnit& unit) {
  if (unit.withdrawal != Withdrawal::kNone) return;
  for (const std::string& id : unit.checks) {
    if (has_failed(unit, id)) mark_dirty(unit, id, checks_.find(id)->second);
  }
}

void LocalState::push_applied(SyncUnit& unit, const Push& push) {
  if (push.whole) {
    unit.withdrawal = Withdrawal::kNone;
    set_central_maintenance(unit, nullptr);
  }
  for (const std::string& id : push.checks) {
    const auto found = checks_.find(id);
    if (found == checks_.end()) continue;
    OwnCheck& check = found->second;
    if (check.is_refused()) options_.status_changed();
    check.denied = false;
    if (!push.removal) check.standing = Standing::kAccepted;
  }
}

bool LocalState::push_denied(SyncUnit& unit, const Push& push) {
  if (push.removal) return false;
  if (unit.withdrawal == Withdrawal::kDone) {
    drop_dirty_checks(unit);
    return false;
  }
  bool borrows = false;
  for (const std::string& id : push.checks) {
    if (const auto found = checks_.find(id);
        found != checks_.end() && !std::exchange(found->second.denied, true) && found->second.is_refused())
      options_.status_changed();
    if (push.has_check_token) {
      borrows |= push_with_service_token(unit, id);
    } else if (unit.service && !push.whole && has_failed(unit, id)) {
      unit.withdrawal = Withdrawal::kDue;
    }
  }
  return borrows || unit.withdrawal == Withdrawal::kDue;
}

void LocalState::set_central_maintenance(SyncUnit& unit, const model::CheckPtr& check) {
  if (std::exchange(unit.central_maintenance, check) != check) options_.status_changed();
}

bool LocalState::keep_central_maintenance(SyncUnit& unit, const model::Checks& remote) {
  bool is_readable = false;
  for (const model::CheckPtr& check : remote) {
    if (check->service_id != unit.id) continue;
    is_readable = true;
    if (is_central_maintenance(*check)) set_central_maintenance(unit, check);
  }
  return is_readable;
}

model::CheckPtr LocalState::unread_central_maintenance(const SyncUnit& unit) const {
  HealthCheck check;
  check.node = identity_.self.node_name;
  check.check_id = maintenance_id(unit.id);
  check.name = "Service Maintenance Mode";
  check.status = model::kCritical;
  check.notes = "Restored by the agent, whose token may not read the original reason.";
  check.service_id = unit.id;
  if (unit.service) check.service_name = unit.service->name;
  check.type = kCentralMaintenance;
  return std::make_shared<const HealthCheck>(std::move(check));
}

std::optional<Push> LocalState::next_push(SyncUnit& unit) {
  if (!unit.service && unit.withdrawal == Withdrawal::kDue) unit.withdrawal = Withdrawal::kDone;
  if (unit.withdrawal == Withdrawal::kDue) {
    Push push = deregistration({}, unit.id, {});
    push.withdrawal = true;
    return push;
  }
  if (unit.withdrawal == Withdrawal::kDone && unit.service && unit.wants_push()) {
    mark_dirty(unit);
    for (const std::string& id : unit.checks) {
      mark_dirty(unit, id, checks_.find(id)->second);
      push_with_service_token(unit, id);
    }
    // The agent's own maintenance check, or its removal, has the same ID.
    if (unit.central_maintenance && unit.checks.contains(unit.central_maintenance->check_id.view()))
      set_central_maintenance(unit, nullptr);
  }
  const bool whole_service = unit.dirty && unit.service;
  for (std::size_t i = 0; whole_service && i < unit.dirty_checks.size(); ++i) {
    OwnCheck* const each = dirty_check(unit, unit.dirty_checks[i]);
    if (each != nullptr && each->kind == model::CheckKind::kMaintenance)
      each->borrows_token = true;  // they appear together
  }
  if (whole_service && unit.dirty_checks.size() > 1) gather_checks(unit);
  OwnCheck* check = next_dirty_check(unit);
  const auto take = [&](Push& push) {
    check->dirty = check->borrows_token = false;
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

  Push push{.token = unit.dirty ? unit.token : std::string(token_of(unit, *check)),
            .whole = std::exchange(unit.dirty, false)};
  push.has_check_token = push.token != unit.token;
  const bool as_agent = unit.id.empty() && !push.whole && check->borrows_token;
  const bool of_file = !as_agent && (push.whole ? unit.origin : check->origin) == model::Origin::kConfig;
  RegisterCommand command = node_command();
  push.node = !command.skip_node_update;
  if (whole_service) command.service = *unit.service;
  if (whole_service && unit.central_maintenance) command.checks.push_back(*unit.central_maintenance);
  while (check != nullptr && check->record && token_of(unit, *check) == push.token &&
         push.checks.size() < kMaxChecksPerPush) {
    command.checks.push_back(*check->record);
    take(push);
  }
  if (push.token.empty() && of_file && options_.token_of_files != nullptr)
    push.token = *options_.token_of_files;
  if (unit.id.empty()) push.has_check_token = !push.token.empty();
  push.command = std::move(command);
  return push;
}

void LocalState::push_done(SyncUnit& unit, const Push& push, bool accepted) {
  if (push.node && accepted) node_in_sync_ = true;
  if (push.withdrawal && accepted) {
    unit.withdrawal = Withdrawal::kDone;
    unit.version = ++version_;
  }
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
    // Its token may end before the servers are back.
    if (check.standing == Standing::kUnproven && !check.denied) check.standing = Standing::kPending;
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
  if (unit.withdrawal == Withdrawal::kDone) {  // it was refused, or undone
    unit.withdrawal = Withdrawal::kNone;
    set_central_maintenance(unit, nullptr);
  }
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
    if (remote.check_id == model::kSerfHealth || is_central_maintenance(remote)) return;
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
  if (check.standing == Standing::kPending) check.standing = Standing::kAccepted;
  if (check.version > since || check.dirty || !check.record) return;
  const bool same = deferred_.contains(id) ? same_without_output(*check.record, remote)
                                           : check.record->same_content(remote);
  if (!same) mark_dirty(unit(check.service_id), id, check);
}

}  // namespace discovery::agent
