#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/endpoints.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/write.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/command.h"

namespace discovery::http::v1 {
namespace {

/// An object: service names, each with its tags.
void render_services(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  const auto* services = std::get_if<model::ServiceTags>(&value);
  if (services == nullptr) return writer.null();
  writer.begin_object();
  for (const auto& [name, tags] : *services) writer.field(name, tags);
  writer.end_object();
}

/// A node with its instances as an object, by id; null for an unknown node.
void render_node(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  const auto* found = std::get_if<model::NodeServices>(&value);
  if (found == nullptr || !found->node) return writer.null();
  writer.begin_object();
  writer.field("Node", found->node);
  writer.key("Services");
  writer.begin_object();
  for (const auto& service : found->services) {
    writer.key(service->id);
    writer.value(service);
  }
  writer.end_object();
  writer.end_object();
}

/// A node with its instances as a list; both null for an unknown node.
void render_node_services(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  const auto* found = std::get_if<model::NodeServices>(&value);
  writer.begin_object();
  if (found == nullptr || !found->node) {
    writer.field("Node", model::NodePtr());
    writer.field("Services", model::ServicePtr());
  } else {
    writer.field("Node", found->node);
    writer.field("Services", found->services);
  }
  writer.end_object();
}

constexpr View kDatacenters{.render = render_as<model::Names>,
                            .shows_meta = false,
                            .meta_with_errors = false,
                            .caching = Caching::kSimple};
constexpr View kNodes{.render = render_as<model::Nodes>};
constexpr View kServices{.render = render_services, .caching = Caching::kBackground};
constexpr View kServiceNodes{.render = render_as<model::ServiceNodes>, .caching = Caching::kBackground};
constexpr View kNode{.render = render_node};
constexpr View kNodeServices{.render = render_node_services, .shares_bytes = false};
constexpr View kGatewayServices{.render = render_as<model::GatewayServices>};

/// Consul ignores `tag` when it lists the proxies of a service.
std::vector<std::string> tags_for(const Request& request, model::ServiceRole role) {
  return role == model::ServiceRole::kConnect ? std::vector<std::string>() : parse_tags(request);
}

void show_instances(Request& request, Reply reply, model::ServiceRole role) {
  ReadParams params;
  if (!parse_service_read(request, reply, params)) return;
  model::ListServiceInstances query{.service = std::string(request.tail),
                                    .tags = tags_for(request, role),
                                    .node_meta = parse_node_meta(request),
                                    .role = role,
                                    .merged = wants_merged(request)};
  show(request, std::move(reply), std::move(query), std::move(params), kServiceNodes);
}

/// Notes the peer that a registration names in its service or its checks, whose records have no place for
/// one.
void find_peer(codec::Value part, std::string& peer) {
  const bool is_list = part.kind() == codec::Kind::kArray;
  if (!is_list && part.kind() != codec::Kind::kObject) return;
  codec::Value at = part.first();
  for (std::size_t left = part.size(); left > 0 && peer.empty(); --left, at = at.next()) {
    if (is_list) {
      find_peer(at, peer);
      continue;
    }
    const auto is = [name = at.text()](std::string_view known) {
      return name.size() == known.size() && base::equal_ignoring_case(name, known);
    };
    at = at.next();
    if (is("Service") || is("Check") || is("Checks")) find_peer(at, peer);
    if (is("PeerName") && at.kind() == codec::Kind::kString) peer = at.text();
  }
}

/// Decodes a registration or its undoing and has it applied in the datacenter that it names.
template <class Command>
void apply_body(Request& request, Reply reply) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  Command command;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  Result<codec::Tree> body = codec::parse_json(request.message.body);
  if (Status status = body.ok() ? codec::read_json(body->root(), command) : body.status(); !status.ok())
    return std::move(reply).refuse(decode_failure(status));
  if constexpr (std::is_same_v<Command, model::RegisterCommand>) find_peer(body->root(), command.peer);
  if (command.datacenter.empty()) command.datacenter = request.context.options.datacenter;
  Call call{.token = request.token(), .datacenter = command.datacenter};
  apply(request, std::move(reply), std::move(command), std::move(call));
}

}  // namespace

void catalog_register(Request& request, Reply reply) {
  apply_body<model::RegisterCommand>(request, std::move(reply));
}

void catalog_deregister(Request& request, Reply reply) {
  apply_body<model::DeregisterCommand>(request, std::move(reply));
}

void catalog_datacenters(Request& request, Reply reply) {
  ReadParams params;
  if (Status status = parse_consistency(request, params); !status.ok())
    return std::move(reply).refuse(status);
  params.read.call.token = request.token();
  show(request, std::move(reply), model::ListDatacenters{}, std::move(params), kDatacenters);
}

void catalog_nodes(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListNodes{parse_node_meta(request)}, std::move(params), kNodes);
}

void catalog_services(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListServices{parse_node_meta(request)}, std::move(params),
       kServices);
}

void catalog_service(Request& request, Reply reply) {
  show_instances(request, std::move(reply), model::ServiceRole::kPlain);
}

void catalog_connect(Request& request, Reply reply) {
  show_instances(request, std::move(reply), model::ServiceRole::kConnect);
}

void catalog_node(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing node name")) return;
  show(request, std::move(reply), model::GetNodeServices{std::string(request.tail)}, std::move(params),
       kNode);
}

void catalog_node_services(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing node name")) return;
  show(request, std::move(reply), model::GetNodeServices{std::string(request.tail), wants_merged(request)},
       std::move(params), kNodeServices);
}

void catalog_gateway_services(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing gateway name")) return;
  params.read.filter.clear();  // not known here
  show(request, std::move(reply), model::ListGatewayServices{std::string(request.tail)}, std::move(params),
       kGatewayServices);
}

// --- health ------------------------------------------------------------------------------------------------

namespace {

constexpr View kChecks{.render = render_as<model::Checks>};
/// Of a service's health Consul shows no index when the query has failed.
constexpr View kServiceHealth{.render = render_as<model::CheckServiceNodes>,
                              .meta_with_errors = false,
                              .caching = Caching::kBackground,
                              .streams = true};
constexpr View kIngressHealth{.render = render_as<model::CheckServiceNodes>,
                              .meta_with_errors = false,
                              .caching = Caching::kBackground};

/// Whether only passing instances are wanted: the parameter is there without a value, or its value says so.
Result<bool> parse_passing(const Request& request) {
  if (!request.params.has("passing")) return false;
  const std::string_view value = request.params.get("passing");
  if (value.empty()) return true;
  return base::parse_go_bool(value);
}

void show_health(Request& request, Reply reply, model::ServiceRole role, const View& view) {
  ReadParams params;
  if (!parse_service_read(request, reply, params)) return;
  const Result<bool> passing = parse_passing(request);
  model::ListServiceHealth query{.service = std::string(request.tail),
                                 .tags = tags_for(request, role),
                                 .node_meta = parse_node_meta(request),
                                 .passing_only = passing.ok() && *passing,
                                 .role = role,
                                 .merged = wants_merged(request),
                                 .peer = std::string(request.params.get("peer"))};
  show(request, std::move(reply), std::move(query), std::move(params), view,
       passing.ok() ? "" : "Invalid value for ?passing");
}

}  // namespace

void health_node(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing node name")) return;
  show(request, std::move(reply), model::ListNodeChecks{std::string(request.tail)}, std::move(params),
       kChecks);
}

void health_checks(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_service_read(request, reply, params)) return;
  model::ListServiceChecks query{.service = std::string(request.tail), .node_meta = parse_node_meta(request)};
  show(request, std::move(reply), std::move(query), std::move(params), kChecks);
}

void health_state(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing check state")) return;
  model::ListChecksInState query{.state = std::string(request.tail), .node_meta = parse_node_meta(request)};
  show(request, std::move(reply), std::move(query), std::move(params), kChecks);
}

void health_service(Request& request, Reply reply) {
  show_health(request, std::move(reply), model::ServiceRole::kPlain, kServiceHealth);
}

void health_connect(Request& request, Reply reply) {
  show_health(request, std::move(reply), model::ServiceRole::kConnect, kServiceHealth);
}

void health_ingress(Request& request, Reply reply) {
  show_health(request, std::move(reply), model::ServiceRole::kIngress, kIngressHealth);
}

// --- coordinate --------------------------------------------------------------------------------------------

namespace {

/// What PUT /v1/coordinate/update takes.
struct UpdateBody {
  std::string datacenter;
  std::string node;
  std::string segment;
  model::Coordinate coordinate;
  std::string token;
};

template <class Archive, codec::Described<UpdateBody> R>
void describe(Archive& archive, R& update) {
  archive.field("Datacenter", update.datacenter);
  archive.field("Node", update.node);
  archive.field("Segment", update.segment);
  archive.field("Coord", update.coordinate);
  archive.field("Token", update.token);
}

bool has_no_coordinates(const model::Value& value) {
  const auto* found = std::get_if<model::Coordinates>(&value);
  return found == nullptr || found->empty();
}

constexpr View kAllNodes{.render = render_as<model::Coordinates>, .shows_consistency = false};
constexpr View kOneNode{.render = render_as<model::Coordinates>,
                        .is_missing = has_no_coordinates,
                        .meta_when_missing = false,
                        .shows_consistency = false,
                        .shares_bytes = false};

/// Answers for an agent that keeps no coordinates. Returns whether it has.
bool refuse_if_off(const Request& request, Reply& reply) {
  if (request.context.options.coordinates) return false;
  std::move(reply).text(401, "Coordinate support disabled");
  return true;
}

void list(Request& request, Reply reply, std::string node, const View& view) {
  if (refuse_if_off(request, reply)) return;
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  params.read.filter.clear();  // not known here
  model::ListCoordinates query{.node = std::move(node)};
  if (request.params.has("segment")) query.segment = request.params.get("segment");
  show(request, std::move(reply), std::move(query), std::move(params), view);
}

void show_places(Reply reply, const std::vector<model::DatacenterPlaces>& datacenters) {
  std::string json;
  codec::JsonWriter writer(json, reply.style());
  writer.begin_array();
  for (const model::DatacenterPlaces& datacenter : datacenters) {
    writer.element();
    writer.begin_object();
    writer.field("Datacenter", datacenter.datacenter);
    writer.field("AreaID", std::string_view("wan"));
    writer.field("Coordinates", datacenter.servers);
    writer.end_object();
  }
  writer.end_array();
  std::move(reply).json(std::move(json));
}

}  // namespace

void coordinate_datacenters(Request& request, Reply reply) {
  if (refuse_if_off(request, reply)) return;
  model::AgentControl* const control = request.context.around.control;
  if (control == nullptr) {
    const model::AgentSelf self = request.context.agent.self();
    return show_places(std::move(reply), {{self.datacenter, {{self.node_name, "", self.coordinate}}}});
  }
  control->datacenters().then([reply = std::move(reply)](const auto& places) mutable {
    places.ok() ? show_places(std::move(reply), *places) : std::move(reply).fail(places.status());
  });
}

void coordinate_nodes(Request& request, Reply reply) { list(request, std::move(reply), "", kAllNodes); }

void coordinate_node(Request& request, Reply reply) {
  if (request.tail.empty() && request.context.options.coordinates) return std::move(reply).empty(404);
  list(request, std::move(reply), std::string(request.tail), kOneNode);
}

void coordinate_update(Request& request, Reply reply) {
  if (refuse_if_off(request, reply)) return;
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  UpdateBody body;
  if (Status status = decode_body(request, body); !status.ok()) return std::move(reply).refuse(status);
  if (Status status = model::check_coordinate(body.coordinate); !status.ok())
    return std::move(reply).fail(status);
  model::UpdateCoordinatesCommand command;
  command.updates.push_back({std::move(body.node), std::move(body.segment), std::move(body.coordinate)});
  request.context.backend.apply(std::move(command), request.call())
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        std::move(reply).empty();
      });
}

}  // namespace discovery::http::v1
