#pragma once

#include <memory>
#include <string>

#include "lib/cluster/peering/exporter.h"
#include "lib/cluster/peering/importer.h"
#include "lib/cluster/server/log/state_machine.h"
#include "lib/cluster/state/peerings.h"

namespace discovery::peering {

inline model::RegisterCommand instance(const std::string& node, const std::string& service,
                                       const std::string& id, const std::string& status = "passing",
                                       const std::string& peer = {}) {
  model::RegisterCommand command;
  command.peer = peer;
  command.node = node;
  command.address = "192.0.2.1";
  command.service.emplace().name = service;
  command.service->id = id;
  model::HealthCheck& check = command.checks.emplace_back();
  check.node = node;
  check.check_id = check.service_id = id;
  check.status = status;
  return command;
}

/// One cluster's state, with a peering "east" that it dials.
struct Catalog {
  Catalog() {
    model::Peering peering;
    peering.id = peering.name = "east";
    peering.peer_server_addresses = {"192.0.2.9:8503"};
    (void)apply(peering_command(model::PeeringVerb::kWrite, peering));
    (void)apply(model::SystemMetadataCommand{"virtual-ips", "true"});
  }

  Status apply(const model::Command& command) {
    return machine.apply(++index, model::encode(command)).status();
  }
  Status apply_all(const Commands& commands) {
    for (const model::Command& command : commands) {
      if (Status status = apply(command); !status.ok()) return status;
    }
    return {};
  }
  state::Snapshot snapshot() const { return machine.store().snapshot(); }
  model::Peering east() const { return *state::find_peering(snapshot(), "east"); }

  /// All nodes and instances of one cluster, with their indexes.
  std::string dump(const std::string& peer) const {
    model::ListServiceHealth all;
    all.role = model::ServiceRole::kAny;
    all.peer = peer;
    std::string text =
        encode_instances(std::get<model::CheckServiceNodes>(state::evaluate(all, snapshot())->value));
    const auto nodes = state::evaluate(model::ListNodes{{}, peer}, snapshot());
    for (const model::NodePtr& node : std::get<model::Nodes>(nodes->value)) text += node->name;
    return text;
  }

  Index index = 0;
  std::unique_ptr<Exporter> exporter;
  server::StateMachine machine{[this](Index, const state::Touched& touched, const state::Aftermath&) {
    if (exporter) exporter->on_commit(touched);
  }};
};

}  // namespace discovery::peering
