// /v1/operator/autopilot: Autopilot configuration and server health.

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::http::v1 {
namespace {

/// What is sent to change it; what is left out is as by default.
struct AutopilotConfiguration {
  model::AutopilotConfig config;
};
template <class Archive, codec::Described<AutopilotConfiguration> R>
void describe(Archive& archive, R& body) {
  describe(archive, body.config);
}

void render_autopilot(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const auto* configs = std::get_if<model::AutopilotConfigs>(&value);
  if (configs == nullptr || configs->empty()) return void(out += "null");
  codec::append_json(out, configs->front(), style);
}

constexpr View kAutopilotConfiguration{
    .render = render_autopilot, .shows_meta = false, .shows_consistency = false, .meta_with_errors = false};

void set_configuration(Request& request, Reply reply) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  AutopilotConfiguration body;
  if (const Status status = codec::from_json(request.message.body, body); !status.ok())
    return std::move(reply).text(400, "Error parsing autopilot config: " + std::string(status.message()));
  model::AutopilotCommand command;
  if (request.params.has("cas")) {
    const Result<std::uint64_t> index = base::parse_go_uint(request.params.get("cas"));
    if (!index.ok())
      return std::move(reply).text(400, "Error parsing cas value: " + std::string(index.status().message()));
    command.if_index = true;
    body.config.index.modify = *index;
  }
  command.config = std::make_shared<const model::AutopilotConfig>(std::move(body.config));
  apply(request, std::move(reply), std::move(command), request.call(), Outcomes::kResult);
}

/// The leader has no leader to hear of.
std::string contact_of(const model::ClusterServer& server) {
  return base::format_go_duration(server.leads ? Duration{} : server.log.last_contact.value_or(Duration{}));
}

/// A member's status in Serf's words.
std::string_view status_of(const model::ClusterServer& server) {
  constexpr std::array<std::string_view, 5> kNames = {"none", "alive", "leaving", "left", "failed"};
  const auto status = static_cast<std::size_t>(server.status);
  return status < kNames.size() ? kNames[status] : kNames[0];
}

std::string render_health(const model::ClusterState& cluster, codec::JsonStyle style) {
  std::string json;
  codec::JsonWriter writer(json, style);
  writer.begin_object();
  writer.field("Healthy", cluster.healthy());
  writer.field("FailureTolerance", cluster.failure_tolerance());
  writer.key("Servers");
  writer.begin_array();
  for (const model::ClusterServer& server : cluster.servers) {
    writer.element();
    writer.begin_object();
    writer.field("ID", server.id);
    writer.field("Name", server.name);
    writer.field("Address", server.address);
    writer.field("SerfStatus", status_of(server));
    writer.field("Version", server.version);
    writer.field("Leader", server.leads);
    writer.field("LastContact", contact_of(server));
    writer.field("LastTerm", server.log.term);
    writer.field("LastIndex", server.log.index);
    writer.field("Healthy", server.healthy);
    writer.field("Voter", server.votes);
    writer.field("StableSince", base::format_timestamp(std::chrono::round<std::chrono::seconds>(
                                    server.stable_since.time_since_epoch())));
    writer.end_object();
  }
  writer.end_array();
  writer.end_object();
  return json;
}

/// The gossip tag `discoveryd` of the servers that have it, by node ID.
using Releases = std::map<std::string, std::string>;

Releases releases_of(const std::vector<model::Member>& members) {
  Releases releases;
  for (const model::Member& member : members) {
    const base::Text* const id = member.tags.find("id");
    const base::Text* const release = member.tags.find("discoveryd");
    if (id != nullptr && release != nullptr) releases[id->str()] = release->str();
  }
  return releases;
}

std::string render_state(const model::ClusterState& cluster, const Releases& releases,
                         codec::JsonStyle style) {
  std::string json;
  codec::JsonWriter writer(json, style);
  writer.begin_object();
  writer.field("Healthy", cluster.healthy());
  writer.field("FailureTolerance", cluster.failure_tolerance());
  writer.field("OptimisticFailureTolerance", cluster.failure_tolerance());
  writer.key("Servers");
  writer.begin_object();
  for (const model::ClusterServer& server : cluster.servers) {
    const std::string_view status = status_of(server);
    writer.key(server.id);
    writer.begin_object();
    writer.field("ID", server.id);
    writer.field("Name", server.name);
    writer.field("Address", server.address);
    writer.field("NodeStatus", status == "leaving" ? "alive" : status == "none" ? "unknown" : status);
    writer.field("Version", server.version);
    writer.field("LastContact", contact_of(server));
    writer.field("LastTerm", server.log.term);
    writer.field("LastIndex", server.log.index);
    writer.field("Healthy", server.healthy);
    writer.field("StableSince", base::format_timestamp(server.stable_since.time_since_epoch()));
    writer.field("ReadReplica", server.read_replica);
    writer.field("Status", std::string_view(server.leads ? "leader" : server.votes ? "voter" : "non-voter"));
    writer.field("Meta", server.meta);
    writer.field("NodeType", std::string_view("voter"));
    if (const auto release = releases.find(server.id); release != releases.end())
      writer.field("DiscoverydVersion", release->second);
    writer.end_object();
  }
  writer.end_object();
  const model::ClusterServer* const leader = cluster.leader();
  writer.field("Leader", leader == nullptr ? std::string() : leader->id);
  writer.key("Voters");
  writer.begin_array();
  for (const std::string& id : cluster.voters) {
    writer.element();
    writer.string(id);
  }
  writer.end_array();
  writer.end_object();
  return json;
}

/// GET, PUT /v1/operator/autopilot/configuration: how the servers are looked after; `cas` compares its index.
void autopilot_configuration(Request& request, Reply reply) {
  if (request.method == Method::kPut) return set_configuration(request, std::move(reply));
  ReadParams params;
  if (const Status status = parse_read(request, params); !status.ok()) return std::move(reply).refuse(status);
  params.read.filter.clear();
  params.read.near.clear();
  params.read.min_index = 0;  // it never waits
  show(request, std::move(reply), model::GetAutopilotConfig{}, std::move(params), kAutopilotConfiguration);
}

/// GET /v1/operator/autopilot/health: the servers, and whether each is well.
void autopilot_health(Request& request, Reply reply) {
  with_cluster(request, std::move(reply), [](Reply answer, const model::ClusterState& cluster) {
    std::string json = render_health(cluster, answer.style());
    if (cluster.healthy()) return std::move(answer).json(std::move(json));
    http1::Response response = answer.response(429);  // as health checks of load balancers want it
    response.headers.add("Content-Type", kJsonType);
    answer.end_json(json);
    response.body = std::move(json);
    std::move(answer).send(std::move(response));
  });
}

/// GET /v1/operator/autopilot/state: the same, by ID, with what each is to the others.
void autopilot_state(Request& request, Reply reply) {
  with_cluster(
      request, std::move(reply),
      [&context = request.context, call = request.call(), releases = request.params.has("releases")](
          Reply answer, const model::ClusterState& cluster) {
        if (!releases) {
          std::string json = render_state(cluster, {}, answer.style());
          return std::move(answer).json(std::move(json));
        }
        const bool remote = !call.datacenter.empty() && call.datacenter != context.options.datacenter;
        context.agent.members(remote, R"(Tags.role == "consul")", call)
            .then([cluster,
                   held = std::move(answer)](const Result<std::vector<model::Member>>& servers) mutable {
              std::string json =
                  render_state(cluster, servers.ok() ? releases_of(*servers) : Releases(), held.style());
              std::move(held).json(std::move(json));
            });
      });
}

constexpr Route kOperatorAutopilotRoutes[] = {
    {"/v1/operator/autopilot/configuration", kGetPut, autopilot_configuration},
    {"/v1/operator/autopilot/health", kGet, autopilot_health, kOperator},
    {"/v1/operator/autopilot/state", kGet, autopilot_state, kOperator},
};

}  // namespace

std::span<const Route> operator_autopilot_routes() { return kOperatorAutopilotRoutes; }

}  // namespace discovery::http::v1
