#pragma once

/// \file
/// What the agent's endpoints take and show (https://developer.hashicorp.com/consul/api-docs/agent/service).

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/foundation/codec/describe.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/describe_records.h"

namespace discovery::http::v1 {

struct ServiceBody;

/// How a service takes part in the mesh.
struct ConnectBody {
  bool native = false;
  std::shared_ptr<const ServiceBody> sidecar_service;  ///< null: none
};

template <class Archive, codec::Described<ConnectBody> R>
void describe(Archive& archive, R& connect) {
  archive.field("Native", connect.native);
  archive.field("SidecarService", connect.sidecar_service, {.alias = "sidecar_service"});
  codec::pass_over_rest(archive);
}

/// What PUT /v1/agent/service/register takes.
struct ServiceBody {
  std::string id;
  std::string name;
  std::string kind;
  model::Tags tags;
  std::string address;
  std::map<std::string, model::ServiceAddress> tagged_addresses;
  model::Labels meta;
  std::int64_t port = 0;
  std::vector<model::ServicePort> ports;
  std::string socket_path;
  ServiceCheckBody check;
  std::vector<ServiceCheckBody> checks;
  std::optional<model::Weights> weights;
  std::string token;
  bool enable_tag_override = false;
  model::LocalityPtr locality;
  std::optional<model::ConnectProxy> proxy;
  ConnectBody connect;
};

template <class Archive, codec::Described<ServiceBody> R>
void describe(Archive& archive, R& service) {
  archive.field("ID", service.id);
  archive.field("Name", service.name);
  archive.field("Kind", service.kind);
  archive.field("Tags", service.tags);
  archive.field("Address", service.address);
  archive.field("TaggedAddresses", service.tagged_addresses, {.alias = "tagged_addresses"});
  archive.field("Meta", service.meta);
  archive.field("Port", service.port);
  archive.field("Ports", service.ports);
  archive.field("SocketPath", service.socket_path);
  archive.field("Check", service.check);
  archive.field("Checks", service.checks);
  archive.field("Weights", service.weights);
  archive.field("Token", service.token);
  archive.field("EnableTagOverride", service.enable_tag_override, {.alias = "enable_tag_override"});
  archive.field("Locality", service.locality);
  archive.field("Proxy", service.proxy);
  archive.field("Connect", service.connect);
}

/// Refuses what named ports cannot be combined with. kInvalidArgument.
Status check_ports(const ServiceBody& body);
/// The service that the agent is to have, without its checks.
model::ServiceInstance to_instance(ServiceBody&& body);
/// The checks of a definition, the single one first if it is there.
std::vector<ServiceCheckBody> take_checks(ServiceBody& body);
/// The sidecar that is defined inside of a service; nothing if none is.
std::optional<model::SidecarSpec> to_sidecar(const ConnectBody& connect);

/// Appends what the agent says of itself, as GET /v1/agent/self shows it; without `coordinates` it has none.
void append_self(std::string& out, const model::AgentSelf& self, bool coordinates, codec::JsonStyle style);

}  // namespace discovery::http::v1
