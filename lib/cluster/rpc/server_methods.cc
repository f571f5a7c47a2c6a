#include "lib/cluster/rpc/server_methods.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "lib/cluster/rpc/grpc.h"
#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/snapshots.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/strings.h"

namespace discovery::rpc {
namespace {

using Replied = ServerMethod::Replied;

const std::string kNoMembers(1, '\x80');  // an empty map

/// Reads the arguments; what is wrong with them is the reply.
template <class Arguments, class Go>
void with_arguments(Received received, Replied done, Go go) {
  Arguments arguments;
  // The reader refers to the request, which a reply overwrites.
  const Status status = read_into(arguments, received);
  if (!status.ok()) return done(status);
  go(std::move(arguments), std::move(done));
}

/// Replies with what `write(writer, value)` makes of a result.
template <class T, class Write>
void reply_with(Async<T> result, Replied done, Write write) {
  result.then([done = std::move(done), write](Result<T> value) mutable {
    if (!value.ok()) return done(value.status());
    std::string reply;
    MsgpackWriter writer = writer_of(reply);
    write(writer, *value);
    done(std::move(reply));
  });
}

Call call_of(const ReadOptions& options) {
  Call call;
  call.datacenter = options.datacenter;
  call.token = options.token;
  return call;
}

// How far this server is.

/// Of this and the forms below, what they refer to is const where they are written.
template <class Standing>
struct StatsForm {
  Standing& log;
};
template <class Archive, class Standing>
void describe(Archive& archive, const StatsForm<Standing>& form) {
  Duration contact = form.log.last_contact.value_or(Duration());
  archive.duration("LastContact", contact);
  archive.field("LastIndex", form.log.index);
  archive.field("LastTerm", form.log.term);
  if constexpr (!std::is_const_v<Standing>) form.log.last_contact = contact;
}

void ping(ServerCalls& /*server*/, Received /*arguments*/, Replied done) { done(kNoMembers); }

/// Here the time is a text, and a number wherever else servers are shown.
void raft_stats(ServerCalls& server, Received /*arguments*/, Replied done) {
  const model::LogStanding log = server.standing();
  std::string reply;
  MsgpackWriter writer = writer_of(reply);
  writer.map(3 + (log.feature_level > 0 ? 1U : 0U) + (log.state_rebuilt ? 1U : 0U) +
             (log.defaults ? 3U : 0U));
  if (log.defaults) {  // ours
    writer.field("ACLsEnabled", log.defaults->acls_enabled);
    writer.field("ACLDefaultAllow", log.defaults->acl_allow);
    writer.field("IntentionDefaultAllow", log.defaults->intention_allow);
  }
  if (log.feature_level > 0) writer.field("FeatureLevel", log.feature_level);  // ours
  writer.field("LastContact", log.last_contact ? base::format_go_duration(*log.last_contact) : "never");
  writer.field("LastIndex", log.index);
  writer.field("LastTerm", log.term);
  if (log.state_rebuilt) writer.field("StateRebuilt", true);  // ours
  done(std::move(reply));
}

// The servers.

bool is_alive(const model::ClusterServer& server) { return server.status == 1; }
std::string stable_since(const model::ClusterServer& server) {
  return base::format_timestamp(server.stable_since.time_since_epoch());
}

struct RaftServer {
  const model::ClusterServer& facts;
};
template <class Archive>
void describe(Archive& archive, const RaftServer& server) {
  archive.field("Address", server.facts.address);
  archive.field("ID", server.facts.id);
  archive.field("LastIndex", server.facts.log.index);
  archive.field("Leader", server.facts.leads);
  archive.field("Node", server.facts.name);
  archive.field("ProtocolVersion", std::string_view("3"));
  archive.field("Voter", server.facts.votes);
}

struct ServerHealth {
  const model::ClusterServer& facts;
};
template <class Archive>
void describe(Archive& archive, const ServerHealth& server) {
  const model::ClusterServer& facts = server.facts;
  archive.field("Address", facts.address);
  archive.field("Healthy", facts.healthy);
  archive.field("ID", facts.id);
  describe(archive, StatsForm<const model::LogStanding>{facts.log});
  archive.field("Leader", facts.leads);
  archive.field("Name", facts.name);
  archive.field("SerfStatus", static_cast<std::uint64_t>(facts.status));
  archive.time("StableSince", stable_since(facts));
  archive.field("Version", facts.version);
  archive.field("Voter", facts.votes);
}

template <class Server>
struct AutopilotHealth {
  Server& facts;
};
template <class Archive, class Server>
void describe(Archive& archive, const AutopilotHealth<Server>& health) {
  std::string since = stable_since(health.facts);
  archive.field("Healthy", health.facts.healthy);
  archive.time("StableSince", since);
  if constexpr (!std::is_const_v<Server>)
    health.facts.stable_since += std::chrono::floor<std::chrono::system_clock::duration>(
        base::parse_timestamp(since).value_or(Duration()));
}
template <class Server>
struct AutopilotMember {
  Server& facts;
};
template <class Archive, class Server>
void describe(Archive& archive, const AutopilotMember<Server>& member) {
  Server& facts = member.facts;
  std::string status = is_alive(facts) ? "alive" : "failed";
  std::string type = facts.read_replica ? "read-replica" : "voter";
  unsigned raft_version = 3;
  archive.field("Address", facts.address);
  archive.field("ID", facts.id);
  archive.field("IsLeader", facts.leads);
  archive.field("Meta", facts.meta);
  archive.field("Name", facts.name);
  archive.field("NodeStatus", status);
  archive.field("NodeType", type);
  archive.field("RaftVersion", raft_version);
  archive.field("Version", facts.version);
  if constexpr (!std::is_const_v<Server>) {
    facts.status = status == "alive" ? 1 : status == "left" ? 3 : status == "failed" ? 4 : 0;
    facts.read_replica = type == "read-replica";
    facts.raft_version = std::to_string(raft_version);
  }
}
/// {Health, Server, State, Stats}
struct AutopilotServer {
  model::ClusterServer facts;
};
template <class Archive, codec::Described<AutopilotServer> R>
void describe(Archive& archive, R& server) {
  auto& facts = server.facts;
  using Server = std::remove_reference_t<decltype(facts)>;
  AutopilotHealth<Server> health{facts};
  AutopilotMember<Server> member{facts};
  StatsForm<std::remove_reference_t<decltype((facts.log))>> stats{facts.log};
  std::string state = facts.leads ? "leader" : facts.votes ? "voter" : "non-voter";
  archive.field("Health", health);
  archive.field("Server", member);
  archive.field("State", state);
  archive.field("Stats", stats);
  if constexpr (!std::is_const_v<R>) {
    facts.leads = state == "leader";
    facts.votes = facts.leads || state == "voter";
  }
}

template <class Row>
void write_servers(MsgpackWriter& writer, const model::ClusterState& cluster) {
  writer.raw("Servers");
  writer.array(cluster.servers.size());
  for (const model::ClusterServer& facts : cluster.servers) writer.value(Row{facts});
}

void write_judgement(MsgpackWriter& writer, const model::ClusterState& cluster) {
  writer.field("Healthy", cluster.healthy());
  writer.field("FailureTolerance", std::uint64_t{cluster.failure_tolerance()});
}

template <class Write>
void show_servers(ServerCalls& server, Received arguments, Replied done, Write write) {
  with_arguments<ReadOptions>(arguments, std::move(done), [&](const ReadOptions& options, Replied then) {
    const Consistency consistency = options.consistent ? Consistency::kConsistent : Consistency::kStale;
    reply_with(server.cluster(call_of(options), consistency), std::move(then), write);
  });
}

void raft_configuration(ServerCalls& server, Received arguments, Replied done) {
  show_servers(server, arguments, std::move(done),
               [](MsgpackWriter& writer, const model::ClusterState& cluster) {
                 writer.map(2);
                 writer.field("Index", 0U);
                 write_servers<RaftServer>(writer, cluster);
               });
}

void server_health(ServerCalls& server, Received arguments, Replied done) {
  show_servers(server, arguments, std::move(done),
               [](MsgpackWriter& writer, const model::ClusterState& cluster) {
                 writer.map(3);
                 write_judgement(writer, cluster);
                 write_servers<ServerHealth>(writer, cluster);
               });
}

void autopilot_state(ServerCalls& server, Received arguments, Replied done) {
  show_servers(server, arguments, std::move(done),
               [](MsgpackWriter& writer, const model::ClusterState& cluster) {
                 writer.map(5);
                 write_judgement(writer, cluster);
                 writer.field("Leader", cluster.leader() == nullptr ? std::string() : cluster.leader()->id);
                 writer.raw("Servers");
                 writer.map(cluster.servers.size());
                 for (const model::ClusterServer& facts : cluster.servers)
                   writer.field(facts.id, AutopilotServer{facts});
                 writer.field("Voters", cluster.voters);
               });
}

/// Which server is meant.
struct ServerArguments {
  ReadOptions options;
  std::string id;
  std::string address;
};
template <class Archive, codec::Described<ServerArguments> R>
void describe(Archive& archive, R& arguments) {
  archive.field("Address", arguments.address);
  archive.field("ID", arguments.id);
  describe(archive, arguments.options);
}
void remove_server(ServerCalls& server, Received arguments, Replied done) {
  with_arguments<ServerArguments>(arguments, std::move(done), [&](ServerArguments wanted, Replied then) {
    reply_with(server.remove_server(std::move(wanted.id), std::move(wanted.address), call_of(wanted.options)),
               std::move(then), [](MsgpackWriter& writer, const Unit&) { writer.map(0); });
  });
}

// The pools.

struct EventArguments {
  ReadOptions options;
  std::string name;
  std::string message;
};
template <class Archive, codec::Described<EventArguments> R>
void describe(Archive& archive, R& arguments) {
  describe(archive, arguments.options);
  archive.field("Name", arguments.name);
  archive.bytes("Payload", arguments.message);
}
void fire_event(ServerCalls& server, Received arguments, Replied done) {
  with_arguments<EventArguments>(arguments, std::move(done), [&](EventArguments event, Replied then) {
    reply_with(server.fire_event(std::move(event.name), std::move(event.message), call_of(event.options)),
               std::move(then), [](MsgpackWriter& writer, const Unit&) {
                 writer.map(kMetaMembers);
                 write_meta(writer, kBareMeta);
               });
  });
}

struct KeyArguments {
  ReadOptions options;
  std::string operation;
  std::string key;
  std::uint8_t relay_factor = 0;
  bool local_only = false;
  bool forwarded = false;
};
template <class Archive, codec::Described<KeyArguments> R>
void describe(Archive& archive, R& arguments) {
  describe(archive, arguments.options);
  archive.field("Forwarded", arguments.forwarded);
  archive.field("Key", arguments.key);
  archive.field("LocalOnly", arguments.local_only);
  archive.field("Operation", arguments.operation);
  archive.field("RelayFactor", arguments.relay_factor);
}

struct KeyringForm {
  model::KeyringReport report;
};
template <class Archive, codec::Described<KeyringForm> R>
void describe(Archive& archive, R& form) {
  auto& report = form.report;
  archive.field("Datacenter", report.datacenter);
  archive.field("Error", report.error);
  archive.field("Keys", report.keys);
  archive.field("Messages", report.messages);
  archive.field("NumNodes", report.members);
  archive.field("PrimaryKeys", report.primary);
  archive.field("WAN", report.wan);
}

/// In the order of model::KeyOrder::Verb.
constexpr std::string_view kKeyVerbs[] = {"list", "install", "use", "remove"};

void change_keys(ServerCalls& server, Received arguments, Replied done) {
  with_arguments<KeyArguments>(arguments, std::move(done), [&](KeyArguments wanted, Replied then) {
    const auto* verb = std::find(std::begin(kKeyVerbs), std::end(kKeyVerbs), wanted.operation);
    if (verb == std::end(kKeyVerbs)) return then(invalid_argument("Invalid gossip keyring operation"));
    // Who passes it on has asked the pool between datacenters already.
    model::KeyOrder order{static_cast<model::KeyOrder::Verb>(verb - kKeyVerbs), std::move(wanted.key),
                          wanted.relay_factor, wanted.local_only || wanted.forwarded};
    reply_with(server.change_keys(std::move(order), call_of(wanted.options)), std::move(then),
               [](MsgpackWriter& writer, const std::vector<model::KeyringReport>& reports) {
                 writer.map(1 + kMetaMembers);
                 writer.raw("Responses");
                 writer.array(reports.size());
                 for (const model::KeyringReport& report : reports) writer.value(KeyringForm{report});
                 write_meta(writer, kBareMeta);
               });
  });
}

struct PlacesForm {
  model::DatacenterPlaces places;
};
template <class Archive, codec::Described<PlacesForm> R>
void describe(Archive& archive, R& form) {
  std::string area = "wan";
  archive.field("AreaID", area);
  archive.field("Coordinates", form.places.servers);
  archive.field("Datacenter", form.places.datacenter);
}

void datacenters(ServerCalls& server, Received /*arguments*/, Replied done) {
  reply_with(server.datacenters(), std::move(done), [](MsgpackWriter& writer, const auto& places) {
    writer.array(places.size());
    for (const model::DatacenterPlaces& place : places) writer.value(PlacesForm{place});
  });
}

// ACLs.

void acl_replication(ServerCalls& server, Received arguments, Replied done) {
  with_arguments<ReadOptions>(arguments, std::move(done), [&](const ReadOptions& options, Replied then) {
    reply_with(server.replication(call_of(options)), std::move(then),
               [](MsgpackWriter& writer, const auto& status) { writer.value(status); });
  });
}

struct LessonArguments {
  ReadOptions options;
  Duration duration{};
  bool alone = false;
};
template <class Archive, codec::Described<LessonArguments> R>
void describe(Archive& archive, R& arguments) {
  describe(archive, arguments.options);
  archive.duration("Duration", arguments.duration);
  archive.field("Forwarded", arguments.alone);
}

struct UseForm : acl::Use {};
template <class Archive, codec::Described<UseForm> R>
void describe(Archive& archive, R& use) {
  auto resource = static_cast<std::size_t>(use.resource);
  std::string_view access = acl::to_string(use.access);
  archive.field("AccessorID", use.accessor);
  archive.field("Resource", resource);
  archive.field("Name", use.name);
  archive.field("Prefix", use.is_prefix);
  archive.field("Access", access);
  if constexpr (!std::is_const_v<R>) {
    use.resource = static_cast<acl::Resource>(std::min(resource, acl::kResources - 1));
    use.access = resource < acl::kResources ? acl::to_access(access) : acl::Access::kNone;
  }
}

/// Ours.
void acl_learn(ServerCalls& server, Received arguments, Replied done) {
  with_arguments<LessonArguments>(
      arguments, std::move(done), [&](const LessonArguments& wanted, Replied then) {
        reply_with(server.learn(wanted.duration, wanted.alone, call_of(wanted.options)), std::move(then),
                   [](MsgpackWriter& writer, const acl::Uses& uses) {
                     writer.array(uses.size());
                     for (const acl::Use& use : uses) writer.value(UseForm{use});
                   });
      });
}

constexpr ServerMethod kMethods[] = {
    {"ACL.Learn", acl_learn},
    {"ACL.ReplicationStatus", acl_replication},
    {"Coordinate.ListDatacenters", datacenters},
    {"Internal.EventFire", fire_event},
    {"Internal.KeyringOperation", change_keys},
    {"Operator.AutopilotState", autopilot_state},
    {"Operator.RaftGetConfiguration", raft_configuration},
    {"Operator.RaftRemovePeerByAddress", remove_server},
    {"Operator.RaftRemovePeerByID", remove_server},
    {"Operator.ServerHealth", server_health},
    {"Status.Ping", ping},
    {"Status.RaftStats", raft_stats},
};

/// Any server will do: it asks on where it must.
ReadOptions options_of(const Call& call) {
  return {.datacenter = call.datacenter, .token = call.token, .stale = true};
}

Async<Unit> without_reply(Async<std::string> call) {
  return base::and_then<Unit>(std::move(call), [](const std::string&) { return Unit(); });
}

}  // namespace

const ServerMethod* find_server_method(std::string_view name) {
  const auto* at = std::find_if(std::begin(kMethods), std::end(kMethods),
                                [&](const ServerMethod& method) { return method.name == name; });
  return at == std::end(kMethods) ? nullptr : at;
}

// --- the caller's side ------------------------------------------------------------------------------------

Call RemoteCalls::complete(Call call) const {
  if (call.datacenter.empty()) call.datacenter = client_.options().datacenter;
  return call;
}

Async<model::ClusterState> RemoteCalls::cluster(Call call, Consistency consistency) {
  ReadOptions options = options_of(complete(call));
  options.consistent = consistency == Consistency::kConsistent;
  options.stale = !options.consistent;
  return base::and_then<model::ClusterState>(
      client_.call("Operator.AutopilotState", codec::to_msgpack(options), call),
      [](const std::string& reply) -> Result<model::ClusterState> {
        Meta none;
        model::ClusterState cluster;
        std::map<std::string, AutopilotServer> servers;
        if (Status status = read_reply(reply, "Servers", servers, none); !status.ok()) return status;
        if (Status status = read_reply(reply, "Voters", cluster.voters, none); !status.ok()) return status;
        for (auto& [id, server] : servers) cluster.servers.push_back(std::move(server.facts));
        return cluster;
      });
}

Async<Unit> RemoteCalls::remove_server(std::string id, std::string address, Call call) {
  const char* const method = id.empty() ? "Operator.RaftRemovePeerByAddress" : "Operator.RaftRemovePeerByID";
  const ServerArguments arguments{options_of(complete(call)), std::move(id), std::move(address)};
  return without_reply(client_.call(method, codec::to_msgpack(arguments), call));
}

Async<Unit> RemoteCalls::transfer_leadership(std::string id, Call call) {
  // The request has no field for a datacenter, so it would move the local leader.
  if (complete(call).datacenter != client_.options().datacenter) {
    return invalid_argument("a client agent cannot transfer leadership in datacenter " +
                            base::go_quote(call.datacenter) + ": send the request to a server");
  }
  return base::and_then<Unit>(
      client_.find_server(Consistency::kDefault, call),
      [&env = env_, dial = client_.options().dial, id = std::move(id), call](std::string server) {
        return ask_to_transfer(env, dial, std::move(server), id, call);
      });
}

Async<Unit> RemoteCalls::fire_event(std::string name, std::string message, Call call) {
  const EventArguments arguments{options_of(complete(call)), std::move(name), std::move(message)};
  return without_reply(client_.call("Internal.EventFire", codec::to_msgpack(arguments), call));
}

Async<std::vector<model::KeyringReport>> RemoteCalls::change_keys(model::KeyOrder order, Call call) {
  using Reports = std::vector<model::KeyringReport>;
  // What is forwarded stays in the datacenter that it comes to.
  const KeyArguments arguments{options_of(complete(call)),
                               std::string(kKeyVerbs[static_cast<std::size_t>(order.verb)]),
                               std::move(order.key),
                               order.relay_factor,
                               false,
                               order.local_only};
  return base::and_then<Reports>(
      client_.call("Internal.KeyringOperation", codec::to_msgpack(arguments), call),
      [](const std::string& reply) -> Result<Reports> {
        Meta none;
        std::vector<KeyringForm> forms;
        if (Status status = read_reply(reply, "Responses", forms, none); !status.ok()) return status;
        Reports reports;
        for (KeyringForm& form : forms) reports.push_back(std::move(form.report));
        return reports;
      });
}

Async<std::vector<model::DatacenterPlaces>> RemoteCalls::datacenters() {
  using Places = std::vector<model::DatacenterPlaces>;
  return base::and_then<Places>(client_.call("Coordinate.ListDatacenters", kNoMembers, {}),
                                [](const std::string& reply) -> Result<Places> {
                                  std::vector<PlacesForm> forms;
                                  if (Status status = codec::from_msgpack(reply, forms); !status.ok())
                                    return makes_no_sense(status.message());
                                  Places places;
                                  for (PlacesForm& form : forms) places.push_back(std::move(form.places));
                                  return places;
                                });
}

Async<model::ReplicationStatus> RemoteCalls::replication(Call call) {
  return base::and_then<model::ReplicationStatus>(
      client_.call("ACL.ReplicationStatus", codec::to_msgpack(options_of(complete(call))), call),
      [](const std::string& reply) -> Result<model::ReplicationStatus> {
        model::ReplicationStatus said;
        if (Status status = codec::from_msgpack(reply, said); !status.ok())
          return makes_no_sense(status.message());
        return said;
      });
}

Async<acl::Uses> RemoteCalls::learn(Duration duration, bool alone, Call call) {
  const LessonArguments arguments{options_of(complete(call)), duration, alone};
  call.timeout = std::min(duration, Duration::max() / 4) + client_.options().timeout;
  return base::and_then<acl::Uses>(client_.call("ACL.Learn", codec::to_msgpack(arguments), call),
                                   [](const std::string& reply) -> Result<acl::Uses> {
                                     std::vector<UseForm> forms;
                                     if (Status status = codec::from_msgpack(reply, forms); !status.ok())
                                       return makes_no_sense(status.message());
                                     return acl::Uses(forms.begin(), forms.end());
                                   });
}

Async<model::SavedState> RemoteCalls::save_state(Call call, bool stale) {
  return base::and_then<model::SavedState>(
      client_.find_server(stale ? Consistency::kStale : Consistency::kDefault, call),
      [&env = env_, dial = client_.options().dial, call = complete(call), stale,
       verifiers = client_.snapshot_verifiers()](std::string server) {
        return fetch_snapshot(env, dial, std::move(server), call, stale, verifiers);
      });
}

Async<Unit> RemoteCalls::restore_state(model::IncomingArchive archive, Call call) {
  return base::and_then<Unit>(client_.find_server(Consistency::kDefault, call),
                              [&env = env_, dial = client_.options().dial, archive = std::move(archive),
                               call = complete(call)](std::string server) mutable {
                                return send_snapshot(env, dial, std::move(server), std::move(archive), call);
                              });
}

}  // namespace discovery::rpc
