#include "lib/frontend/dataplane/methods.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/frontend/envoy/access_logs.h"
#include "lib/model/acl/acl.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/peering.h"
#include "lib/model/mesh/public_grpc.h"

namespace discovery::dataplane {
namespace {

using codec::ProtobufReader;
using codec::ProtobufWriter;
namespace public_grpc = model::public_grpc;

Async<std::string> supported_features(const Context& /*context*/, const Request& /*request*/) {
  enum Feature : std::uint8_t { kWatchServers = 1, kEdgeCertificates, kEnvoyBootstrap, kFips };
  std::string out;
  for (const Feature feature : {kWatchServers, kEdgeCertificates, kEnvoyBootstrap, kFips}) {
    std::string entry;
    ProtobufWriter(entry).field(1, feature);
    ProtobufWriter(entry).field(2, feature != kFips);
    ProtobufWriter(out).bytes(1, entry);
  }
  return out;
}

Result<std::string> encode_bootstrap(const model::Node& node, const model::ServiceInstance& service,
                                     const std::string& datacenter) {
  // From 1, by their numbers.
  static constexpr std::array<std::string_view, 6> kKinds{
      "", "connect-proxy", "mesh-gateway", "terminating-gateway", "ingress-gateway", "api-gateway"};
  const model::ConnectProxy proxy = service.proxy ? *service.proxy : model::ConnectProxy();
  std::string out;
  ProtobufWriter writer(out);
  if (const auto* kind = std::find(kKinds.begin(), kKinds.end(), service.kind.view()); kind != kKinds.end())
    writer.number(1, static_cast<std::uint64_t>(kind - kKinds.begin()) + 1);
  writer.bytes(2,
               service.kind == model::kConnectProxy ? proxy.destination_service_name : service.name.view());
  writer.bytes(3, "default");
  writer.bytes(4, "default");
  writer.field(5, datacenter);
  writer.bytes(6, codec::to_protobuf_struct(proxy.config.json));
  writer.field(7, node.id);
  writer.field(8, node.name);
  envoy::Diagnostics diagnostics;
  writer.field(9, envoy::admin_logger(proxy.access_logs, diagnostics).text());
  if (!diagnostics.failure.ok()) return diagnostics.failure;
  return out;
}

Async<std::string> bootstrap_parameters(const Context& context, const Request& request) {
  ProtobufReader reader(request.message, public_grpc::kMaxFields);
  std::string node, id;
  reader.field(1, node);  // its ID
  reader.field(2, node);  // or its name
  reader.field(3, id);
  if (Status status = public_grpc::check_tenancy(reader); !status.ok()) return status;
  if (node.empty()) return invalid_argument("a node ID or name is required");
  return base::and_then<std::string>(
      context.server.read(model::GetNodeServices{node, true}, {}),
      [id, caller = request.caller,
       datacenter = context.datacenter](const model::Answer& answer) -> Result<std::string> {
        const auto& found = std::get<model::NodeServices>(answer.value());
        for (const model::ServicePtr& service : found.services) {
          if (!base::equal_ignoring_case(service->id, id)) continue;
          if (!caller || caller->allows(acl::Resource::kService, acl::Access::kRead, service->name))
            return encode_bootstrap(*found.node, *service, datacenter);
        }
        // The same for a hidden service as for an absent one.
        if (caller && !caller->allows(acl::Resource::kService, acl::Access::kRead, id))
          return caller->denied(acl::Resource::kService, acl::Access::kRead, id);
        return Status(Code::kNotFound, "the node has no service " + base::go_quote(id));
      });
}

std::string encode_server(std::string_view id, std::string_view address, std::string_view version) {
  std::string out;
  ProtobufWriter writer(out);
  writer.bytes(1, id);
  writer.bytes(2, address);
  writer.bytes(3, version);
  return out;
}

/// A server without Raft peers has no autopilot state, but is in the catalog.
std::vector<model::ClusterServer> registered_servers(const model::ServiceNodes& rows) {
  std::vector<model::ClusterServer> servers;
  for (const model::ServiceNode& row : rows) {
    if (const model::Text* version = row.service->meta.find("version"))
      servers.push_back({.id = row.node->id.str(),
                         .address = row.node->address + ":0",
                         .version = version->str(),
                         .healthy = true});
  }
  return servers;
}

/// The healthy servers and the voters that are alive, ordered by ID.
std::string encode_servers(std::vector<model::ClusterServer> servers, const model::ServiceNodes& rows,
                           bool wan) {
  constexpr int kAlive = 1;
  std::sort(servers.begin(), servers.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
  std::string out;
  for (const model::ClusterServer& server : servers) {
    if (!server.healthy && !(server.votes && server.status == kAlive)) continue;
    std::string_view address = base::split_address(server.address).host;
    for (const model::ServiceNode& row : rows) {
      const model::Text* const tagged = row.node->tagged_addresses.find("wan");
      if (wan && tagged != nullptr && row.node->id == server.id) address = tagged->view();
    }
    ProtobufWriter(out).bytes(1, encode_server(server.id, address, server.version));
  }
  return out;
}

Async<std::string> ready_servers(const Context& context, const Request& request) {
  ProtobufReader reader(request.message, public_grpc::kMaxFields);
  bool wan = false;
  reader.field(1, wan);
  if (!reader.ok()) return public_grpc::malformed();
  std::vector<model::ClusterServer> servers;
  if (const model::ClusterState* const cluster = context.server.cluster()) servers = cluster->servers;
  model::ListServiceInstances query;
  query.service = model::kConsulService;
  return base::and_then<std::string>(
      context.server.read(query, {}),
      [wan, servers = std::move(servers)](const model::Answer& answer) mutable {
        const auto& rows = std::get<model::ServiceNodes>(answer.value());
        return encode_servers(servers.empty() ? registered_servers(rows) : std::move(servers), rows, wan);
      });
}

std::string encode_root(const model::CaRoot& root) {
  constexpr std::int64_t kNever = -62'135'596'800;  // Go's zero time
  const model::WireTime rotated = model::to_wire_time(root.rotated_out_at).value_or(model::WireTime{kNever});
  std::string out, time;
  ProtobufWriter(time).field(1, static_cast<std::uint64_t>(rotated.seconds));
  ProtobufWriter(time).field(2, static_cast<std::uint64_t>(rotated.nanoseconds));
  ProtobufWriter writer(out);
  writer.field(1, root.id);
  writer.field(2, root.name);
  writer.field(3, root.serial_number);
  writer.field(4, root.signing_key_id);
  writer.field(5, root.root_cert);
  writer.field(6, root.intermediate_certs);
  writer.field(7, root.active);
  writer.bytes(8, time);
  return out;
}

Result<std::string> encode_roots(const model::Answer& answer) {
  const auto& found = std::get<model::Authorities>(answer.value());
  if (found.empty() || found.front()->active_root() == nullptr)
    return Status(Code::kFailedPrecondition, "the CA has no root yet");
  std::string out;
  ProtobufWriter writer(out);
  writer.field(1, found.front()->active_root()->id);
  writer.field(2, found.front()->trust_domain());
  for (const model::CaRoot& root : found.front()->roots) writer.bytes(3, encode_root(root));
  return out;
}

Async<std::string> roots(const Context& context, const Request& /*request*/) {
  return base::and_then<std::string>(context.server.read(model::GetAuthority{}, {}), encode_roots);
}

Async<std::string> apply_write(const Context& context, const Request& request) {
  return public_grpc::apply_write(context.backend, request.path, request.message, request.token);
}

using Token = Method::Token;
constexpr std::array<Method, 7> kMethods{{
    {public_grpc::kLogin, Token::kUnchecked, false, apply_write},
    {public_grpc::kLogout, Token::kUnchecked, false, apply_write},
    {public_grpc::kSign, Token::kUnchecked, false, apply_write},
    {"/hashicorp.consul.connectca.ConnectCAService/WatchRoots", Token::kNotAnonymous, true, roots},
    {"/hashicorp.consul.dataplane.DataplaneService/GetEnvoyBootstrapParams", Token::kValid, false,
     bootstrap_parameters},
    {"/hashicorp.consul.dataplane.DataplaneService/GetSupportedDataplaneFeatures", Token::kNotAnonymous,
     false, supported_features},
    {"/hashicorp.consul.serverdiscovery.ServerDiscoveryService/WatchServers", Token::kNotAnonymous, true,
     ready_servers},
}};

}  // namespace

std::span<const Method> server_methods() { return kMethods; }

}  // namespace discovery::dataplane
