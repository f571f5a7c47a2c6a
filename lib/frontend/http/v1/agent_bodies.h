#pragma once

/// \file
/// What the agent's endpoints take and show (https://developer.hashicorp.com/consul/api-docs/agent/service).

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/async.h>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/describe.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/frontend/http/write.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/describe_records.h"

namespace discovery::http::v1 {

struct ServiceBody;

/// How a service takes part in the mesh.
struct ConnectBody {
  bool native = false;
  std::shared_ptr<const ServiceBody> sidecar_service;  ///< null: none
};

template <class Archive, codec::Described<ConnectBody> R>
void describe(Archive& archive, R& connect) {
  archive.field("Native", connect.native);
  archive.field("SidecarService", connect.sidecar_service, {.alias = "sidecar_service"});
  codec::pass_over_rest(archive);
}

/// What PUT /v1/agent/service/register takes.
struct ServiceBody {
  std::string id;
  std::string name;
  std::string kind;
  model::Tags tags;
  std::string address;
  std::map<std::string, model::ServiceAddress> tagged_addresses;
  model::Labels meta;
  std::int64_t port = 0;
  std::vector<model::ServicePort> ports;
  std::string socket_path;
  ServiceCheckBody check;
  std::vector<ServiceCheckBody> checks;
  std::optional<model::Weights> weights;
  std::string token;
  bool enable_tag_override = false;
  model::LocalityPtr locality;
  std::optional<model::ConnectProxy> proxy;
  ConnectBody connect;
};

template <class Archive, codec::Described<ServiceBody> R>
void describe(Archive& archive, R& service) {
  archive.field("ID", service.id);
  archive.field("Name", service.name);
  archive.field("Kind", service.kind);
  archive.field("Tags", service.tags);
  archive.field("Address", service.address);
  archive.field("TaggedAddresses", service.tagged_addresses, {.alias = "tagged_addresses"});
  archive.field("Meta", service.meta);
  archive.field("Port", service.port);
  archive.field("Ports", service.ports);
  archive.field("SocketPath", service.socket_path);
  archive.field("Check", service.check);
  archive.field("Checks", service.checks);
  archive.field("Weights", service.weights);
  archive.field("Token", service.token);
  archive.field("EnableTagOverride", service.enable_tag_override, {.alias = "enable_tag_override"});
  archive.field("Locality", service.locality);
  archive.field("Proxy", service.proxy);
  archive.field("Connect", service.connect);
}

/// Refuses what named ports cannot be combined with. kInvalidArgument.
Status check_ports(const ServiceBody& body);
/// The service that the agent is to have, without its checks.
model::ServiceInstance to_instance(ServiceBody&& body);
/// The checks of a definition, the single one first if it is there.
std::vector<ServiceCheckBody> take_checks(ServiceBody& body);
/// The sidecar that is defined inside of a service; nothing if none is.
std::optional<model::SidecarSpec> to_sidecar(const ConnectBody& connect);

/// Appends what the agent says of itself, as GET /v1/agent/self shows it; without `coordinates` it has none.
void append_self(std::string& out, const model::AgentSelf& self, bool coordinates, codec::JsonStyle style);

// --- agent health bodies -----------------------------------------------------------------------------------
// How the agent shows the health of its services and the history of its checks.

/// A check as the health of a service shows it: with an empty definition written out. Only written.
struct HealthCheckView {
  const model::HealthCheck& check;
};

/// The definition in it, which agents leave empty.
struct EmptyDefinitionView {};

template <class Archive>
void describe(Archive& archive, const EmptyDefinitionView&) {
  constexpr std::string_view kZero = "0s";
  constexpr std::string_view kNothing;
  archive.field("Interval", kZero);
  archive.field("Timeout", kZero);
  archive.field("DeregisterCriticalServiceAfter", kZero);
  archive.field("HTTP", kNothing);
  archive.field("Header", std::optional<std::string>());
  archive.field("Method", kNothing);
  archive.field("Body", kNothing);
  archive.field("TLSServerName", kNothing);
  archive.field("TLSSkipVerify", false);
  archive.field("TCP", kNothing);
  archive.field("TCPUseTLS", false);
  archive.field("UDP", kNothing);
  archive.field("OSService", kNothing);
  archive.field("GRPC", kNothing);
  archive.field("GRPCUseTLS", false);
}

template <class Archive>
void describe(Archive& archive, const HealthCheckView& view) {
  const model::HealthCheck& check = view.check;
  archive.field("Node", check.node);
  archive.field("CheckID", check.check_id);
  archive.field("Name", check.name);
  archive.field("Status", check.status);
  archive.field("Notes", check.notes);
  archive.field("Output", check.output);
  archive.field("ServiceID", check.service_id);
  archive.field("ServiceName", check.service_name);
  archive.field("ServiceTags", check.service_tags, {.null_if_empty = true});
  archive.field("Type", std::string_view());
  archive.field("ExposedPort", check.exposed_port);
  archive.field("Definition", EmptyDefinitionView{});
  archive.field("CreateIndex", std::uint64_t{0});
  archive.field("ModifyIndex", std::uint64_t{0});
}

/// A moment as RFC 3339 has it, in UTC with milliseconds. Pure.
std::string format_moment(std::chrono::system_clock::time_point time);

struct EvidenceView {
  const model::Evidence& evidence;
};

template <class Archive>
void describe(Archive& archive, const EvidenceView& view) {
  archive.field("Code", view.evidence.code);
  archive.field("Latency", base::format_go_duration(view.evidence.latency));
  archive.field("Consecutive", view.evidence.consecutive);
  archive.field("Output", view.evidence.output);
}

struct TransitionView {
  const model::CheckTransition& transition;
};

template <class Archive>
void describe(Archive& archive, const TransitionView& view) {
  archive.field("Time", format_moment(view.transition.time));
  archive.field("From", view.transition.from);
  archive.field("To", view.transition.to);
  archive.field("Evidence", EvidenceView{view.transition.evidence});
  archive.field("Next", view.transition.next);
}

/// Appends a check's history as JSON.
void append_history(std::string& out, const model::CheckHistory& history, codec::JsonStyle style);

// --- agent calls -------------------------------------------------------------------------------------------
// What the agent's endpoints have in common.

/// The agent finds wrong what the request says.
inline constexpr FailureStatus kBadRequest{.invalid_argument = 400};

/// Answers without a body once the agent has done it.
inline void finish(Reply reply, Async<Unit> done, const FailureStatus& statuses = {}) {
  std::move(done).then([reply = std::move(reply), statuses](const Result<Unit>& result) mutable {
    if (!result.ok()) return std::move(reply).fail(result.status(), statuses);
    std::move(reply).empty();
  });
}

/// Who asks; the agent is this one whatever `?dc` says.
inline Call caller(const Request& request) { return {.token = request.token()}; }

/// Refuses namespaces with 400; returns whether there was one.
inline bool refuse_namespace(const Request& request, Reply& reply) {
  const Status status = check_namespace(request);
  if (!status.ok()) std::move(reply).refuse(status);
  return !status.ok();
}

/// Decodes the body, or answers what is wrong with it; returns whether it could.
template <class T>
bool read_body(const Request& request, Reply& reply, T& body) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return false;
  if (refuse_namespace(request, reply)) return false;
  const Status status = decode_body(request, body);
  if (!status.ok()) std::move(reply).refuse(status);
  return status.ok();
}

}  // namespace discovery::http::v1
