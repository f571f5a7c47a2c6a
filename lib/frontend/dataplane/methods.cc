#include "lib/frontend/dataplane/methods.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/frontend/envoy/access_logs.h"
#include "lib/model/acl/acl.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/peering.h"

namespace discovery::dataplane {
namespace {

using codec::ProtobufReader;
using codec::ProtobufWriter;

constexpr std::size_t kMaxFields = 256;

Status malformed() { return invalid_argument("the request is malformed"); }

/// Call it after all other fields were read. Namespace and partition are fields 4 and 5, in either order.
Status check_tenancy(ProtobufReader& reader) {
  for (const unsigned number : {4U, 5U}) {
    std::string name;
    reader.field(number, name);
    if (!name.empty() && !base::equal_ignoring_case(name, "default"))
      return invalid_argument("namespaces and partitions are Consul Enterprise features");
  }
  return reader.ok() ? Status() : malformed();
}

bool mentions(const Status& status, std::string_view text) {
  return status.message().find(text) != std::string::npos;
}

using Respond = Result<std::string> (*)(const Result<model::Outcome>& outcome);

Async<std::string> apply(const Context& context, model::Command command, Call call, Respond respond) {
  auto applied =
      std::make_unique<Async<model::Outcome>>(context.backend.apply(std::move(command), std::move(call)));
  return Async<std::string>::pending([applied = std::move(applied), respond](auto done) {
    applied->then([respond, done = std::move(done)](const Result<model::Outcome>& outcome) mutable {
      done(respond(outcome));
    });
  });
}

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
  ProtobufReader reader(request.message, kMaxFields);
  std::string node, id;
  reader.field(1, node);  // its ID
  reader.field(2, node);  // or its name
  reader.field(3, id);
  if (Status status = check_tenancy(reader); !status.ok()) return status;
  if (node.empty()) return invalid_argument("a node ID or name is required");
  return base::and_then<std::string>(
      context.server.read(model::GetNodeServices{node, true}, {}),
      [id, caller = request.caller,
       datacenter = context.datacenter](const model::Answer& answer) -> Result<std::string> {
        const auto& found = std::get<model::NodeServices>(answer.value());
        for (const model::ServicePtr& service : found.services) {
          if (!base::equal_ignoring_case(service->id, id)) continue;
          if (caller && !caller->allows(acl::Resource::kService, acl::Access::kRead, service->name))
            return caller->denied(acl::Resource::kService, acl::Access::kRead,
                                  id);  // the name is not the caller's to know
          return encode_bootstrap(*found.node, *service, datacenter);
        }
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

/// "[::1]:8300" becomes "::1".
std::string_view host_of(std::string_view address) {
  address = address.substr(0, address.rfind(':'));
  return address.starts_with('[') ? address.substr(1, address.size() - 2) : address;
}

/// The healthy servers, and the voters that are alive.
Async<std::string> ready_servers(const Context& context, const Request& request) {
  ProtobufReader reader(request.message, kMaxFields);
  bool wan = false;
  reader.field(1, wan);
  if (!reader.ok()) return malformed();
  const model::ClusterState* const cluster = context.server.cluster();
  model::ListServiceInstances registered;
  registered.service = model::kConsulService;
  return base::and_then<std::string>(
      context.server.read(registered, {}),
      [wan, alone = cluster == nullptr,
       servers = cluster == nullptr ? std::vector<model::ClusterServer>()
                                    : cluster->servers](const model::Answer& answer) mutable {
        constexpr int kAlive = 1;
        const auto& rows = std::get<model::ServiceNodes>(answer.value());
        for (const model::ServiceNode& row : alone ? rows : model::ServiceNodes()) {
          if (const model::Text* version = row.service->meta.find("version"))
            servers.push_back({.id = row.node->id.str(),
                               .address = row.node->address + ":0",
                               .version = version->str(),
                               .healthy = true});
        }
        std::string out;
        for (const model::ClusterServer& server : servers) {
          if (!server.healthy && !(server.votes && server.status == kAlive)) continue;
          std::string_view address = host_of(server.address);
          for (const model::ServiceNode& row : rows) {
            const model::Text* const tagged = row.node->tagged_addresses.find("wan");
            if (wan && tagged != nullptr && row.node->id == server.id) address = tagged->view();
          }
          ProtobufWriter(out).bytes(1, encode_server(server.id, address, server.version));
        }
        return out;
      });
}

Result<std::string> login_response(const Result<model::Outcome>& outcome) {
  const Status& status = outcome.status();
  if (mentions(status, "ACL not found: auth method")) return invalid_argument(status.message());
  if (status.code() == Code::kInternal || status.code() == Code::kInvalidArgument)
    return Status(Code::kUnauthenticated, status.message());
  if (!status.ok()) return status;
  const auto& token =
      std::get<model::AclTokenPtr>(std::get<model::AclRecords>(outcome->details->value()).at(0));
  std::string out, record;
  ProtobufWriter(record).field(1, token->accessor);
  ProtobufWriter(record).field(2, token->secret);
  ProtobufWriter(out).bytes(1, record);
  return out;
}

Async<std::string> login(const Context& context, const Request& request) {
  auto change = std::make_shared<model::AclChange>(model::LoginRequest().change);
  Call call;
  ProtobufReader reader(request.message, kMaxFields);
  reader.field(1, change->ids.front());
  reader.field(2, change->bearer);
  reader.field(3, change->meta);
  reader.field(6, call.datacenter);
  if (Status status = check_tenancy(reader); !status.ok()) return status;
  return apply(context, model::AclCommand{std::move(change)}, std::move(call), login_response);
}

Async<std::string> logout(const Context& context, const Request& request) {
  Call call;
  ProtobufReader reader(request.message, kMaxFields);
  reader.field(1, call.token);
  reader.field(2, call.datacenter);
  if (!reader.ok()) return malformed();
  if (call.token.empty()) return invalid_argument("a token is required");
  auto change = std::make_shared<model::AclChange>();
  change->verb = model::AclVerb::kLogout;
  return apply(context, model::AclCommand{std::move(change)}, std::move(call),
               [](const Result<model::Outcome>& outcome) -> Result<std::string> {
                 if (outcome.ok() || mentions(outcome.status(), "ACL not found")) return std::string();
                 return outcome.status();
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

Async<std::string> roots(const Context& context, const Request& /*request*/) {
  return base::and_then<std::string>(context.server.read(model::GetAuthority{}, {}),
                                     [](const model::Answer& answer) -> Result<std::string> {
                                       const auto& found = std::get<model::Authorities>(answer.value());
                                       if (found.empty() || found.front()->active_root() == nullptr)
                                         return Status(Code::kFailedPrecondition, "the CA has no root yet");
                                       std::string out;
                                       ProtobufWriter writer(out);
                                       writer.field(1, found.front()->active_root()->id);
                                       writer.field(2, found.front()->trust_domain());
                                       for (const model::CaRoot& root : found.front()->roots)
                                         writer.bytes(3, encode_root(root));
                                       return out;
                                     });
}

Result<std::string> sign_response(const Result<model::Outcome>& outcome) {
  const Status& status = outcome.status();
  if (mentions(status, "Rate limit reached")) return Status(Code::kResourceExhausted, status.message());
  // The CA reports a bad request as Consul's RPC does, without a code of its own.
  if (status.code() == Code::kInternal && !mentions(status, "CA is uninitialized"))
    return invalid_argument(status.message());
  if (!status.ok()) return status;
  std::string out;
  ProtobufWriter(out).field(2, std::get<model::Names>(outcome->details->value()).at(0));
  return out;
}

Async<std::string> sign(const Context& context, const Request& request) {
  auto change = std::make_shared<model::AuthorityChange>();
  change->verb = model::AuthorityVerb::kSign;
  ProtobufReader reader(request.message, kMaxFields);
  reader.field(1, change->request);
  if (!reader.ok()) return malformed();
  if (change->request.empty()) return invalid_argument("a CSR is required");
  return apply(context, model::AuthorityCommand{std::move(change)}, {.token = request.token}, sign_response);
}

using Token = Method::Token;
constexpr std::array<Method, 7> kMethods{{
    {"/hashicorp.consul.acl.ACLService/Login", Token::kIgnored, false, login},
    {"/hashicorp.consul.acl.ACLService/Logout", Token::kIgnored, false, logout},
    {"/hashicorp.consul.connectca.ConnectCAService/Sign", Token::kValid, false, sign},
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
