#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/agent/agent_control.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

// --- local agent -------------------------------------------------------------------------------------------

/// A proxy that is defined inside of the service that it stands beside. What is left open follows from the
/// service (https://developer.hashicorp.com/consul/docs/connect/registration/sidecar-service).
struct SidecarSpec {
  ServiceInstance service{};  ///< may not have an id
  std::optional<Weights> weights{};
  std::vector<CheckSpec> checks{};
  std::string token{};
  bool has_sidecar = false;  ///< it defines one in turn, which it must not
};

/// A service as a caller defines it on its agent
/// (https://developer.hashicorp.com/consul/api-docs/agent/service#register-service).
struct ServiceSpec {
  ServiceInstance service;
  std::vector<CheckSpec> checks;
  std::string token;
  bool replace_existing_checks = false;
  Origin origin = Origin::kApi;  ///< of the service and its checks
  std::optional<SidecarSpec> sidecar{};
  bool is_sidecar = false;  ///< it was defined inside of its parent, and goes with it
};

/// One of the agent's own services with the hash of its definition.
struct AgentService {
  ServicePtr service;
  std::string content_hash;
  Origin origin = Origin::kApi;
};

/// One of the agent's own services with all that counts for its health.
struct ServiceHealth {
  ServicePtr service;
  std::vector<CheckPtr> checks;  ///< the node's and its own
  std::string status;            ///< the worst: "maintenance", "critical", "warning" or "passing"
  bool agentless = false;        ///< the cluster owns it
};

/// A member of the gossip pool.
struct Member {
  std::string name;
  std::string address;
  std::uint16_t port = 0;
  Labels tags;
  int status = 1;  ///< 1 alive, 2 leaving, 3 left, 4 failed
  int protocol_min = 1, protocol_max = 5, protocol_current = 2;
  int delegate_min = 2, delegate_max = 5, delegate_current = 4;
};

/// Where the mesh's proxies ask an agent; 0 or less: nowhere.
struct GrpcPorts {
  std::int64_t plaintext = -1;
  std::int64_t tls = -1;
};

/// What an agent says of itself.
struct AgentSelf {
  std::string datacenter;
  std::string primary_datacenter;
  std::string node_name;
  std::string node_id;
  std::string version;
  bool server = true;
  Labels node_meta;
  Member member;
  Coordinate coordinate;
  GrpcPorts grpc{};
  std::map<std::string, std::map<std::string, std::string>> stats;
  std::string runtime_config;  ///< a JSON object; empty: what follows from the rest
  bool agentless = false;      ///< services that register here belong to the cluster
};

/// The options of a write whose caller may leave without the agent noticing at once.
struct WaitingCall : Call {
  using Confirmed = UniqueFunction<void(bool is_waiting)>;

  WaitingCall() = default;
  WaitingCall(Call call) : Call(std::move(call)) {}

  /// Finds out whether the caller still waits, possibly at once. Null if `stop` is enough. One call at a
  /// time. Threads: the loop's.
  std::function<void(Confirmed)> confirm_caller;
};

/// What belongs to this agent and is not replicated state: its own services and checks, who it is. The
/// catalog follows it: changes are pushed through Backend at once.
///
/// Threads: safe. Results come on the agent's executor, or at once where the caller is on it already.
/// Blocking: never.
class LocalAgent {
 public:
  virtual ~LocalAgent() = default;

  /// Registers a service, or replaces the one with its id. kInvalidArgument with Consul's text.
  virtual Async<Unit> register_service(ServiceSpec spec, WaitingCall call) = 0;
  /// Registers several: all become visible together, or none is registered. Here, for agents that know no
  /// better: one after another, and the first that fails takes those before it back. Errors as
  /// register_service().
  virtual Async<Unit> register_services(std::vector<ServiceSpec> specs, Call call);
  /// Removes a service with its checks. kNotFound with Consul's text; a remote agent takes it for done, since
  /// its request may have come before.
  virtual Async<Unit> deregister_service(std::string id, WaitingCall call) = 0;
  /// Adds a check to the node (service_id empty) or to one of its services.
  /// kInvalidArgument; kNotFound with Consul's text if the service is not known.
  virtual Async<Unit> register_check(CheckSpec spec, WaitingCall call) = 0;
  /// Removes a check. Errors as deregister_service().
  virtual Async<Unit> deregister_check(std::string id, WaitingCall call) = 0;
  /// Reports on a TTL check. `status` is "passing", "warning" or "critical". kNotFound, and
  /// kFailedPrecondition for a check of another kind, with Consul's text.
  virtual Async<Unit> update_check(std::string id, std::string status, std::string output,
                                   WaitingCall call) = 0;

  /// All own services, by id. kInvalidArgument for a bad filter.
  virtual Async<std::vector<AgentService>> services(std::string filter, Call call) = 0;
  /// One own service; with a hash, waits until its hash is another or `wait` is over. kNotFound with Consul's
  /// text.
  virtual Async<AgentService> service(std::string id, std::string hash, Duration wait, Call call) = 0;
  /// All own checks, by id.
  virtual Async<std::vector<CheckPtr>> checks(std::string filter, Call call) = 0;

  /// Takes a service out of service, or lets it back. kNotFound with Consul's text.
  virtual Async<Unit> set_service_maintenance(std::string id, bool enable, std::string reason,
                                              WaitingCall call) = 0;
  /// The same for the node with all that is on it.
  virtual Async<Unit> set_node_maintenance(bool enable, std::string reason, Call call) = 0;
  /// What has become of a check, and what happens next. kNotFound.
  virtual Async<CheckHistory> check_history(std::string id, Call call) = 0;
  /// The own service of this id with all that counts for its health; empty if there is none.
  virtual Async<std::vector<ServiceHealth>> service_health_by_id(std::string id, Call call) = 0;
  /// The own services of this name, by id.
  virtual Async<std::vector<ServiceHealth>> service_health_by_name(std::string name, Call call) = 0;

  /// Who this agent is. Threads: safe.
  virtual AgentSelf self() const = 0;
  /// The members of the pool of its datacenter, or with `wan` of the one of all servers, by name.
  /// kInvalidArgument for a bad filter.
  virtual Async<std::vector<Member>> members(bool wan, std::string filter, Call call) = 0;

  enum class Listing : std::uint8_t { kServices, kChecks, kMembers, kWanMembers };
  /// Whether one of the lists above leaves out rows that the caller may not read, whatever its filter.
  virtual Async<bool> hides_some(Listing, const Call&) { return Result<bool>(false); }
  /// The server that runs a check of an agentless instance or an external node. Empty if this agent knows of
  /// none, or the caller may not read the check.
  virtual Async<std::string> checking_server(const std::string& /*node*/, const std::string& /*check_id*/,
                                             const Call&) {
    return Result<std::string>(std::string());
  }
};

// --- describe agent ----------------------------------------------------------------------------------------
// What an agent shows of itself, of its own services and of the definitions of checks, in the names of the
// API (https://developer.hashicorp.com/consul/api-docs/agent).

/// What definitions everywhere have in common; ids, tokens and the service differ by where they stand.
/// `scripts` takes what is written under the older name of the arguments.
template <class Archive>
void describe_check(Archive& archive, auto& check, auto& scripts) {
  archive.field("Name", check.name);
  archive.field("Notes", check.notes);
  archive.field("Status", check.status);
  archive.field("Args", check.args);
  archive.field("ScriptArgs", scripts, {.alias = "script_args"});
  archive.field("HTTP", check.http);
  archive.field("H2PING", check.h2ping);
  archive.field("H2PingUseTLS", check.h2ping_use_tls, {.alias = "h2ping_use_tls"});
  archive.field("Header", check.header);
  archive.field("Method", check.method);
  archive.field("Body", check.body);
  archive.field("DisableRedirects", check.disable_redirects, {.alias = "disable_redirects"});
  archive.field("TCP", check.tcp);
  archive.field("TCPUseTLS", check.tcp_use_tls, {.alias = "tcp_use_tls"});
  archive.field("UDP", check.udp);
  archive.field("OSService", check.os_service);
  archive.duration("Interval", check.interval);
  archive.field("AliasNode", check.alias_node);
  archive.field("AliasService", check.alias_service);
  archive.field("DockerContainerID", check.docker_container_id, {.alias = "docker_container_id"});
  archive.field("Shell", check.shell);
  archive.field("GRPC", check.grpc);
  archive.field("GRPCUseTLS", check.grpc_use_tls, {.alias = "grpc_use_tls"});
  archive.field("TLSServerName", check.tls_server_name, {.alias = "tls_server_name"});
  archive.field("TLSSkipVerify", check.tls_skip_verify, {.alias = "tls_skip_verify"});
  archive.duration("Timeout", check.timeout);
  archive.duration("TTL", check.ttl);
  archive.field("SuccessBeforePassing", check.success_before_passing);
  archive.field("FailuresBeforeWarning", check.failures_before_warning);
  archive.field("FailuresBeforeCritical", check.failures_before_critical);
  archive.duration("DeregisterCriticalServiceAfter", check.deregister_critical_service_after,
                   {.alias = "deregister_critical_service_after"});
  archive.field("OutputMaxSize", check.output_max_size);
  archive.field("ExpectedStatus", check.expected_status, {.omit_empty = true, .alias = "expected_status"});
  archive.field("ExpectedBody", check.expected_body, {.omit_empty = true, .alias = "expected_body"});
}

/// A member of the gossip pool, as agents show it
/// (https://developer.hashicorp.com/consul/api-docs/agent#list-members).
template <class Archive, codec::Described<Member> R>
void describe(Archive& archive, R& member) {
  archive.field("Name", member.name);
  archive.field("Addr", member.address);
  archive.field("Port", member.port);
  archive.field("Tags", member.tags);
  archive.field("Status", member.status);
  archive.field("ProtocolMin", member.protocol_min);
  archive.field("ProtocolMax", member.protocol_max);
  archive.field("ProtocolCur", member.protocol_current);
  archive.field("DelegateMin", member.delegate_min);
  archive.field("DelegateMax", member.delegate_max);
  archive.field("DelegateCur", member.delegate_current);
}

/// Only written.
template <class Archive>
void describe(Archive& archive, const KeyringReport& report) {
  archive.field("WAN", report.wan);
  archive.field("Datacenter", report.datacenter);
  archive.field("Segment", std::string_view());
  archive.field("Messages", report.messages, {.omit_empty = true});
  archive.field("Keys", report.keys);
  archive.field("PrimaryKeys", report.primary);
  archive.field("NumNodes", report.members);
  archive.field("Error", report.error, {.omit_empty = true});
}

template <class Archive, codec::Described<GrpcPorts> R>
void describe(Archive& archive, R& ports) {
  archive.field("Plaintext", ports.plaintext);
  archive.field("TLS", ports.tls);
}

/// A proxy as the agent shows it. Only written.
struct AgentProxyView {
  const ConnectProxy& proxy;
};

template <class Archive>
void describe(Archive& archive, const AgentProxyView& view) {
  const ConnectProxy& proxy = view.proxy;
  archive.field("DestinationServiceName", proxy.destination_service_name, {.omit_empty = true});
  archive.field("DestinationServiceID", proxy.destination_service_id, {.omit_empty = true});
  archive.field("LocalServiceAddress", proxy.local_service_address, {.omit_empty = true});
  archive.field("LocalServicePort", proxy.local_service_port, {.omit_empty = true});
  archive.field("LocalServiceSocketPath", proxy.local_service_socket_path, {.omit_empty = true});
  archive.field("Mode", proxy.mode, {.omit_empty = true});
  archive.field("TransparentProxy", proxy.transparent_proxy, {.omit_empty = true});
  archive.field("Config", proxy.config, {.omit_empty = true});
  archive.field("Upstreams", proxy.upstreams, {.omit_empty = true});
  archive.field("MeshGateway", proxy.mesh_gateway);
  archive.field("Expose", proxy.expose);
  archive.field("AccessLogs", proxy.access_logs, {.omit_empty = true});
  archive.field("EnvoyExtensions", proxy.envoy_extensions, {.omit_empty = true});
}

/// The name of the type in Consul's Go client, which is part of the content hash.
constexpr std::string_view go_name(const ServicePort&) { return "ServicePort"; }

/// What the content hash of an agent's service covers.
template <class Archive>
void describe_content(Archive& archive, const ServiceInstance& service, std::string_view content_hash) {
  // A plain service may have been given a proxy's fields; they mean nothing, and are not shown.
  const ConnectProxy none;
  std::optional<AgentProxyView> proxy;
  if (service.kind == kConnectProxy || service.kind.view().ends_with("-gateway"))
    proxy.emplace(AgentProxyView{service.proxy ? *service.proxy : none});
  std::optional<ServiceConnect> connect;
  if (service.connect.native) connect = service.connect;
  archive.field("Kind", service.kind, {.omit_empty = true});
  archive.field("ID", service.id);
  archive.field("Service", service.name);
  archive.field("Tags", service.tags);
  archive.field("Meta", service.meta);
  archive.field("Port", service.port);
  // The content hash also covers empty fields, and must not change for a service with one port.
  if (!service.ports.empty()) describe_ports(archive, "Ports", service);
  archive.field("Address", service.address);
  archive.field("SocketPath", service.socket_path, {.omit_empty = true});
  archive.field("TaggedAddresses", service.tagged_addresses, {.omit_empty = true});
  archive.field("Weights", service.weights);
  archive.field("EnableTagOverride", service.enable_tag_override);
  archive.field("ContentHash", content_hash, {.omit_empty = true});
  archive.field("Proxy", proxy, {.omit_empty = true});
  archive.field("Connect", connect, {.omit_empty = true});
}

/// One of the agent's services as it shows it. Only written.
struct AgentServiceView {
  const ServiceInstance& service;
  std::string_view datacenter;
  std::string_view content_hash{};  ///< left out where it is empty
};

template <class Archive>
void describe(Archive& archive, const AgentServiceView& view) {
  describe_content(archive, view.service, view.content_hash);
  archive.field("Datacenter", view.datacenter);
  archive.field("Locality", view.service.locality, {.omit_empty = true});
}

}  // namespace discovery::model
