// /v1/coordinate: network coordinates.

#include <string>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/command.h"

namespace discovery::http::v1 {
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

/// GET /v1/coordinate/datacenters: the servers of each datacenter with their coordinates.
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

/// GET /v1/coordinate/nodes: the nodes' coordinates.
void coordinate_nodes(Request& request, Reply reply) { list(request, std::move(reply), "", kAllNodes); }

/// GET /v1/coordinate/node/:node: those of one node.
void coordinate_node(Request& request, Reply reply) {
  if (request.tail.empty() && request.context.options.coordinates) return std::move(reply).empty(404);
  list(request, std::move(reply), std::string(request.tail), kOneNode);
}

/// PUT /v1/coordinate/update: sets one of a node.
void coordinate_update(Request& request, Reply reply) {
  if (refuse_if_off(request, reply)) return;
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  UpdateBody body;
  if (Status status = decode_body(request, body); !status.ok()) return std::move(reply).refuse(status);
  if (Status status = model::check_coordinate(body.coordinate); !status.ok())
    return std::move(reply).fail(status);
  model::UpdateCoordinatesCommand command;
  command.updates.push_back({std::move(body.node), std::move(body.segment), std::move(body.coordinate)});
  request.apply(std::move(command), request.call())
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        std::move(reply).empty();
      });
}

constexpr Route kCoordinateRoutes[] = {
    {"/v1/coordinate/datacenters", kGet, coordinate_datacenters},
    {"/v1/coordinate/node/", kGet, coordinate_node},
    {"/v1/coordinate/nodes", kGet, coordinate_nodes},
    {"/v1/coordinate/update", kPut, coordinate_update},
};

}  // namespace

std::span<const Route> coordinate_routes() { return kCoordinateRoutes; }

}  // namespace discovery::http::v1
