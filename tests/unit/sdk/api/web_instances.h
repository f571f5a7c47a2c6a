#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/unit/sdk/api/fleet_host.h"

namespace discovery::api {

/// Remote mode with the agents on these hosts.
inline AgentOptions at_agents(const std::vector<std::string>& hosts) {
  AgentOptions options{.mode = Mode::kRemote, .remote_urls = {}};
  for (const std::string& host : hosts) options.remote_urls.push_back("http://" + host + ":8500");
  return options;
}

/// The definition of web_service() without a lease, as an agent gets it.
inline model::ServiceSpec web_request(std::uint16_t port) {
  model::ServiceSpec spec;
  spec.service.name = "web";
  spec.service.address = "192.0.2.1";
  spec.service.port = port;
  return spec;
}

inline ServiceSpec web_service(std::uint16_t port, Duration lease) {
  return {.name = "web", .id = "web", .address = "192.0.2.1", .port = port, .lease = lease};
}

/// The instances of "web" as "node:port", each followed by its checks that do not pass.
inline std::string web_instances(node::Fleet& fleet, std::size_t at = 0) {
  model::ListServiceHealth query;
  query.service = "web";
  model::Read read;
  read.call.token = fleet.config_of(0).acl.enabled ? kFleetRootToken : "";
  const auto answer = value_of(fleet, fleet.backend(at).query(query, read));
  std::string text;
  for (const auto& row : std::get<model::CheckServiceNodes>(answer.value())) {
    text += row.node->name + ":" + std::to_string(row.service->port) + " ";
    for (const auto& check : row.checks) {
      if (check->status.view() != "passing") text += check->check_id.str() + " ";
    }
  }
  return text;
}

}  // namespace discovery::api
