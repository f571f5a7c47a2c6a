// /v1/status: the Raft leader and peers, and readiness.

#include <string>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::http::v1 {
namespace {

/// The only name, or an empty string.
void render_name(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const auto* names = std::get_if<model::Names>(&value);
  codec::append_json(out, names == nullptr || names->empty() ? std::string() : names->front(), style);
}

void show_status(Request& request, Reply reply, model::Query query, const View& view) {
  ReadParams params;
  if (Status status = parse_read(request, params); !status.ok()) return std::move(reply).refuse(status);
  // These never wait, nor do they filter.
  params.read.min_index = 0;
  params.read.filter.clear();
  show(request, std::move(reply), std::move(query), std::move(params), view);
}

constexpr View kName{
    .render = render_name, .shows_meta = false, .meta_with_errors = false, .shares_bytes = false};
constexpr View kPeers{.render = render_as<model::Names>, .shows_meta = false, .meta_with_errors = false};

/// GET /v1/status/leader: the leader's address, or an empty string.
void status_leader(Request& request, Reply reply) {
  show_status(request, std::move(reply), model::GetLeader{}, kName);
}

/// GET /v1/status/peers: the servers' addresses.
void status_peers(Request& request, Reply reply) {
  show_status(request, std::move(reply), model::ListPeers{}, kPeers);
}

/// GET /v1/status/ready: 200 if this server votes or this client knows a server, else 503 with the cause.
void status_ready(Request& request, Reply reply) {
  const auto& readiness = request.context.around.readiness;
  if (!readiness)
    return std::move(reply).text(501,
                                 "/v1/status/ready is not available: the agent has no control interface");
  const Status status = readiness();
  http1::Response response = reply.response(status.ok() ? 200 : 503);
  if (request.context.agent.self().agentless)
    response.headers.add(model::kAgentlessHeader, request.context.options.datacenter);
  if (status.ok()) {
    std::string body = R"("ready")";
    reply.end_json(body);
    response.headers.add("Content-Type", kJsonType);
    response.body = std::move(body);
  } else {
    set_text(response, status.message());
  }
  std::move(reply).send(std::move(response));
}

constexpr Route kStatusRoutes[] = {
    {"/v1/status/leader", kGet, status_leader},
    {"/v1/status/peers", kGet, status_peers},
    {"/v1/status/ready", kGet, status_ready},
};

}  // namespace

std::span<const Route> status_routes() { return kStatusRoutes; }

}  // namespace discovery::http::v1
