#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/endpoints.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/write.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/cluster.h"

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

}  // namespace

void status_leader(Request& request, Reply reply) {
  show_status(request, std::move(reply), model::GetLeader{}, kName);
}

void status_peers(Request& request, Reply reply) {
  show_status(request, std::move(reply), model::ListPeers{}, kPeers);
}

// --- operator raft -----------------------------------------------------------------------------------------

namespace {

/// Lets the agent do something about the cluster, and answers when it is done.
template <class Do>
void with_control(const Request& request, Reply reply, Do&& act, std::string_view answer = {}) {
  model::AgentControl* const control = request.context.around.control;
  if (control == nullptr)
    return std::move(reply).text(
        501, std::string(request.path) + " is not available: nothing controls this agent");
  act(*control).then([reply = std::move(reply), answer](const Result<Unit>& done) mutable {
    if (!done.ok()) return std::move(reply).text(500, done.status().message());
    answer.empty() ? std::move(reply).text(200, {}) : std::move(reply).json(std::string(answer));
  });
}

}  // namespace

void raft_configuration(Request& request, Reply reply) {
  with_cluster(request, std::move(reply), [](Reply answer, const model::ClusterState& cluster) {
    std::string json;
    codec::JsonWriter writer(json, answer.style());
    writer.begin_object();
    writer.key("Servers");
    writer.begin_array();
    for (const model::ClusterServer& server : cluster.servers) {
      writer.element();
      writer.begin_object();
      writer.field("ID", server.id);
      writer.field("Node", server.name.empty() ? std::string_view("(unknown)") : server.name);
      writer.field("Address", server.address);
      writer.field("Leader", server.leads);
      writer.field("ProtocolVersion",
                   server.raft_version.empty() ? std::string_view("unknown") : server.raft_version);
      writer.field("Voter", server.votes);
      writer.field("LastIndex", server.log.index);
      writer.end_object();
    }
    writer.end_array();
    writer.field("Index", 0);
    writer.end_object();
    std::move(answer).json(std::move(json));
  });
}

void raft_remove_peer(Request& request, Reply reply) {
  std::string id(request.params.get("id"));
  std::string address(request.params.get("address"));
  if (id.empty() && address.empty()) {
    return std::move(reply).text(
        400, "Must specify either ?id with the server's ID or ?address with IP:port of peer to remove");
  }
  if (!id.empty() && !address.empty()) {
    return std::move(reply).text(400, "Must specify only one of ?id or ?address");
  }
  with_control(request, std::move(reply), [&](model::AgentControl& control) {
    return control.remove_server(std::move(id), std::move(address), request.call());
  });
}

void raft_transfer_leader(Request& request, Reply reply) {
  with_control(
      request, std::move(reply),
      [&](model::AgentControl& control) {
        return control.transfer_leadership(std::string(request.params.get("id")), request.call());
      },
      "{\"Success\":true}");
}

// --- operator autopilot ------------------------------------------------------------------------------------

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

std::string render_state(const model::ClusterState& cluster, codec::JsonStyle style) {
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

}  // namespace

void autopilot_configuration(Request& request, Reply reply) {
  if (request.method == Method::kPut) return set_configuration(request, std::move(reply));
  ReadParams params;
  if (const Status status = parse_read(request, params); !status.ok()) return std::move(reply).refuse(status);
  params.read.filter.clear();
  params.read.near.clear();
  params.read.min_index = 0;  // it never waits
  show(request, std::move(reply), model::GetAutopilotConfig{}, std::move(params), kAutopilotConfiguration);
}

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

void autopilot_state(Request& request, Reply reply) {
  with_cluster(request, std::move(reply), [](Reply answer, const model::ClusterState& cluster) {
    std::string json = render_state(cluster, answer.style());
    std::move(answer).json(std::move(json));
  });
}

// --- operator keyring --------------------------------------------------------------------------------------

namespace {

using model::KeyOrder;

/// What a change of keys takes.
struct KeyBody {
  std::string key;
  std::string token;
  std::uint8_t relay_factor = 0;  // Consul's decoder knows these two, and then goes by the parameters
  bool local_only = false;
};

template <class Archive, codec::Described<KeyBody> R>
void describe(Archive& archive, R& body) {
  archive.field("Key", body.key);
  archive.field("Token", body.token);
  archive.field("RelayFactor", body.relay_factor);
  archive.field("LocalOnly", body.local_only);
}

KeyOrder::Verb verb_of(Method method) {
  switch (method) {
    case Method::kPost:
      return KeyOrder::Verb::kInstall;
    case Method::kPut:
      return KeyOrder::Verb::kUse;
    case Method::kDelete:
      return KeyOrder::Verb::kRemove;
    default:
      return KeyOrder::Verb::kList;
  }
}

/// kInvalidArgument with Consul's text.
Result<KeyOrder> read_order(const Request& request) {
  KeyOrder order{.verb = verb_of(request.method)};
  const bool lists = order.verb == KeyOrder::Verb::kList;
  KeyBody body;
  if (Status status = lists ? Status() : decode_body(request, body); !status.ok()) return status;
  order.key = std::move(body.key);
  if (const std::string_view text = request.params.get("relay-factor"); !text.empty()) {
    const Result<std::int64_t> factor = base::parse_go_atoi(text);
    if (!factor.ok()) return invalid_argument("Error parsing relay factor: " + factor.status().message());
    if (*factor < 0 || *factor > KeyOrder::kMaxRelays)
      return invalid_argument("Invalid relay-factor: Relay factor must be in range: [0, 5]");
    order.relay_factor = static_cast<std::uint8_t>(*factor);
  }
  if (const std::string_view text = request.params.get("local-only"); !text.empty()) {
    const Result<bool> local = base::parse_go_bool(text);
    if (!local.ok()) return invalid_argument("Error parsing local-only: " + local.status().message());
    order.local_only = *local;
    if (*local && !lists)
      return invalid_argument("Invalid use of local-only: local-only can only be set for list requests");
  }
  return order;
}

/// All that went wrong; empty if nothing did.
std::vector<std::string> errors_in(std::span<const model::KeyringReport> reports) {
  std::vector<std::string> errors;
  for (const model::KeyringReport& report : reports) {
    if (report.error.empty()) continue;
    errors.push_back((report.wan ? "WAN" : report.datacenter + " (LAN)") + " error: " + report.error);
    for (const auto& [member, message] : report.messages) errors.push_back(member + ": " + message);
  }
  return errors;
}

}  // namespace

void operator_keyring(Request& request, Reply reply) {
  model::AgentControl* const control = request.context.around.control;
  if (control == nullptr)
    return std::move(reply).text(501, "keys are not available: nothing controls this agent");
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  Result<KeyOrder> order = read_order(request);
  if (!order.ok()) return std::move(reply).refuse(order.status());
  const bool lists = order->verb == KeyOrder::Verb::kList;
  control->change_keys(*std::move(order), request.call())
      .then([reply = std::move(reply),
             lists](const Result<std::vector<model::KeyringReport>>& reports) mutable {
        if (!reports.ok()) return std::move(reply).fail(reports.status());
        if (const std::vector<std::string> errors = errors_in(*reports); !errors.empty())
          return std::move(reply).text(500, base::join_errors(errors));
        if (!lists) return std::move(reply).empty();
        std::string json;
        codec::JsonWriter writer(json, reply.style());
        writer.value(*reports);
        std::move(reply).json(std::move(json));
      });
}

// --- operator usage ----------------------------------------------------------------------------------------

namespace {

constexpr std::string_view kMeshKinds[] = {"api-gateway",     "connect-native", "connect-proxy",
                                           "ingress-gateway", "mesh-gateway",   "terminating-gateway"};

std::string render_usage(const model::Counts& counts, const std::string& datacenter, const Meta& meta,
                         std::string_view consistency, codec::JsonStyle style) {
  const auto count_of = [&](std::string_view of) {
    for (const model::Count& count : counts) {
      if (count.of == of) return std::uint64_t{count.number};
    }
    return std::uint64_t{0};
  };
  std::string json;
  codec::JsonWriter writer(json, style);
  writer.begin_object();
  writer.key("Usage");
  writer.begin_object();
  writer.key(datacenter);
  writer.begin_object();
  writer.field("Services", count_of("services"));
  writer.field("ServiceInstances", count_of("instances"));
  writer.key("ConnectServiceInstances");
  writer.begin_object();
  for (const std::string_view kind : kMeshKinds) writer.field(kind, count_of(kind));
  writer.end_object();
  writer.field("BillableServiceInstances", count_of("billable"));
  writer.field("Nodes", count_of("nodes"));
  writer.end_object();
  writer.end_object();
  write_query_meta(writer, meta, consistency);
  writer.end_object();
  return json;
}

}  // namespace

/// Consul's index is that of the services. So who waits, waits for these, and then all is counted.
void operator_usage(Request& request, Reply reply) {
  ReadParams params;
  Status status = check_namespace(request);
  if (status.ok()) status = parse_read(request, params);
  if (!status.ok()) return std::move(reply).refuse(status);
  params.read.filter.clear();
  params.read.near.clear();
  params.read.call.datacenter.clear();  // whichever is named
  Context& context = request.context;
  const Consistency consistency = params.read.consistency;
  const Call call = params.read.call;
  ask(context, std::move(reply), model::ListServices{}, std::move(params.read),
      [&context, consistency, call](Reply held, const Result<model::Answer>& services) {
        if (!services.ok()) return fail_with_meta(std::move(held), services.status());
        model::Read read;
        read.consistency = consistency;
        read.call = call;
        ask(context, std::move(held), model::CountRecords{}, std::move(read),
            [&context, consistency, meta = services->meta](Reply last, const Result<model::Answer>& answer) {
              if (!answer.ok()) return fail_with_meta(std::move(last), answer.status());
              std::string json = render_usage(rows_in<model::Counts>(*answer), context.options.datacenter,
                                              meta, to_string(consistency), last.style());
              send_json(std::move(last), meta, std::move(json), to_string(consistency));
            });
      });
}

// --- snapshot ----------------------------------------------------------------------------------------------

namespace {

/// An archive on its way. After a failure the answer lacks its end, so that no client takes it for whole.
struct Download {
  http1::ResponseStream stream;
  std::function<Async<std::string>()> more;
};

void send_more(const std::shared_ptr<Download>& download) {
  download->more().then([download](Result<std::string> piece) {
    if (!piece.ok()) return;
    if (piece->empty()) return std::move(download->stream).finish();
    download->stream.write(*std::move(piece), [download](const Status& sent) {
      if (sent.ok()) send_more(download);
    });
  });
}

void save(model::AgentControl& control, const Request& request, Reply reply) {
  control.save_state(request.call(), request.params.has("stale"))
      .then([reply = std::move(reply)](Result<model::SavedState> saved) mutable {
        if (!saved.ok()) return std::move(reply).fail(saved.status());
        http1::Response response = reply.response();
        response.headers.add("Content-Type", "application/x-gzip");
        Meta meta;
        meta.index = saved->index;
        meta.known_leader = saved->known_leader;
        add_meta(response.headers, meta);
        response.body = std::move(saved->archive);
        if (!saved->more) return std::move(reply).send_as_is(std::move(response));
        send_more(std::make_shared<Download>(
            Download{std::move(reply).stream(std::move(response)), std::move(saved->more)}));
      });
}

void restore(model::AgentControl& control, Request& request, Reply reply) {
  if (request.params.has("stale")) return std::move(reply).text(500, "stale not allowed for restore");
  if (refuse_large_body(request, reply, request.context.options.max_snapshot_size,
                        " Raise limits.snapshot_max_size to restore this snapshot."))
    return;
  control.restore_state(std::move(request.message.body), request.call())
      .then([reply = std::move(reply)](const Result<std::map<std::string, std::size_t>>& left_out) mutable {
        if (!left_out.ok()) return std::move(reply).fail(left_out.status());
        http1::Response response = reply.response();
        std::string names;
        for (const auto& [kind, count] : *left_out)
          names += (names.empty() ? "" : ", ") + std::to_string(count) + " " + kind;
        if (!names.empty()) response.headers.add("X-Discovery-Left-Out", names);
        std::move(reply).send(std::move(response));
      });
}

}  // namespace

void snapshot(Request& request, Reply reply) {
  model::AgentControl* control = request.context.around.control;
  if (control == nullptr)
    return std::move(reply).text(501, "/v1/snapshot is not available: nothing controls this agent");
  request.method == Method::kGet ? save(*control, request, std::move(reply))
                                 : restore(*control, request, std::move(reply));
}

}  // namespace discovery::http::v1
