// /v1/event: user events.

#include "lib/model/agent/event.h"

#include <string>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"

namespace discovery::http::v1 {
namespace {

/// The bus; or answers that there is none and returns null.
model::EventBus* bus_of(const Request& request, Reply& reply) {
  model::EventBus* bus = request.context.around.events;
  if (bus == nullptr) std::move(reply).text(501, "events are not available on this agent");
  return bus;
}

/// PUT /v1/event/fire/:name: fires an event with the body as its payload.
void event_fire(Request& request, Reply reply) {
  model::EventBus* bus = bus_of(request, reply);
  if (bus == nullptr) return;
  if (request.tail.empty()) return std::move(reply).text(400, "Missing name");
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  model::UserEvent event;
  event.name = request.tail;
  event.payload = std::move(request.message.body);
  event.node_filter = request.params.get("node");
  event.service_filter = request.params.get("service");
  event.tag_filter = request.params.get("tag");
  bus->fire(std::move(event), request.call())
      .then([reply = std::move(reply)](const Result<model::UserEvent>& fired) mutable {
        if (fired.status().code() == Code::kPermissionDenied) return std::move(reply).fail(fired.status());
        if (!fired.ok()) return std::move(reply).text(500, std::string(fired.status().message()));
        std::string json;
        codec::append_json(json, *fired, reply.style());
        std::move(reply).json(std::move(json));
      });
}

/// GET /v1/event/list: the latest events that were meant for this node.
void event_list(Request& request, Reply reply) {
  model::EventBus* bus = bus_of(request, reply);
  if (bus == nullptr) return;
  model::Read read;
  if (Status status = parse_wait(request, read); !status.ok()) return std::move(reply).refuse(status);
  Call call = request.call();
  if (read.min_index > 0) call.stop = stop_on_disconnect(reply);
  const bool has_token = !acl::is_anonymous(call.token);
  bus->list({.name = std::string(request.params.get("name")), .index = read.min_index, .wait = read.wait},
            std::move(call))
      .then([reply = std::move(reply), has_token](const Result<model::UserEvents>& list) mutable {
        if (!list.ok()) return std::move(reply).fail(list.status());
        http1::Response response = reply.response();
        response.headers.add("X-Consul-Index", list->index);
        if (has_token && list->filtered) response.headers.add(kFilteredHeader, "true");
        response.headers.add("Content-Type", kJsonType);
        std::string json;
        codec::JsonWriter writer(json, reply.style());
        writer.begin_array();
        for (const model::UserEventPtr& event : list->events) {
          writer.element();
          writer.value(*event);
        }
        writer.end_array();
        reply.end_json(json);
        response.body = std::move(json);
        std::move(reply).send(std::move(response));
      });
}

constexpr Route kEventRoutes[] = {
    {"/v1/event/fire/", kPut, event_fire},
    {"/v1/event/list", kGet, event_list, {.stays_open = true}},
};

}  // namespace

std::span<const Route> event_routes() { return kEventRoutes; }

}  // namespace discovery::http::v1
