#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/agent_bodies.h"
#include "lib/frontend/http/v1/agent_calls.h"
#include "lib/frontend/http/v1/endpoints.h"
#include "lib/frontend/http/v1/reads.h"

namespace discovery::http::v1 {
namespace {

/// Consul knows no other failure of these.
constexpr FailureStatus kServerError{.not_found = 500};

/// What controls the agent; or answers that there is nothing and returns null.
model::AgentControl* control_of(const Request& request, Reply& reply) {
  model::AgentControl* control = request.context.around.control;
  if (control == nullptr) {
    std::move(reply).text(501, std::string(request.path) + " is not available: nothing controls this agent");
  }
  return control;
}

}  // namespace

void agent_self(Request& request, Reply reply) {
  model::AgentSelf self = request.context.agent.self();
  if (model::AgentControl* control = request.context.around.control; control != nullptr) {
    self.stats = control->stats();
    self.runtime_config = control->runtime_config();
    self.coordinate = control->coordinate();
  }
  std::string json;
  append_self(json, self, request.context.options.coordinates, reply.style());
  std::move(reply).json(std::move(json));
}

void agent_members(Request& request, Reply reply) {
  const bool wan = !request.params.get("wan").empty();
  const std::string_view segment = request.params.get("segment");
  const bool one_segment = !segment.empty() && segment != "_all";
  if (wan && one_segment) return std::move(reply).text(400, "Cannot provide a segment with wan=true");
  if (one_segment) {
    return std::move(reply).text(500, "Network segments are not supported in this version of Consul");
  }
  using Listing = model::LocalAgent::Listing;
  const OwnList asked(request, wan ? Listing::kWanMembers : Listing::kMembers);
  asked.agent.members(wan, asked.filter, asked.call)
      .then([reply = std::move(reply), asked](Result<std::vector<model::Member>> members) mutable {
        if (!members.ok()) return std::move(reply).fail(members.status());
        std::string json;
        codec::JsonWriter writer(json, reply.style());
        writer.begin_array();
        for (const model::Member& member : *members) {
          writer.element();
          writer.value(member);
        }
        writer.end_array();
        asked.send(std::move(reply), std::move(json));
      });
}

void agent_reload(Request& request, Reply reply) {
  if (model::AgentControl* control = control_of(request, reply)) {
    finish(std::move(reply), control->reload(caller(request)), kServerError);
  }
}

void agent_leave(Request& request, Reply reply) {
  if (model::AgentControl* control = control_of(request, reply)) {
    finish(std::move(reply), control->leave(caller(request)), kServerError);
  }
}

void agent_join(Request& request, Reply reply) {
  model::AgentControl* control = control_of(request, reply);
  if (control == nullptr) return;
  const bool wan = !request.params.get("wan").empty();
  finish(std::move(reply), control->join(std::string(request.tail), wan, caller(request)), kServerError);
}

void agent_force_leave(Request& request, Reply reply) {
  model::AgentControl* control = control_of(request, reply);
  if (control == nullptr) return;
  finish(std::move(reply),
         control->force_leave(std::string(request.tail), request.params.has("prune"),
                              request.params.has("wan"), caller(request)),
         kServerError);
}

void agent_host(Request& request, Reply reply) {
  model::AgentControl* control = control_of(request, reply);
  if (control == nullptr) return;
  std::string facts = control->host();
  if (reply.pretty()) {
    std::string indented;
    codec::JsonWriter(indented, reply.style()).raw(facts);
    facts = std::move(indented);
  }
  std::move(reply).json(std::move(facts));
}

void agent_version(Request& request, Reply reply) {
  std::string json;
  codec::JsonWriter writer(json, reply.style());
  writer.begin_object();
  writer.field("SHA", std::string_view());
  writer.field("BuildDate", std::string_view("1970-01-01T00:00:00Z"));
  writer.field("HumanVersion", request.context.agent.self().version);
  writer.field("FIPS", std::string_view());
  writer.end_object();
  std::move(reply).json(std::move(json));
}

}  // namespace discovery::http::v1
