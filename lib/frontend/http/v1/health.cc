// /v1/health: checks, and instances with their checks.

#include <string>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"

namespace discovery::http::v1 {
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

/// GET /v1/health/node/:node: its checks.
void health_node(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing node name")) return;
  show(request, std::move(reply), model::ListNodeChecks{std::string(request.tail)}, std::move(params),
       kChecks);
}

/// GET /v1/health/checks/:service: the checks of its instances.
void health_checks(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_service_read(request, reply, params)) return;
  model::ListServiceChecks query{.service = std::string(request.tail), .node_meta = parse_node_meta(request)};
  show(request, std::move(reply), std::move(query), std::move(params), kChecks);
}

/// GET /v1/health/state/:state: the checks in that state, or `any`.
void health_state(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing check state")) return;
  model::ListChecksInState query{.state = std::string(request.tail), .node_meta = parse_node_meta(request)};
  show(request, std::move(reply), std::move(query), std::move(params), kChecks);
}

/// GET /v1/health/service/:service: its instances with node and checks.
void health_service(Request& request, Reply reply) {
  show_health(request, std::move(reply), model::ServiceRole::kPlain, kServiceHealth);
}

/// GET /v1/health/connect/:service: as health_service(), of those that speak for it in the mesh.
void health_connect(Request& request, Reply reply) {
  show_health(request, std::move(reply), model::ServiceRole::kConnect, kServiceHealth);
}

/// GET /v1/health/ingress/:service: as health_service(), of the ingress gateways that expose it.
void health_ingress(Request& request, Reply reply) {
  show_health(request, std::move(reply), model::ServiceRole::kIngress, kIngressHealth);
}

constexpr Route kHealthRoutes[] = {
    {"/v1/health/checks/", kGet, health_checks},   {"/v1/health/connect/", kGet, health_connect},
    {"/v1/health/ingress/", kGet, health_ingress}, {"/v1/health/node/", kGet, health_node},
    {"/v1/health/service/", kGet, health_service}, {"/v1/health/state/", kGet, health_state},
};

}  // namespace

std::span<const Route> health_routes() { return kHealthRoutes; }

}  // namespace discovery::http::v1
