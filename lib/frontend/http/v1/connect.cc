// /v1/connect/ca and /v1/agent/connect: the mesh CA and connection authorization.

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/leaf.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::http::v1 {
namespace {

/// Null until there is one.
model::AuthorityPtr authority_in(const model::Value& value) {
  const auto* authorities = std::get_if<model::Authorities>(&value);
  return authorities == nullptr || authorities->empty() ? nullptr : authorities->front();
}

/// {ActiveRootID, TrustDomain, Roots}
void render_roots(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const model::AuthorityPtr authority = authority_in(value);
  if (!authority) return void(out += "null");
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  std::string active;
  for (const model::CaRoot& root : authority->roots) {
    if (root.active) active = root.id;
  }
  writer.field("ActiveRootID", active);
  writer.field("TrustDomain", authority->trust_domain());
  writer.field("Roots", authority->roots);
  writer.end_object();
}

void render_configuration(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const model::AuthorityPtr authority = authority_in(value);
  if (!authority) return void(out += "null");
  codec::append_json(out, authority->config, style);
}

constexpr View kRoots{.render = render_roots, .shows_consistency = false, .caching = Caching::kBackground};
constexpr View kConfiguration{.render = render_configuration,
                              .shows_meta = false,
                              .shows_consistency = false,
                              .meta_with_errors = false,
                              .shares_bytes = false};

/// The certificates alone, one behind the other (RFC 8555, section 9.1).
void show_chain(Request& request, Reply reply, ReadParams params) {
  ask(request.context, std::move(reply), model::GetAuthority{}, std::move(params.read),
      [](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        std::string chain;
        if (const model::AuthorityPtr authority = authority_in(answer->value())) {
          for (const model::CaRoot& root : authority->roots) {
            chain += root.root_cert;
            for (const std::string& between : root.intermediate_certs) chain += between;
          }
        }
        http1::Response response = held.response();
        response.headers.add("Content-Type", "application/pem-certificate-chain");
        response.body = std::move(chain);
        std::move(held).send(std::move(response));
      });
}

/// What PUT /v1/connect/ca/configuration takes.
struct CAConfiguration {
  model::CaConfig config;
};
template <class Archive, codec::Described<CAConfiguration> R>
void describe(Archive& archive, R& body) {
  archive.field("Provider", body.config.provider);
  archive.field("Config", body.config.config);
  archive.field("State", body.config.state);
  archive.field("ForceWithoutCrossSigning", body.config.force_without_cross_signing,
                {.alias = "force_without_cross_signing"});
  archive.field("CreateIndex", body.config.index.create);
  archive.field("ModifyIndex", body.config.index.modify);
}

void configure(Request& request, Reply reply) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  CAConfiguration body;
  body.config.provider.clear();
  if (Status status = decode_body(request, body); !status.ok()) return std::move(reply).refuse(status);
  const std::string& config = body.config.config.json;
  if (!config.empty() && config != "null" && !config.starts_with('{'))
    return std::move(reply).text(400, "Request decode failed: the configuration is not an object");
  auto change = std::make_shared<model::AuthorityChange>();
  change->verb = model::AuthorityVerb::kConfigure;
  change->config = std::move(body.config);
  request.apply(model::AuthorityCommand{std::move(change)}, request.call())
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status(), {.invalid_argument = 400});
        std::move(reply).empty();
      });
}

/// What POST /v1/agent/connect/authorize takes.
struct ConnectAuthorizeRequest {
  std::string target;
  std::string client_uri;
  std::string client_serial;
};
template <class Archive, codec::Described<ConnectAuthorizeRequest> R>
void describe(Archive& archive, R& body) {
  archive.field("Target", body.target);
  archive.field("ClientCertURI", body.client_uri);
  archive.field("ClientCertSerial", body.client_serial);
}

/// How many kinds of requests an intention tells apart; 0: none.
std::size_t count_permissions(const model::Intention& intention) {
  auto permissions = codec::parse_json(intention.permissions.json);
  if (!permissions.ok() || permissions->root().kind() != codec::Kind::kArray) return 0;
  return permissions->root().size();
}

std::string name_intention(const model::Intention& intention, std::size_t permissions) {
  std::string action = intention.action;
  std::transform(action.begin(), action.end(), action.begin(),
                 [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; });
  return (intention.source_peer.empty() ? "" : "peer(" + intention.source_peer + ")/") + "default/" +
         intention.source + " => default/" + intention.destination + " (" +
         (intention.id.empty() ? "" : "ID: " + intention.id + ", ") +
         "Precedence: " + std::to_string(intention.precedence) + ", " +
         (permissions > 0 ? "Permissions: " + std::to_string(permissions) : "Action: " + action) + ")";
}

struct Decision {
  bool authorized = true;
  std::string reason = "Default behavior configured by ACLs";
};
template <class Archive, codec::Described<Decision> R>
void describe(Archive& archive, R& decision) {
  archive.field("Authorized", decision.authorized);
  archive.field("Reason", decision.reason);
}

/// Who opens a connection says nothing of requests yet: an intention that tells them apart denies it.
Decision decide(const model::Value& matches, const std::string& source, const Options& options) {
  const auto* const lists = std::get_if<model::IntentionLists>(&matches);
  const model::Intention* const found =
      lists == nullptr || lists->empty() ? nullptr : model::find_decisive(lists->front().second, source);
  if (found == nullptr) {
    Decision fallback{.authorized = options.intentions_default_allow()};
    if (!options.default_intention_policy.empty()) fallback.reason = "Default intention policy";
    return fallback;
  }
  const std::size_t permissions = count_permissions(*found);
  const std::string name = name_intention(*found, permissions);
  if (permissions > 0) return {false, "Matched L7 intention: " + name};
  if (found->action == model::kAllow && !model::allows_connections(*found))
    return {false, "Matched intention that requires a JWT: " + name};
  return {found->action == model::kAllow, "Matched L4 intention: " + name};
}

/// Answers with what the agent may have kept; an index of 0 is not shown.
template <class T>
void send_kept(Reply reply, const T& value, bool hit, Duration age = {}, Index index = 0) {
  http1::Response response = reply.response();
  response.headers.add("X-Cache", hit ? "HIT" : "MISS");
  if (hit)
    response.headers.add("Age",
                         static_cast<std::uint64_t>(std::chrono::floor<std::chrono::seconds>(age).count()));
  if (index != 0) response.headers.add("X-Consul-Index", index);
  response.headers.add("Content-Type", kJsonType);
  std::string json;
  codec::append_json(json, value, reply.style());
  reply.end_json(json);
  response.body = std::move(json);
  std::move(reply).send(std::move(response));
}

/// Roots are neither filtered nor near to anything.
bool parse_authority_read(const Request& request, Reply& reply, ReadParams& params) {
  if (!parse_common_read(request, reply, params)) return false;
  params.read.filter.clear();
  params.read.near.clear();
  return true;
}

/// GET /v1/connect/ca/roots: the certificates that are trusted; with `pem` they alone.
void connect_ca_roots(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_authority_read(request, reply, params)) return;
  params.cached = false;  // only the agent's endpoint has a cache
  const std::string_view pem = request.params.get("pem");
  const Result<bool> wants_pem = pem.empty() ? Result<bool>(false) : base::parse_go_bool(pem);
  if (!wants_pem.ok()) return std::move(reply).text(400, "The 'pem' query parameter must be a boolean value");
  if (*wants_pem) return show_chain(request, std::move(reply), std::move(params));
  show(request, std::move(reply), model::GetAuthority{}, std::move(params), kRoots);
}

/// GET /v1/agent/connect/ca/roots: the same, as the agent's own proxies ask for it.
void agent_connect_ca_roots(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_authority_read(request, reply, params)) return;
  params.cached = true;  // asked for or not
  show(request, std::move(reply), model::GetAuthority{}, std::move(params), kRoots);
}

/// GET, PUT /v1/connect/ca/configuration: how certificates are made.
void connect_ca_configuration(Request& request, Reply reply) {
  if (request.method == Method::kPut) return configure(request, std::move(reply));
  ReadParams params;
  if (!parse_authority_read(request, reply, params)) return;
  params.read.min_index = 0;  // it never waits
  show(request, std::move(reply), model::GetAuthority{.with_configuration = true}, std::move(params),
       kConfiguration);
}

/// GET /v1/agent/connect/ca/leaf/:service: the certificate of a service, with its key.
void agent_connect_ca_leaf(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_authority_read(request, reply, params)) return;
  model::LeafSource* const leaves = request.context.around.leaves;
  if (leaves == nullptr) return std::move(reply).text(501, "This agent does not issue certificates");
  model::LeafQuery query{.service = std::string(request.tail),
                         .datacenter = std::move(params.read.call.datacenter),
                         .min_index = params.read.min_index,
                         .wait = params.read.wait,
                         .call = std::move(params.read.call)};
  if (query.min_index > 0) query.call.stop = stop_on_disconnect(reply);
  leaves->leaf(std::move(query))
      .then([reply = std::move(reply)](const Result<model::LeafAnswer>& answer) mutable {
        if (!answer.ok()) return std::move(reply).fail(answer.status());
        send_kept(std::move(reply), *answer->leaf, answer->kept, answer->age, answer->leaf->index.modify);
      });
}

/// POST /v1/agent/connect/authorize: whether the holder of a certificate may connect to a service.
void agent_connect_authorize(Request& request, Reply reply) {
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  ConnectAuthorizeRequest body;
  if (Status status = decode_body(request, body); !status.ok()) return std::move(reply).refuse(status);
  if (body.target.empty()) return std::move(reply).text(400, "Target service must be specified");
  std::optional<model::SpiffeId> client = model::parse_spiffe_id(body.client_uri);
  if (!client) return std::move(reply).text(400, "ClientCertURI not a valid Connect identifier");
  if (client->kind != model::SpiffeId::Kind::kService)
    return std::move(reply).text(400, "ClientCertURI not a valid Service identifier");
  if (client->partition != "default" || client->name_space != "default")
    return std::move(reply).text(400, "ClientCertURI has a partition or namespace other than \"default\"");
  model::Read read;
  read.call.token = request.token();
  const bool hit = request.context.cache_notes.note("authorize" + read.call.token + '\0' + body.target);
  ask(request.context, std::move(reply),
      model::MatchIntentions{false, {std::move(body.target)}, model::MatchIntentions::Purpose::kConnect},
      std::move(read),
      [hit, source = std::move(client->name), &options = request.context.options](
          Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        send_kept(std::move(held), decide(answer->value(), source, options), hit);
      });
}

/// GET /v1/agent/connect/status/:id: the state of a proxy's xDS streams, for callers who may read the proxy.
void agent_connect_status(Request& request, Reply reply) {
  const auto& status_of = request.context.around.proxy_status;
  if (!status_of) return std::move(reply).text(501, "This agent configures no proxies");
  request.context.agent.service(std::string(request.tail), {}, {}, request.call())
      .then([&status_of, reply = std::move(reply)](const Result<model::AgentService>& proxy) mutable {
        if (proxy.status().code() == Code::kNotFound)
          return std::move(reply).text(404, proxy.status().message());
        if (!proxy.ok()) return std::move(reply).fail(proxy.status());
        if (proxy->service->kind.empty())
          return std::move(reply).text(400, "The service is not a proxy or gateway");
        std::string json;
        codec::append_json(json, status_of(proxy->service->id.str()), reply.style());
        std::move(reply).json(std::move(json));
      });
}

constexpr Route kConnectRoutes[] = {
    {"/v1/agent/connect/authorize", kPost, agent_connect_authorize},
    {"/v1/agent/connect/ca/leaf/", kGet, agent_connect_ca_leaf},
    {"/v1/agent/connect/ca/roots", kGet, agent_connect_ca_roots},
    {"/v1/agent/connect/status/", kGet, agent_connect_status},
    {"/v1/connect/ca/configuration", kGetPut, connect_ca_configuration},
    {"/v1/connect/ca/roots", kGet, connect_ca_roots},
};

}  // namespace

std::span<const Route> connect_routes() { return kConnectRoutes; }

}  // namespace discovery::http::v1
