#include "lib/cluster/state/cluster.h"

#include <charconv>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/federation.h"

namespace discovery::state {
namespace {

/// The key of the one row.
constexpr std::string_view kAutopilot = "autopilot";

constexpr std::string_view kLevelToJoinKey = "discovery/level-to-join";

std::optional<unsigned> stored_level(const auto& state, std::string_view key) {
  const auto* const leaf = state.template table<SystemMetadataTable>().find(key);
  if (leaf == nullptr) return std::nullopt;
  const std::string& text = leaf->value().value;
  unsigned level = 0;
  std::from_chars(text.data(), text.data() + text.size(), level);
  return level;
}

}  // namespace

bool set_autopilot(Transaction& tx, const model::AutopilotCommand& command) {
  const auto* leaf = tx.table<AutopilotTable>().find(kAutopilot);
  if (command.if_index && (leaf == nullptr || leaf->value()->index.modify != command.config->index.modify))
    return false;
  auto config = std::make_shared<model::AutopilotConfig>(*command.config);
  config->index = {leaf == nullptr ? tx.index() : leaf->value()->index.create, tx.index()};
  tx.put<AutopilotTable>(kAutopilot, model::AutopilotConfigPtr(std::move(config)));
  tx.bump(kAutopilotRow);
  tx.touched().add(Topic::kAutopilot);
  return true;
}

model::AutopilotConfigPtr find_autopilot(const Snapshot& snapshot) {
  const auto* leaf = snapshot.table<AutopilotTable>().find(kAutopilot);
  return leaf == nullptr ? nullptr : leaf->value();
}

void note_metadata(Transaction& tx, const model::SystemMetadataCommand& command) {
  const auto* leaf = tx.table<SystemMetadataTable>().find(command.key);
  if (command.value.empty()) {
    if (leaf == nullptr) return;
    tx.erase<SystemMetadataTable>(command.key);
  } else {
    const Index created = leaf == nullptr ? tx.index() : leaf->value().index.create;
    tx.put<SystemMetadataTable>(command.key, SystemMetadata{command.value, {created, tx.index()}});
  }
  tx.bump(kMetadataRow);
}

std::string copy_level_key(std::string_view server_id) {
  return "discovery/copy-level/" + std::string(server_id);
}

std::optional<unsigned> copy_level(const Snapshot& snapshot, std::string_view server_id) {
  return stored_level(snapshot, copy_level_key(server_id));
}

unsigned level_to_join(const Snapshot& snapshot) {
  return stored_level(snapshot, kLevelToJoinKey).value_or(0);
}

void raise_level_to_join(Transaction& tx, unsigned level) {
  if (stored_level(tx, kLevelToJoinKey) < level)
    note_metadata(tx, {std::string(kLevelToJoinKey), std::to_string(level)});
}

Status set_federation_state(Transaction& tx, const model::FederationStateCommand& command) {
  const std::string& datacenter = command.state->datacenter;
  if (datacenter.empty()) return refused("missing datacenter on federation state");
  const auto* leaf = tx.table<FederationTable>().find(datacenter);
  if (command.deletes) {
    if (leaf == nullptr) return {};
    tx.erase<FederationTable>(datacenter);
  } else {
    auto state = std::make_shared<model::FederationState>(*command.state);
    state->index = {leaf == nullptr ? tx.index() : leaf->value()->index.create, tx.index()};
    if (state->primary_modify_index == 0) state->primary_modify_index = tx.index();
    tx.put<FederationTable>(datacenter, model::FederationStatePtr(std::move(state)));
  }
  tx.bump(kFederationRow);
  tx.touched().add(Topic::kFederation);
  return {};
}

model::FederationStates federation_states(const Snapshot& snapshot, std::string_view datacenter) {
  model::FederationStates states;
  if (datacenter.empty()) {
    snapshot.table<FederationTable>().scan(
        "", [&](const FederationTable::Leaf& leaf) { states.push_back(leaf.value()); });
  } else if (const auto* leaf = snapshot.table<FederationTable>().find(datacenter); leaf != nullptr) {
    states.push_back(leaf->value());
  }
  return states;
}

void put_back(Transaction& tx, model::AutopilotConfigPtr config) {
  tx.put<AutopilotTable>(kAutopilot, std::move(config));
}

void put_back(Transaction& tx, std::string_view key, SystemMetadata metadata) {
  tx.put<SystemMetadataTable>(key, std::move(metadata));
}

void put_back(Transaction& tx, model::FederationStatePtr state) {
  const std::string datacenter = state->datacenter;
  tx.put<FederationTable>(datacenter, std::move(state));
}

}  // namespace discovery::state
