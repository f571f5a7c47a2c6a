#include "lib/cluster/state/agentless.h"

#include <chrono>
#include <set>
#include <string>
#include <utility>

#include "lib/cluster/state/catalog.h"
#include "lib/cluster/state/cluster.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/agent/agent_terms.h"

namespace discovery::state {
namespace {

using model::AgentlessChange;
using model::kAgentlessNode;

std::string definition_row(std::string_view check_id) { return "discovery/check/" + lower(check_id); }

/// Without what the record has.
void store_definition(Transaction& tx, model::CheckSpec spec) {
  const std::string id = std::exchange(spec.id, {});
  spec.name = spec.notes = spec.status = "";
  model::SystemMetadataCommand entry{definition_row(id), {}};
  codec::MsgpackWriter(entry.value, codec::MsgpackWriter::Zeros::kLeftOut)
      .value(model::LoggedCheck{std::move(spec)});
  const auto* stored = tx.table<SystemMetadataTable>().find(entry.key);
  if (stored != nullptr && stored->value().value == entry.value) return;
  note_metadata(tx, entry);
  tx.touched().add(Topic::kChecks);  // a commit that touches nothing is not announced
  tx.aftermath().defined_checks.push_back(table_key({kAgentlessNode, id}));
}

Status write_agentless_check(Transaction& tx, model::HealthCheck check) {
  const model::NodePtr node = find_node(tx, kAgentlessNode);
  return node ? ensure_check(tx, *node, std::move(check)) : refused("Missing node registration");
}

/// As at an agent, a check that is defined again keeps its status.
Status define_check(Transaction& tx, const model::ServiceInstance& service, const model::CheckSpec& spec,
                    model::CheckKind kind) {
  model::HealthCheck check;
  check.check_id = spec.id;
  check.name = spec.name;
  check.notes = spec.notes;
  check.status = spec.status;
  check.service_id = service.id;
  check.type = model::type_name(kind);
  if (spec.interval > Duration::zero()) check.interval = base::format_go_duration(spec.interval);
  if (spec.timeout > Duration::zero()) check.timeout = base::format_go_duration(spec.timeout);
  if (const model::CheckPtr before = agentless_check(tx, spec.id)) {
    if (Status status = check_id_holder(*before, service.id); !status.ok()) return status;
    if (kind != model::CheckKind::kMaintenance) check.status = before->status;
    check.output = without_overdue_mark(before->output.view());
  }
  store_definition(tx, spec);
  return write_agentless_check(tx, std::move(check));
}

Status define_checks(Transaction& tx, const model::ServiceInstance& service, const AgentlessChange& change) {
  for (const model::LoggedCheck& check : change.checks) {
    if (Status status = define_check(tx, service, check.spec, check.spec.kind()); !status.ok()) return status;
  }
  return {};
}

Status register_agentless(Transaction& tx, const AgentlessChange& change) {
  const model::ServiceInstance& service = *change.service;
  if (const model::ServicePtr holder = agentless_service(tx, service.id)) {
    if (Status status = check_id_holder(*holder, service); !status.ok()) return status;
  }
  model::RegisterCommand entry;
  entry.datacenter = change.datacenter;
  entry.node = kAgentlessNode;
  entry.service = service;
  entry.skip_node_update = true;
  if (Status status = register_entity(tx, std::move(entry)); !status.ok()) return status;
  constexpr unsigned kAgentlessLevel = 7;
  raise_level_to_join(tx, kAgentlessLevel);

  std::set<std::string> defined;
  for (const model::LoggedCheck& check : change.checks) defined.insert(lower(check.spec.id));
  for (const model::CheckPtr& check : agentless_checks_of(tx, service.id)) {
    if (defined.contains(lower(check->check_id))) continue;
    // Checks that were written to the catalog, such as central maintenance, stay.
    if (change.replace_checks &&
        tx.table<SystemMetadataTable>().find(definition_row(check->check_id)) != nullptr) {
      delete_check(tx, kAgentlessNode, check->check_id);
    } else if (Status status = write_agentless_check(tx, *check); !status.ok()) {  // copies the new tags
      return status;
    }
  }
  return define_checks(tx, service, change);
}

Status switch_agentless_maintenance(Transaction& tx, const model::ServiceInstance& service,
                                    const AgentlessChange& change) {
  const model::CheckSpec spec = model::maintenance_spec(service.id, change.output);
  const model::CheckPtr check = agentless_check(tx, spec.id);
  const bool is_active = check && check->service_id == service.id && check->status == model::kCritical;
  if (is_active && change.verb == AgentlessChange::Verb::kStartMaintenance) return {};
  // A catalog write may have taken the ID, which must not keep the instance in service.
  delete_check(tx, kAgentlessNode, spec.id);
  if (change.verb == AgentlessChange::Verb::kEndMaintenance) return {};
  return define_check(tx, service, spec, model::CheckKind::kMaintenance);
}

}  // namespace

/// The message names the holder only to a caller who may write its service.
Status check_id_holder(const model::ServiceInstance& holder, const model::ServiceInstance& wanted) {
  const bool same_name = holder.name == wanted.name;
  if (same_name && holder.id == wanted.id && holder.address == wanted.address) return {};
  return {Code::kConflict,
          "the service ID " + base::go_quote(wanted.id) + " is in use by " +
              (same_name ? "the instance at " + holder.address : "another service") +
              "; choose an ID that is unique in the datacenter, or deregister that instance"};
}

Status check_id_holder(const model::HealthCheck& holder, std::string_view service_id) {
  if (base::equal_ignoring_case(holder.service_id, service_id)) return {};
  return {Code::kConflict,
          "the check ID " + base::go_quote(holder.check_id) +
              " belongs to another instance; agentless IDs must be unique in the datacenter"};
}

bool is_agentless(const model::HealthCheck& check) {
  return base::equal_ignoring_case(check.node, kAgentlessNode);
}

bool has_agentless_services(const Snapshot& state) {
  return state.table<ServiceTable>().any(table_key({kAgentlessNode, ""}));
}

bool claims_external_checks(const model::NodePtr& node) {
  if (!node) return false;
  const auto* const choice = node->meta.find("external-checks");
  return choice == nullptr || *choice != "released";
}

std::optional<model::CheckSpec> external_probe(const model::HealthCheck& check) {
  constexpr Duration kDefaultInterval = std::chrono::seconds(30);
  if (!check.definition) return std::nullopt;
  model::CheckSpec spec = model::to_check_spec(*check.definition);
  if (!spec.runs()) return std::nullopt;
  if (spec.interval <= Duration::zero()) spec.interval = kDefaultInterval;
  spec.ttl = {};
  spec.id = check.check_id.str();
  return spec;
}

std::string_view without_overdue_mark(std::string_view output) {
  while (output.starts_with(kOverdueMark)) output.remove_prefix(kOverdueMark.size());
  return output;
}

std::optional<DefinedCheck> find_definition(const Snapshot& state, const model::HealthCheck& check) {
  if (!is_agentless(check)) {
    const auto* node = check.definition ? state.table<NodeTable>().find(lower(check.node)) : nullptr;
    if (node == nullptr || !model::marks_external(node->value()->meta)) return std::nullopt;
    std::optional<model::CheckSpec> spec = external_probe(check);
    if (!spec) return std::nullopt;
    return DefinedCheck{*std::move(spec), check.index.create, true};
  }
  const auto* row = state.table<SystemMetadataTable>().find(definition_row(check.check_id));
  model::LoggedCheck stored;
  stored.spec.h2ping_use_tls = false;  // the encoding omits what is false
  if (row == nullptr || !codec::from_msgpack(row->value().value, stored).ok()) return std::nullopt;
  if (!stored.spec.runs() && stored.spec.ttl <= Duration::zero()) return std::nullopt;
  stored.spec.id = check.check_id.str();
  return DefinedCheck{std::move(stored.spec), row->value().index.modify};
}

Status change_agentless(Transaction& tx, const AgentlessChange& change) {
  using Kind = AgentlessChange::Verb;
  if (change.service) return register_agentless(tx, change);
  const model::ServicePtr service = agentless_target(tx, change);
  if (!service || service->name != change.service_name) return change.not_found();
  switch (change.verb) {
    case Kind::kDeregisterService:
      delete_service(tx, kAgentlessNode, *service);
      return {};
    case Kind::kRegisterCheck:
      return define_checks(tx, *service, change);
    case Kind::kDeregisterCheck:
      delete_check(tx, kAgentlessNode, change.id);
      return {};
    case Kind::kUpdateCheck: {
      model::HealthCheck check = *agentless_check(tx, change.id);
      check.status = change.status;
      check.output = change.output;
      return write_agentless_check(tx, std::move(check));
    }
    case Kind::kStartMaintenance:
    case Kind::kEndMaintenance:
      return switch_agentless_maintenance(tx, *service, change);
    default:
      return refused("this agentless request changes no state");
  }
}

void note_check_written(Transaction& tx, const model::HealthCheck& check) {
  if (check.definition || is_agentless(check))
    tx.aftermath().defined_checks.push_back(table_key({check.node, check.check_id}));
}

void note_check_erased(Transaction& tx, const model::HealthCheck& check) {
  note_check_written(tx, check);
  if (is_agentless(check)) note_metadata(tx, {definition_row(check.check_id), {}});
}

}  // namespace discovery::state
