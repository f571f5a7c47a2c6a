// /v1/agent: registration of this agent's services and checks.

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/json_size.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/rendering.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/agent_bodies.h"
#include "lib/frontend/http/v1/agent_calls.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"

namespace discovery::http::v1 {
namespace {

/// Answers what is wrong with a check; returns whether something is.
bool refuse_check(Reply& reply, const model::CheckSpec& spec, const char* bad_status,
                  const std::string& what = "Invalid check: ") {
  const bool known = spec.status.empty() || model::is_check_status(spec.status);
  const Status status = model::validate(spec);
  if (status.ok() && known) return false;
  std::move(reply).text(400, status.ok() ? bad_status : what + std::string(status.message()));
  return true;
}

bool refuse_check(Reply& reply, const CheckBody& body, const char* bad_status) {
  return refuse_check(reply, to_spec(CheckBody(body)), bad_status);
}

constexpr const char* kBadServiceStatus = "Status for checks must 'passing', 'warning', 'critical'";

void report(Request& request, Reply reply, std::string_view status) {
  WaitingClient client(request, std::move(reply));
  client.finish(request.context.agent.update_check(std::string(request.tail), std::string(status),
                                                   std::string(request.params.get("note")), client.call()),
                kBadRequest);
}

/// Answers with an object of the items, each written by `write`; off the loop if that takes long, so that it
/// may use nothing but what it holds.
template <class Item, class Write>
void send_object(Context& context, Reply reply, OwnList asked, std::vector<Item> items, Write write) {
  struct List {
    OwnList asked;
    std::vector<Item> items;
    std::string json{};
  };
  const bool is_short = json_size(std::span<const Item>(items), kLongJson) <= kLongJson;
  auto list = std::make_shared<List>(List{std::move(asked), std::move(items)});
  auto render = [list, style = reply.style(), write = std::move(write)] {
    codec::JsonWriter writer(list->json, style);
    writer.begin_object();
    for (const Item& item : list->items) write(writer, item);
    writer.end_object();
    list->items = std::vector<Item>();  // freeing them is part of the work
  };
  auto send = [list, reply = std::move(reply)](const Status& done) mutable {
    if (!done.ok()) return std::move(reply).fail(done);
    list->asked.send(std::move(reply), std::move(list->json));
  };
  if (is_short || !context.env.on_loop()) {
    render();
    return send({});
  }
  context.renderings->run(std::move(render), std::move(send));
}

/// GET /v1/agent/services: its services, by id.
void agent_services(Request& request, Reply reply) {
  if (refuse_namespace(request, reply)) return;
  const OwnList asked(request, model::LocalAgent::Listing::kServices);
  asked.agent.services(asked.filter, asked.call)
      .then([reply = std::move(reply), asked,
             &context = request.context](Result<std::vector<model::AgentService>> services) mutable {
        if (!services.ok()) return std::move(reply).fail(services.status());
        send_object(context, std::move(reply), asked, *std::move(services),
                    [datacenter = context.options.datacenter](codec::JsonWriter& writer,
                                                              const model::AgentService& item) {
                      writer.key(item.service->id);
                      writer.value(model::AgentServiceView{*item.service, datacenter});
                    });
      });
}

/// GET /v1/agent/service/:id: one of them; waits while it has the hash of `?hash`.
void agent_service(Request& request, Reply reply) {
  model::Read read;
  if (Status status = parse_wait(request, read); !status.ok()) return std::move(reply).refuse(status);
  if (refuse_namespace(request, reply)) return;
  Call call = caller(request);
  std::string hash(request.params.get("hash"));
  if (!hash.empty()) call.stop = stop_on_disconnect(reply);
  request.context.agent.service(std::string(request.tail), std::move(hash), read.wait, std::move(call))
      .then([reply = std::move(reply),
             &options = request.context.options](Result<model::AgentService> found) mutable {
        if (!found.ok()) return std::move(reply).fail(found.status());
        http1::Response response = reply.response();
        response.headers.add("X-Consul-Contenthash", found->content_hash);
        response.headers.add("Content-Type", kJsonType);
        std::string json;
        codec::append_json(json,
                           model::AgentServiceView{*found->service, options.datacenter, found->content_hash},
                           reply.style());
        reply.end_json(json);
        response.body = std::move(json);
        std::move(reply).send(std::move(response));
      });
}

/// GET /v1/agent/checks: its checks, by id.
void agent_checks(Request& request, Reply reply) {
  if (refuse_namespace(request, reply)) return;
  const OwnList asked(request, model::LocalAgent::Listing::kChecks);
  asked.agent.checks(asked.filter, asked.call)
      .then([reply = std::move(reply), asked,
             &context = request.context](Result<std::vector<model::CheckPtr>> checks) mutable {
        if (!checks.ok()) return std::move(reply).fail(checks.status());
        send_object(context, std::move(reply), asked, *std::move(checks),
                    [](codec::JsonWriter& writer, const model::CheckPtr& check) {
                      writer.key(check->check_id);
                      writer.value(check);
                    });
      });
}

/// PUT /v1/agent/service/register: adds or replaces a service.
void agent_service_register(Request& request, Reply reply) {
  ServiceBody body;
  if (!read_body(request, reply, body)) return;
  if (body.name.empty()) return std::move(reply).text(400, "Missing service name");
  if (Status status = check_ports(body); !status.ok()) return std::move(reply).refuse(status);
  std::vector<ServiceCheckBody> checks = take_checks(body);
  for (const ServiceCheckBody& check : checks) {
    if (refuse_check(reply, check, kBadServiceStatus)) return;
  }
  model::ServiceSpec spec;
  spec.sidecar = to_sidecar(body.connect);
  if (spec.sidecar) {
    for (const model::CheckSpec& check : spec.sidecar->checks) {
      if (refuse_check(reply, check, kBadServiceStatus, "Invalid check in sidecar_service: ")) return;
    }
  }
  spec.token = std::move(body.token);
  spec.service = to_instance(std::move(body));
  for (ServiceCheckBody& check : checks) spec.checks.push_back(to_spec(std::move(check)));
  const std::string_view replace = request.params.get("replace-existing-checks");
  spec.replace_existing_checks =
      request.params.has("replace-existing-checks") && (replace.empty() || replace == "true");
  request.note_target(spec.service.id.empty() ? spec.service.name : spec.service.id);
  WaitingClient client(request, std::move(reply));
  client.finish(request.context.agent.register_service(std::move(spec), client.call()), kBadRequest);
}

/// PUT /v1/agent/service/deregister/:id: removes one with its checks.
void agent_service_deregister(Request& request, Reply reply) {
  if (refuse_namespace(request, reply)) return;
  WaitingClient client(request, std::move(reply));
  client.finish(request.context.agent.deregister_service(std::string(request.tail), client.call()));
}

/// PUT /v1/agent/check/register: adds a check.
void agent_check_register(Request& request, Reply reply) {
  CheckDefinitionBody body;
  if (!read_body(request, reply, body)) return;
  if (body.spec.name.empty()) return std::move(reply).text(400, "Missing check name");
  constexpr const char* kBadStatus = "Bad check status";
  const std::string& status = body.spec.status;
  if (!status.empty() && !model::is_check_status(status)) return std::move(reply).text(400, kBadStatus);
  if (refuse_check(reply, body, kBadStatus)) return;
  model::CheckSpec spec = to_spec(std::move(body));
  request.note_target(spec.id.empty() ? spec.name : spec.id);
  WaitingClient client(request, std::move(reply));
  client.finish(request.context.agent.register_check(std::move(spec), client.call()), kBadRequest);
}

/// PUT /v1/agent/check/deregister/:id: removes one.
void agent_check_deregister(Request& request, Reply reply) {
  if (refuse_namespace(request, reply)) return;
  WaitingClient client(request, std::move(reply));
  client.finish(request.context.agent.deregister_check(std::string(request.tail), client.call()));
}

/// PUT /v1/agent/check/pass/:id: reports a TTL check as passing.
void agent_check_pass(Request& request, Reply reply) { report(request, std::move(reply), model::kPassing); }
/// PUT /v1/agent/check/warn/:id: reports it as warning.
void agent_check_warn(Request& request, Reply reply) { report(request, std::move(reply), model::kWarning); }
/// PUT /v1/agent/check/fail/:id: reports it as critical.
void agent_check_fail(Request& request, Reply reply) { report(request, std::move(reply), model::kCritical); }

/// PUT /v1/agent/check/update/:id: reports the state and output that the body names.
void agent_check_update(Request& request, Reply reply) {
  CheckUpdateBody body;
  if (!read_body(request, reply, body)) return;
  if (!model::is_check_status(body.status)) {
    return std::move(reply).text(400, "Invalid check status: '" + body.status + "'");
  }
  WaitingClient client(request, std::move(reply));
  client.finish(request.context.agent.update_check(std::string(request.tail), std::move(body.status),
                                                   std::move(body.output), client.call()),
                kBadRequest);
}

constexpr Route kAgentRoutes[] = {
    {"/v1/agent/check/deregister/", kPut, agent_check_deregister},
    {"/v1/agent/check/fail/", kPut, agent_check_fail},
    {"/v1/agent/check/pass/", kPut, agent_check_pass},
    {"/v1/agent/check/register", kPut, agent_check_register},
    {"/v1/agent/check/update/", kPut, agent_check_update},
    {"/v1/agent/check/warn/", kPut, agent_check_warn},
    {"/v1/agent/checks", kGet, agent_checks},
    {"/v1/agent/service/", kGet, agent_service, {.stays_open = true}},
    {"/v1/agent/service/deregister/", kPut, agent_service_deregister},
    {"/v1/agent/service/register", kPut, agent_service_register},
    {"/v1/agent/services", kGet, agent_services},
};

}  // namespace

std::span<const Route> agent_routes() { return kAgentRoutes; }

}  // namespace discovery::http::v1
