#pragma once

/// \file
/// Agentless instances are ordinary catalog records on one node. The definitions of their checks may hold
/// secrets, so they are system metadata, which no query returns. Deterministic.

#include <optional>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::state {

/// \name Reads of a Snapshot or a Transaction. Null or empty if absent.
/// @{
model::ServicePtr agentless_service(const auto& state, std::string_view id) {
  const auto* leaf = state.template table<ServiceTable>().find(table_key({model::kAgentlessNode, id}));
  return leaf != nullptr ? leaf->value() : nullptr;
}
model::CheckPtr agentless_check(const auto& state, std::string_view id) {
  const auto* leaf = state.template table<CheckTable>().find(table_key({model::kAgentlessNode, id}));
  return leaf != nullptr ? leaf->value() : nullptr;
}
std::vector<model::CheckPtr> agentless_checks_of(const auto& state, std::string_view service_id) {
  std::vector<model::CheckPtr> checks;
  state.template table<ServiceCheckTable>().scan(
      table_key({model::kAgentlessNode, service_id, ""}),
      [&](const ServiceCheckTable::Leaf& leaf) { checks.push_back(leaf.value()); });
  return checks;
}
model::NodePtr agentless_node(const auto& state) {
  const auto* leaf = state.template table<NodeTable>().find(model::kAgentlessNode);
  return leaf != nullptr ? leaf->value() : nullptr;
}
/// The existing instance that a change concerns.
model::ServicePtr agentless_target(const auto& state, const model::AgentlessChange& change) {
  if (!change.names_check()) return agentless_service(state, change.id);
  const model::CheckPtr check = agentless_check(state, change.id);
  return check ? agentless_service(state, check->service_id) : nullptr;
}
/// @}

bool is_agentless(const model::HealthCheck& check);
/// Begins the output of a TTL check that seems to have had no heartbeat for a TTL, over several terms. Every
/// heartbeat or registration removes it through the log, so it proves that none has been acknowledged since.
inline constexpr std::string_view kOverdueMark = "Heartbeat overdue. ";
inline bool is_overdue(const model::HealthCheck& check) {
  return check.output.view().starts_with(kOverdueMark);
}
std::string_view without_overdue_mark(std::string_view output);
bool has_agentless_services(const Snapshot& state);
/// Whether external checks depend on the servers, given the agentless node or null. The node shows that
/// servers have run them, and the operator can release them in its metadata.
bool claims_external_checks(const model::NodePtr& node);

/// A check for the servers to run.
struct DefinedCheck {
  model::CheckSpec spec;
  Index defined = 0;  ///< when it was stored; for an external check, when the record was created
  bool is_external = false;
};
/// Nothing unless it is a probe or TTL of an agentless instance, or a probe of an external node.
std::optional<DefinedCheck> find_definition(const Snapshot& state, const model::HealthCheck& check);
/// The probe of a check on an external node, with consul-esm's default interval. Nothing if it has none.
std::optional<model::CheckSpec> external_probe(const model::HealthCheck& check);

/// kConflict unless `wanted` is the same instance as `holder`, which has its ID.
Status check_id_holder(const model::ServiceInstance& holder, const model::ServiceInstance& wanted);
/// kConflict unless the check belongs to that instance.
Status check_id_holder(const model::HealthCheck& holder, std::string_view service_id);
/// kNotFound. kConflict: an ID belongs to another host or instance.
Status change_agentless(Transaction& tx, const model::AgentlessChange& change);

/// \name For the catalog's writes. They maintain the definitions and Aftermath::defined_checks.
/// @{
void note_check_written(Transaction& tx, const model::HealthCheck& check);
void note_check_erased(Transaction& tx, const model::HealthCheck& check);
/// @}

}  // namespace discovery::state
