#include "lib/cluster/state/protection.h"

#include <algorithm>
#include <cmath>
#include <string_view>
#include <tuple>
#include <vector>

#include <discovery/instance.h>

#include "lib/cluster/state/settings.h"
#include "lib/foundation/base/strings.h"

namespace discovery::state {
namespace {

/// The worst of an instance's checks and its node's. An unknown status counts as critical, as for `?passing`.
template <class State>
Health instance_health(const State& state, std::string_view node, std::string_view service_id) {
  Health worst = Health::kPassing;
  const auto take = [&](const ServiceCheckTable::Leaf& leaf) {
    const model::HealthCheck& check = *leaf.value();
    if (check.status == model::kPassing) return;
    worst = std::max(worst, check.status == model::kWarning ? Health::kWarning : Health::kCritical);
    if (check.is_maintenance()) worst = Health::kMaintenance;
  };
  state.template table<ServiceCheckTable>().scan(table_key({node, "", ""}), take);
  state.template table<ServiceCheckTable>().scan(table_key({node, service_id, ""}), take);
  return worst;
}

/// Whether gossip reports the node as failed.
bool has_failed(const Snapshot& snapshot, std::string_view node) {
  const auto* check = snapshot.table<CheckTable>().find(table_key({node, model::kSerfHealth}));
  return check != nullptr && check->value()->status != model::kPassing;
}

std::string_view first_key_part(std::string_view row) { return row.substr(0, row.find('\0')); }

/// Wakes the readers of a service's health. `service` is in lower case.
void touch_protected(Transaction& tx, std::string_view service) {
  if (tx.table<InstanceTable>().any(table_key({service, ""}))) tx.bump(service_row(service));
  tx.bump(kChecksRow);
  tx.touched().add(Topic::kService, service);
  tx.touched().add(Topic::kChecks);
}

void record_lapse(Transaction& tx, const Snapshot& before, const ServiceTable::Leaf& leaf) {
  const model::ServiceInstance& instance = *leaf.value();
  if (tx.table<ProtectionTable>().find(lower(instance.name)) == nullptr) return;
  const std::string_view node = first_key_part(leaf.key());
  const std::string row = table_key({instance.name, node, instance.id});
  const Health health = instance_health(tx, node, instance.id);
  if (health == Health::kPassing || health == Health::kMaintenance) {
    tx.erase<LapseTable>(row);
  } else if (before.table<InstanceTable>().find(row) != nullptr &&
             instance_health(before, node, instance.id) == Health::kPassing) {
    tx.put<LapseTable>(row, Lapse{tx.index(), log_time(tx)});
  }
}

/// Log times are rounded down, so one second is added.
model::LogTime lapse_lifetime(const ProtectionPolicy& policy) {
  return std::chrono::floor<model::LogTime>(policy.max_duration) + model::LogTime(1);
}

template <class State>
std::vector<std::string> expired_lapses(const State& state, model::LogTime now) {
  std::vector<std::string> rows;
  state.template table<LapseTable>().scan("", [&](const LapseTable::Leaf& leaf) {
    const auto* policy = state.template table<ProtectionTable>().find(first_key_part(leaf.key()));
    // In both directions, so that a clock which was set back cannot extend protection without bound.
    if (policy == nullptr || std::chrono::abs(now - leaf.value().time) >= lapse_lifetime(policy->value()))
      rows.emplace_back(leaf.key());
  });
  return rows;
}

/// Adds the protected instances to `chosen`, if given.
ProtectionStatus assess_protection(const Snapshot& snapshot, const ProtectionPolicy& policy,
                                   std::set<const model::ServiceInstance*>* chosen = nullptr) {
  struct Candidate {
    bool node_failed;
    Health health;
    Lapse lapse;
    const model::ServiceInstance* instance;
  };
  std::vector<Candidate> candidates;
  ProtectionStatus status{policy};
  const std::string prefix = table_key({policy.service, ""});
  snapshot.table<InstanceTable>().scan(prefix, [&](const InstanceTable::Leaf& leaf) {
    const model::ServiceInstance& instance = *leaf.value();
    const std::string_view node = first_key_part(leaf.key().substr(prefix.size()));
    const Health health = instance_health(snapshot, node, instance.id);
    if (health == Health::kMaintenance) return;
    ++status.instances;
    if (health == Health::kPassing) return void(++status.passing);
    const auto* lapse = snapshot.table<LapseTable>().find(leaf.key());
    // An older lapse belongs to a deregistered instance with the same ID.
    if (lapse != nullptr && lapse->value().index > instance.index.create)
      candidates.push_back({has_failed(snapshot, node), health, lapse->value(), &instance});
  });
  constexpr double kRoundingError = 1e-12;  // 0.07 * 100 is above 7
  // Instances that are starting or have long been down carried no traffic, so none is shifted from them.
  const auto recently_passing = static_cast<double>(status.passing + candidates.size());
  const auto wanted =
      static_cast<std::uint64_t>(std::ceil(policy.threshold * recently_passing * (1 - kRoundingError)));
  // Warnings come before critical instances, because DNS returns those anyway.
  std::stable_sort(candidates.begin(), candidates.end(), [](const Candidate& a, const Candidate& b) {
    return std::tie(a.node_failed, a.health, b.lapse.index) <
           std::tie(b.node_failed, b.health, a.lapse.index);
  });
  for (const Candidate& candidate : candidates) {
    if (status.passing + status.protected_instances >= wanted) break;
    ++status.protected_instances;
    const std::chrono::system_clock::time_point until(candidate.lapse.time + lapse_lifetime(policy));
    status.until = std::max(status.until.value_or(until), until);
    if (chosen != nullptr) chosen->insert(candidate.instance);
  }
  if (status.until && chosen == nullptr) *status.until += clock_entry(snapshot).offset_at();
  return status;
}

}  // namespace

Status change_protection(Transaction& tx, const model::ProtectionCommand& command) {
  const std::string service = lower(command.policy.service);
  if (command.deletes) {
    if (!tx.erase<ProtectionTable>(service))
      return invalid_argument("service " + base::go_quote(service) + " has no protection threshold");
    tx.erase_prefix<LapseTable>(table_key({service, ""}));
  } else {
    tx.put<ProtectionTable>(service, command.policy);
  }
  touch_protected(tx, service);
  // Readers of the service's proxies depend on the service itself only while it has a policy.
  if (tx.table<ConnectTable>().any(table_key({service, ""}))) tx.bump(mesh_row(service));
  tx.touched().add(Topic::kMeshService, service);
  tx.touched().add(Topic::kProtection);
  return {};
}

void record_lapses(Transaction& tx, const Store& store) {
  if (tx.aftermath().moved.empty() || tx.table<ProtectionTable>().empty()) return;
  const Snapshot before = store.snapshot();
  const auto record = [&](const ServiceTable::Leaf& leaf) { record_lapse(tx, before, leaf); };
  for (const Aftermath::CheckMove& move : tx.aftermath().moved) {
    const model::HealthCheck& check = move.after ? *move.after : *move.before;
    const std::string row = table_key({check.node, check.service_id});
    if (check.service_id.empty()) {
      tx.table<ServiceTable>().scan(row, record);
    } else if (const auto* leaf = tx.table<ServiceTable>().find(row)) {
      record(*leaf);
    }
  }
}

bool has_expired_lapses(const Snapshot& snapshot, model::LogTime now) {
  return !expired_lapses(snapshot, now).empty();
}

void expire_lapses(Transaction& tx, model::LogTime now) {
  std::string_view service;
  for (const std::string& row : expired_lapses(tx, now)) {
    tx.erase<LapseTable>(row);
    if (service == first_key_part(row)) continue;
    service = first_key_part(row);
    touch_protected(tx, service);
  }
}

bool ProtectedInstances::contains(const model::ServiceInstance& instance) {
  if (snapshot_.table<LapseTable>().empty()) return false;
  const auto [service, is_new] = examined_.insert(lower(instance.name));
  if (is_new && snapshot_.table<LapseTable>().any(table_key({*service, ""}))) {
    if (const auto* policy = snapshot_.table<ProtectionTable>().find(*service))
      assess_protection(snapshot_, policy->value(), &instances_);
  }
  return instances_.contains(&instance);
}

bool ProtectedInstances::contains_sidecar(const model::ServiceNode& row, const model::Checks& checks) {
  const model::ServiceInstance& proxy = *row.service;
  if (snapshot_.table<LapseTable>().empty() || proxy.kind != model::kConnectProxy || !proxy.proxy)
    return false;
  const auto fails_itself = [](const model::CheckPtr& check) {
    return check->status != model::kPassing && !check->service_id.empty() && check->type != "alias";
  };
  if (std::any_of(checks.begin(), checks.end(), fails_itself)) return false;
  const auto* destination =
      snapshot_.table<ServiceTable>().find(table_key({row.node->name, proxy.proxy->destination_service_id}));
  return destination != nullptr &&
         base::equal_ignoring_case(destination->value()->name, proxy.proxy->destination_service_name) &&
         contains(*destination->value());
}

model::Protections active_protections(const Snapshot& snapshot) {
  model::Protections active;
  snapshot.table<ProtectionTable>().scan("", [&](const ProtectionTable::Leaf& leaf) {
    if (!snapshot.table<LapseTable>().any(table_key({leaf.key(), ""}))) return;
    ProtectionStatus status = assess_protection(snapshot, leaf.value());
    if (status.protected_instances > 0) active.push_back(std::move(status));
  });
  return active;
}

Evaluation read_protections(const model::ListProtections& query, const Snapshot& snapshot) {
  Evaluation result{model::Protections{}, {0, IndexRule::kServices | IndexRule::kChecks}, {}};
  const std::string service = lower(query.service);
  snapshot.table<ProtectionTable>().scan(service, [&](const ProtectionTable::Leaf& leaf) {
    if (service.empty() || leaf.key() == service)
      std::get<model::Protections>(result.value).push_back(assess_protection(snapshot, leaf.value()));
  });
  result.touched.add(Topic::kServices);
  result.touched.add(Topic::kChecks);
  return result;
}

}  // namespace discovery::state
