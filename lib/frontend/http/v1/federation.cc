// /v1/internal/federation-state(s): the mesh gateways of each datacenter.

#include "lib/model/cluster/federation.h"

#include <string>
#include <utility>
#include <vector>

#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/routes.h"

namespace discovery::http::v1 {
namespace {

void write_gateways(codec::JsonWriter& writer, const std::vector<model::CheckServiceNode>& gateways) {
  writer.begin_array();
  for (const model::CheckServiceNode& row : gateways) {
    writer.element();
    writer.begin_object();
    writer.field("Node", row.node);
    writer.key("Service");
    writer.value(ServiceRow{*row.service});
    writer.key("Checks");
    writer.begin_array();
    for (const model::CheckPtr& check : row.checks) {
      writer.element();
      writer.value(CheckRow{*check});
    }
    writer.end_array();
    writer.end_object();
  }
  writer.end_array();
}

void write_state(codec::JsonWriter& writer, const model::FederationState& state) {
  writer.begin_object();
  writer.field("Datacenter", state.datacenter);
  if (!state.mesh_gateways.empty()) {
    writer.key("MeshGateways");
    write_gateways(writer, state.mesh_gateways);
  }
  writer.field("UpdatedAt", state.updated_at);
  writer.field("PrimaryModifyIndex", state.primary_modify_index);
  writer.field("CreateIndex", state.index.create);
  writer.field("ModifyIndex", state.index.modify);
  writer.end_object();
}

void render_states(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_array();
  if (const auto* states = std::get_if<model::FederationStates>(&value)) {
    for (const model::FederationStatePtr& state : *states) {
      writer.element();
      write_state(writer, *state);
    }
  }
  writer.end_array();
}

/// An object: datacenters, each with its gateways.
void render_gateways(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  if (const auto* states = std::get_if<model::FederationStates>(&value)) {
    for (const model::FederationStatePtr& state : *states) {
      if (state->mesh_gateways.empty()) continue;
      writer.key(state->datacenter);
      write_gateways(writer, state->mesh_gateways);
    }
  }
  writer.end_object();
}

constexpr View kStates{.render = render_states, .shows_consistency = false};
constexpr View kGateways{.render = render_gateways, .shows_consistency = false, .shares_bytes = false};

bool parse_federation_read(const Request& request, Reply& reply, ReadParams& params) {
  const Status status = parse_read(request, params);
  if (!status.ok()) std::move(reply).refuse(status);
  params.read.filter.clear();
  params.read.near.clear();
  return status.ok();
}

/// GET /v1/internal/federation-states: what all datacenters say of their gateways.
void federation_states(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_federation_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListFederationStates{}, std::move(params), kStates);
}

/// GET /v1/internal/federation-states/mesh-gateways: these gateways, by datacenter.
void federation_gateways(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_federation_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListFederationStates{}, std::move(params), kGateways);
}

/// GET /v1/internal/federation-state/:datacenter: what one says.
void federation_state(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(400, "Missing datacenter name");
  ReadParams params;
  if (!parse_federation_read(request, reply, params)) return;
  ask(request.context, std::move(reply), model::ListFederationStates{std::string(request.tail)},
      std::move(params.read), [](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return fail_with_meta(std::move(held), answer.status());
        const auto& states = rows_in<model::FederationStates>(*answer);
        if (states.empty()) return std::move(held).empty(404);
        std::string json;
        codec::JsonWriter writer(json, held.style());
        writer.begin_object();
        writer.key("State");
        write_state(writer, *states.front());
        write_query_meta(writer, answer->meta, {});
        writer.end_object();
        send_json(std::move(held), answer->meta, std::move(json));
      });
}

constexpr Route kFederationRoutes[] = {
    {"/v1/internal/federation-state/", kGet, federation_state},
    {"/v1/internal/federation-states", kGet, federation_states},
    {"/v1/internal/federation-states/mesh-gateways", kGet, federation_gateways},
};

}  // namespace

std::span<const Route> federation_routes() { return kFederationRoutes; }

}  // namespace discovery::http::v1
