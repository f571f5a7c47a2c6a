// /v1/agent: identity, membership and lifecycle of this agent.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/agent_bodies.h"
#include "lib/frontend/http/v1/agent_calls.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"

namespace discovery::http::v1 {
namespace {

/// Consul knows no other failure of these.
constexpr FailureStatus kServerError{.not_found = 500};

/// What controls the agent; or answers that there is nothing and returns null.
model::AgentControl* control_of(const Request& request, Reply& reply) {
  model::AgentControl* control = request.context.around.control;
  if (control == nullptr) {
    std::move(reply).text(
        501, std::string(request.path) + " is not available: the agent has no control interface");
  }
  return control;
}

/// The tags with the member's release and cluster ID are shown only for `?releases`, so that other responses
/// equal Consul's.
void hide_release(model::Member& member) {
  std::vector<model::Labels::value_type> tags(member.tags.begin(), member.tags.end());
  if (std::erase_if(tags,
                    [](const auto& tag) { return tag.first == "discoveryd" || tag.first == "cluster"; }) > 0)
    member.tags = model::Labels(std::move(tags));
}

/// GET /v1/agent/self: who this agent is.
void agent_self(Request& request, Reply reply) {
  model::AgentSelf self = request.context.agent.self();
  if (model::AgentControl* control = request.context.around.control; control != nullptr) {
    self.stats = control->stats();
    self.runtime_config = control->runtime_config();
    self.coordinate = control->coordinate();
  }
  if (!request.params.has("releases")) hide_release(self.member);
  std::string json;
  append_self(json, self, request.context.options.coordinates, reply.style());
  std::move(reply).json(std::move(json));
}

/// GET /v1/agent/members: the members of its gossip pool.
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
      .then([reply = std::move(reply), asked,
             releases = request.params.has("releases")](Result<std::vector<model::Member>> members) mutable {
        if (!members.ok()) return std::move(reply).fail(members.status());
        std::string json;
        codec::JsonWriter writer(json, reply.style());
        writer.begin_array();
        for (model::Member& member : *members) {
          if (!releases) hide_release(member);
          writer.element();
          writer.value(member);
        }
        writer.end_array();
        asked.send(std::move(reply), std::move(json));
      });
}

/// PUT /v1/agent/reload: reads the configuration anew.
void agent_reload(Request& request, Reply reply) {
  if (model::AgentControl* control = control_of(request, reply)) {
    finish(std::move(reply), control->reload(caller(request)), kServerError);
  }
}

/// PUT /v1/agent/leave: leaves the pool and ends.
void agent_leave(Request& request, Reply reply) {
  if (model::AgentControl* control = control_of(request, reply)) {
    finish(std::move(reply), control->leave(caller(request)), kServerError);
  }
}

/// PUT /v1/agent/join/:address: joins the pool of another agent.
void agent_join(Request& request, Reply reply) {
  model::AgentControl* control = control_of(request, reply);
  if (control == nullptr) return;
  const bool wan = !request.params.get("wan").empty();
  finish(std::move(reply), control->join(std::string(request.tail), wan, caller(request)), kServerError);
}

/// PUT /v1/agent/force-leave/:node: takes a failed member for one that has left.
void agent_force_leave(Request& request, Reply reply) {
  model::AgentControl* control = control_of(request, reply);
  if (control == nullptr) return;
  finish(std::move(reply),
         control->force_leave(std::string(request.tail), request.params.has("prune"),
                              request.params.has("wan"), caller(request)),
         kServerError);
}

/// GET /v1/agent/host: what the machine is.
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

/// GET /v1/agent/version: which version of Consul this agent speaks.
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

constexpr Route kAgentControlRoutes[] = {
    {"/v1/agent/force-leave/", kPut, agent_force_leave, kOperator},
    {"/v1/agent/host", kGet, agent_host, kOperator},
    {"/v1/agent/join/", kPut, agent_join, kAgentChanges},
    {"/v1/agent/leave", kPut, agent_leave, kAgentChanges},
    {"/v1/agent/members", kGet, agent_members},
    {"/v1/agent/reload", kPut, agent_reload, kAgentChanges},
    {"/v1/agent/self", kGet, agent_self, kAgentReads},
    {"/v1/agent/version", kGet, agent_version},
};

}  // namespace

std::span<const Route> agent_control_routes() { return kAgentControlRoutes; }

}  // namespace discovery::http::v1
