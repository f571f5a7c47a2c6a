#include "lib/agent/agentless/external_nodes.h"

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace discovery::agentless {
namespace {

bool has_lasting_mark(const state::Snapshot& state, std::string_view name) {
  const auto* node = state.table<state::NodeTable>().find(state::lower(name));
  return node != nullptr && model::marks_external(node->value()->meta) &&
         state.table<state::CheckTable>().find(state::table_key({name, model::kSerfHealth})) == nullptr;
}

void mark_unless_set(model::Labels& meta) {
  if (meta.find(model::kExternalNodeKey) == nullptr) meta.set(model::kExternalNodeKey, "true");
}

bool stores_record(model::Verb verb) { return verb == model::Verb::kSet || verb == model::Verb::kCas; }

/// Returns whether each node that the command writes is marked afterwards.
std::map<std::string, bool> keep_external_marks(const state::Snapshot& state, model::TxnCommand& command) {
  std::map<std::string, bool> marks;  // after the operations so far
  for (auto& each : command.operations) {
    auto* operation = std::get_if<model::NodeOperation>(&each);
    if (operation == nullptr || !operation->node.peer.empty()) continue;
    const std::string name(state::lower(operation->node.name));
    const model::Verb verb = model::parse_verb(operation->verb);
    if (verb == model::Verb::kGet) continue;
    bool& is_marked = marks.try_emplace(name, has_lasting_mark(state, name)).first->second;
    if (is_marked) mark_unless_set(operation->node.meta);
    is_marked = stores_record(verb) && model::marks_external(operation->node.meta);
  }
  return marks;
}

std::optional<model::CheckSpec> add_probe(NodeWrites& writes, const model::HealthCheck& check) {
  if (state::lower(check.node) == model::kAgentlessNode) return std::nullopt;  // defined elsewhere
  std::optional<model::CheckSpec> spec = state::external_probe(check);
  if (spec)
    writes[state::lower(check.node)].checks[state::table_key({check.node, check.check_id})] = Load::of(*spec);
  return spec;
}

NodeWrites complete_transaction(const state::Snapshot& state, model::TxnCommand& command) {
  NodeWrites writes;
  for (const auto& [node, is_marked] : keep_external_marks(state, command)) {
    if (is_marked) writes[node].marks_external = true;
  }
  for (const auto& each : command.operations) {
    const auto* const operation = std::get_if<model::CheckOperation>(&each);
    if (operation != nullptr && stores_record(model::parse_verb(operation->verb)))
      add_probe(writes, operation->check);
  }
  return writes;
}

Result<NodeWrites> complete_registration(const state::Snapshot& state, const Policy& policy, bool can_confirm,
                                         model::RegisterCommand& command) {
  if (has_lasting_mark(state, command.node)) mark_unless_set(command.node_meta);
  const auto* node = state.table<state::NodeTable>().find(state::lower(command.node));
  const bool keeps_node = node != nullptr && command.skip_node_update;
  const bool is_marked = model::marks_external(keeps_node ? node->value()->meta : command.node_meta);
  NodeWrites writes;
  if (is_marked) writes[state::lower(command.node)].marks_external = true;
  for (model::HealthCheck& check : command.checks) {
    const std::optional<model::CheckSpec> spec = add_probe(writes, check);
    if (!spec || !is_marked) continue;
    const auto* stored =
        state.table<state::CheckTable>().find(state::table_key({command.node, check.check_id}));
    if (stored == nullptr || !same_definition(*stored->value(), check)) {
      if (Status status = policy.permit(*spec); !status.ok()) return status;
      continue;
    }
    if (!model::has_target(*spec)) continue;  // the caller owns its status
    const auto& measured = stored->value()->status;
    const bool is_worse =
        check.status != measured && check.status != model::kPassing && measured != model::kCritical;
    if (is_worse && !can_confirm)
      return Status(Code::kUnavailable, "the leader cannot confirm a failure: no other server reaches it");
    check.status = measured;
    check.output = stored->value()->output;
  }
  return writes;
}

}  // namespace

Result<NodeWrites> complete_external_writes(const state::Snapshot& state, const Policy& policy,
                                            bool can_confirm, model::Command& command) {
  if (auto* txn = std::get_if<model::TxnCommand>(&command)) return complete_transaction(state, *txn);
  auto* const registration = std::get_if<model::RegisterCommand>(&command);
  if (registration == nullptr || !registration->peer.empty()) return NodeWrites();
  return complete_registration(state, policy, can_confirm, *registration);
}

}  // namespace discovery::agentless
