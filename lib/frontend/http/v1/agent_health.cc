// The health of the agent's own services, maintenance, and what has become of a check.

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/agent_calls.h"
#include "lib/frontend/http/v1/agent_health_bodies.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/agentless.h"
#include "lib/model/catalog/records.h"

namespace discovery::http::v1 {
namespace {

using Healths = std::vector<model::ServiceHealth>;

/// 200, 429 or 503: load balancers look at nothing else.
int status_of(std::string_view health) {
  if (health == model::kPassing) return 200;
  return health == model::kWarning ? 429 : 503;
}

/// The order of the words, from best to worst.
int badness(std::string_view health) {
  if (health == model::kPassing) return 0;
  if (health == model::kWarning) return 1;
  return health == model::kCritical ? 2 : 3;
}

bool wants_text(const Request& request) {
  return request.headers.accept.starts_with("text/plain") || request.params.get("format") == "text";
}

void write_health(codec::JsonWriter& writer, const model::ServiceHealth& health,
                  std::string_view datacenter) {
  writer.begin_object();
  writer.field("AggregatedStatus", health.status);
  writer.field("Service", model::AgentServiceView{*health.service, datacenter});
  writer.key("Checks");
  writer.begin_array();
  for (const auto& check : health.checks) {
    writer.element();
    writer.value(HealthCheckView{*check});
  }
  writer.end_array();
  writer.end_object();
}

/// Sends a body with the word that says why the status is as it is. `agentless`: the datacenter, if the
/// cluster would own the instance.
void send(Reply reply, int status, std::string_view reason, std::string_view type, std::string body,
          std::string_view agentless = {}) {
  http1::Response response = reply.response(status);
  response.headers.add("X-Consul-Reason", reason);
  if (!agentless.empty()) response.headers.add(model::kAgentlessHeader, agentless);
  response.headers.add("Content-Type", type);
  if (type == kJsonType) reply.end_json(body);
  response.body = std::move(body);
  std::move(reply).send(std::move(response));
}

void send_by_id(Reply reply, const Healths& found, const std::string& id, bool text, const Options& options) {
  const std::string_view datacenter = options.datacenter;
  std::string json;
  if (found.empty()) {
    const std::string reason = "ServiceId " + id + " not found";
    if (text) return send(std::move(reply), 404, reason, "text/plain", reason);
    codec::JsonWriter writer(json, reply.style());
    writer.begin_object();
    writer.field("AggregatedStatus", model::kCritical);
    writer.field("Service", std::optional<bool>());
    writer.field("Checks", std::optional<bool>());
    writer.end_object();
    return send(std::move(reply), 404, reason, kJsonType, std::move(json),
                options.agentless ? datacenter : "");
  }
  const model::ServiceHealth& health = found.front();
  const int status = status_of(health.status);
  if (text) return send(std::move(reply), status, health.status, "text/plain", health.status);
  codec::JsonWriter writer(json, reply.style());
  write_health(writer, health, datacenter);
  send(std::move(reply), status, health.status, kJsonType, std::move(json),
       health.agentless ? datacenter : "");
}

void send_by_name(Reply reply, const Healths& found, const std::string& name, bool text,
                  std::string_view datacenter) {
  int status = 404;
  std::string reason = "ServiceName " + name + " Not Found";
  if (!found.empty()) {
    std::string_view worst = found.front().status;
    for (const auto& health : found) {
      if (badness(health.status) > badness(worst)) worst = health.status;
    }
    reason = worst;
    status = status_of(worst);
  }
  if (text) {
    std::string body = reason;
    return send(std::move(reply), status, reason, "text/plain", std::move(body));
  }
  std::string json;
  codec::JsonWriter writer(json, reply.style());
  writer.begin_array();
  for (const auto& health : found) {
    writer.element();
    write_health(writer, health, datacenter);
  }
  writer.end_array();
  send(std::move(reply), status, reason, kJsonType, std::move(json));
}

/// Reads `?enable`, or answers what is wrong with it.
std::optional<bool> read_enable(const Request& request, Reply& reply) {
  if (!request.params.has("enable")) {
    std::move(reply).text(400, "Missing value for enable");
    return std::nullopt;
  }
  const std::string_view text = request.params.get("enable");
  const Result<bool> enable = base::parse_go_bool(text);
  if (!enable.ok()) {
    std::move(reply).text(400, "Invalid value for enable: " + base::go_quote(text));
    return std::nullopt;
  }
  return *enable;
}

/// GET /v1/agent/health/service/id/:id: its health, which the status tells as well (200, 429 or 503).
void agent_health_by_id(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(500, "Missing serviceID");
  if (refuse_namespace(request, reply)) return;
  const std::string id(request.tail);
  request.context.agent.service_health_by_id(id, caller(request))
      .then([reply = std::move(reply), id, text = wants_text(request),
             &options = request.context.options](Result<Healths> found) mutable {
        if (!found.ok()) return std::move(reply).fail(found.status());
        send_by_id(std::move(reply), *found, id, text, options);
      });
}

/// GET /v1/agent/health/service/name/:name: that of all services of a name; the status is that of the worst.
void agent_health_by_name(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(500, "Missing service Name");
  if (refuse_namespace(request, reply)) return;
  const std::string name(request.tail);
  request.context.agent.service_health_by_name(name, caller(request))
      .then([reply = std::move(reply), name, text = wants_text(request),
             &options = request.context.options](Result<Healths> found) mutable {
        if (!found.ok()) return std::move(reply).fail(found.status());
        send_by_name(std::move(reply), *found, name, text, options.datacenter);
      });
}

/// PUT /v1/agent/service/maintenance/:id: takes one out of service, or lets it back.
void agent_service_maintenance(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(400, "Missing service ID");
  const auto enable = read_enable(request, reply);
  if (!enable) return;
  if (refuse_namespace(request, reply)) return;
  WaitingClient client(request, std::move(reply));
  client.finish(request.context.agent.set_service_maintenance(
      std::string(request.tail), *enable, std::string(request.params.get("reason")), client.call()));
}

/// PUT /v1/agent/maintenance: the same for the node.
void agent_maintenance(Request& request, Reply reply) {
  const auto enable = read_enable(request, reply);
  if (!enable) return;
  finish(std::move(reply), request.context.agent.set_node_maintenance(
                               *enable, std::string(request.params.get("reason")), caller(request)));
}

/// GET /v1/agent/check/:id/history: the latest changes of its state, and what happens next.
void agent_check_history(Request& request, Reply reply) {
  constexpr std::string_view kEnd = "/history";
  std::string_view id = request.tail;
  const bool asked = id.size() > kEnd.size() && id.ends_with(kEnd);
  if (!asked || request.method != Method::kGet) {  // as where there is no endpoint
    http1::Response nowhere{.status = 404};
    for (const auto& [name, value] : request.context.options.response_headers)
      nowhere.headers.add(name, value);
    set_text(nowhere, kNoEndpoint);
    return std::move(reply).send(std::move(nowhere));
  }
  id.remove_suffix(kEnd.size());
  request.context.agent.check_history(std::string(id), caller(request))
      .then([reply = std::move(reply)](Result<model::CheckHistory> history) mutable {
        if (!history.ok()) return std::move(reply).fail(history.status());
        std::string json;
        append_history(json, *history, reply.style());
        std::move(reply).json(std::move(json));
      });
}

/// GET /v1/agent/checking-server: the server that runs the check `?check` of `?node`.
void agent_checking_server(Request& request, Reply reply) {
  const std::string node(request.params.get("node")), check(request.params.get("check"));
  if (node.empty() || check.empty()) return std::move(reply).text(400, "Missing node or check");
  request.context.agent.checking_server(node, check, caller(request))
      .then([reply = std::move(reply)](const Result<std::string>& server) mutable {
        if (!server.ok()) return std::move(reply).fail(server.status());
        std::string json;
        codec::append_json(json, *server, reply.style());
        std::move(reply).json(std::move(json));
      });
}

constexpr Route kAgentHealthRoutes[] = {
    {"/v1/agent/check/", kAny, agent_check_history, {}, /*redirects=*/false},
    {"/v1/agent/checking-server", kGet, agent_checking_server},
    {"/v1/agent/health/service/id/", kGet, agent_health_by_id},
    {"/v1/agent/health/service/name/", kGet, agent_health_by_name},
    {"/v1/agent/maintenance", kPut, agent_maintenance},
    {"/v1/agent/service/maintenance/", kPut, agent_service_maintenance},
};

}  // namespace

std::span<const Route> agent_health_routes() { return kAgentHealthRoutes; }

}  // namespace discovery::http::v1
