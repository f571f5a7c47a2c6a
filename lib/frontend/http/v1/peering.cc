// Other clusters, as far as one cluster has them: tokens for others to come with, and what is known of whom.
// A stream to another cluster there is not yet.

#include "lib/model/mesh/peering.h"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/random.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/mesh/authority.h"

namespace discovery::http::v1 {
namespace {

/// What both requests begin with.
struct PeerBody {
  std::string name;
  std::string partition;
  model::Labels meta;
};

struct PeeringGenerateTokenRequest : PeerBody {
  std::vector<std::string> addresses;  ///< where others are to call, if it is not where the servers listen
};
template <class Archive, codec::Described<PeeringGenerateTokenRequest> R>
void describe(Archive& archive, R& body) {
  archive.field("PeerName", body.name);
  archive.field("Partition", body.partition);
  archive.field("Meta", body.meta);
  archive.field("ServerExternalAddresses", body.addresses);
}

struct PeeringEstablishRequest : PeerBody {
  std::string token;
};
template <class Archive, codec::Described<PeeringEstablishRequest> R>
void describe(Archive& archive, R& body) {
  archive.field("PeerName", body.name);
  archive.field("PeeringToken", body.token);
  archive.field("Partition", body.partition);
  archive.field("Meta", body.meta);
}

/// What is in a token.
struct PeeringTokenRemote {
  std::string partition;
  std::string datacenter;
  model::LocalityPtr locality;
};
template <class Archive, codec::Described<PeeringTokenRemote> R>
void describe(Archive& archive, R& remote) {
  archive.field("Partition", remote.partition);
  archive.field("Datacenter", remote.datacenter);
  archive.field("Locality", remote.locality);
}
struct PeeringToken {
  std::vector<std::string> ca;
  std::vector<std::string> manual_addresses;
  std::vector<std::string> addresses;
  std::string server_name;
  std::string peering_id;
  std::string secret;
  PeeringTokenRemote remote;
};
template <class Archive, codec::Described<PeeringToken> R>
void describe(Archive& archive, R& token) {
  archive.field("CA", token.ca, {.null_if_empty = true});
  archive.field("ManualServerAddresses", token.manual_addresses, {.null_if_empty = true});
  archive.field("ServerAddresses", token.addresses, {.null_if_empty = true});
  archive.field("ServerName", token.server_name);
  archive.field("PeerID", token.peering_id);
  archive.field("EstablishmentSecret", token.secret);
  archive.field("Remote", token.remote);
}

void write_peering(codec::JsonWriter& writer, const model::Peering& peering) {
  constexpr codec::FieldOptions kOptional{.omit_empty = true};
  writer.begin_object();
  writer.field("ID", peering.id);
  writer.field("Name", peering.name);
  writer.field("DeletedAt", peering.deleted_at, kOptional);
  writer.field("Meta", peering.meta, kOptional);
  writer.field("State", model::to_string(peering.state));
  writer.field("PeerID", peering.peer_id, kOptional);
  writer.field("PeerCAPems", peering.peer_ca_pems, kOptional);
  writer.field("PeerServerName", peering.peer_server_name, kOptional);
  writer.field("PeerServerAddresses", peering.peer_server_addresses, kOptional);
  writer.key("StreamStatus");  // there is no stream
  writer.begin_object();
  for (const std::string_view name :
       {"ImportedServices", "ExportedServices", "LastHeartbeat", "LastReceive", "LastSend"}) {
    writer.key(name);
    writer.null();
  }
  writer.end_object();
  writer.field("CreateIndex", peering.index.create);
  writer.field("ModifyIndex", peering.index.modify);
  writer.key("Remote");
  writer.begin_object();
  writer.field("Partition", peering.remote.partition);
  writer.field("Datacenter", peering.remote.datacenter);
  writer.field("Locality", peering.remote.locality, kOptional);
  writer.end_object();
  writer.end_object();
}

void render_peerings(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_array();
  if (const auto* rows = std::get_if<model::Peerings>(&value)) {
    for (const model::PeeringPtr& peering : *rows) {
      writer.element();
      write_peering(writer, *peering);
    }
  }
  writer.end_array();
}

constexpr View kPeerings{.render = render_peerings, .shows_consistency = false, .meta_with_errors = false};

/// Null if there is none.
model::PeeringPtr first_in(const model::Answer& answer) {
  const auto& found = rows_in<model::Peerings>(answer);
  return found.empty() ? nullptr : found.front();
}

/// All of a peering is asked of the leader, whichever datacenter and consistency are named.
bool parse_peering_read(const Request& request, Reply& reply, model::Read& read) {
  ReadParams params;
  const Status status = parse_read(request, params);
  if (!status.ok()) std::move(reply).refuse(status);
  read = std::move(params.read);
  read.filter.clear();
  read.near.clear();
  read.call.datacenter.clear();
  if (read.consistency == Consistency::kStale) read.consistency = Consistency::kDefault;
  return status.ok();
}

void read_peering(Request& request, Reply reply) {
  model::Read read;
  if (!parse_peering_read(request, reply, read)) return;
  std::string name(request.tail);
  model::ListPeerings query{name};
  ask(request.context, std::move(reply), std::move(query), std::move(read),
      [name = std::move(name)](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        const model::PeeringPtr peering = first_in(*answer);
        if (!peering) return std::move(held).text(404, "Peering not found for " + base::go_quote(name));
        std::string json;
        codec::JsonWriter writer(json, held.style());
        write_peering(writer, *peering);
        send_json(std::move(held), answer->meta, std::move(json));
      });
}

model::Command write_command(model::Peering peering, std::optional<model::SecretStep> secret = {}) {
  model::PeeringChange change{model::PeeringVerb::kWrite, std::move(peering), std::move(secret)};
  return model::PeeringCommand{std::make_shared<const model::PeeringChange>(std::move(change))};
}

/// Only marks it: the leader takes it away, after all that came from there.
void delete_peering(Request& request, Reply reply) {
  Context& context = request.context;
  const Call call{.token = request.token()};
  model::Read read;
  read.call = call;
  ask(context, std::move(reply), model::ListPeerings{std::string(request.tail)}, std::move(read),
      [&context, call](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        const model::PeeringPtr peering = first_in(*answer);
        if (!peering || peering->state == model::PeeringState::kDeleting) return std::move(held).empty();
        model::Peering marked;
        marked.id = peering->id;
        marked.name = peering->name;
        marked.state = model::PeeringState::kDeleting;
        marked.manual_server_addresses = peering->manual_server_addresses;
        marked.peer_server_addresses = peering->peer_server_addresses;
        marked.deleted_at = base::format_timestamp(context.env.clock().wall().time_since_epoch());
        context.backend.apply(write_command(std::move(marked)), call)
            .then([reply = std::move(held)](const Result<model::Outcome>& outcome) mutable {
              if (!outcome.ok()) return std::move(reply).fail(outcome.status());
              std::move(reply).empty();
            });
      });
}

/// Reads a body, and refuses it without a name.
template <class Body>
bool read_body(Request& request, Reply& reply, Body& body, std::string_view when) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return false;
  if (const Status status = codec::from_json(request.message.body, body); !status.ok()) {
    std::move(reply).text(400, "Body decoding failed: " + std::string(status.message()));
  } else if (body.name.empty()) {
    std::move(reply).text(400, "PeerName is required in the payload when " + std::string(when) + ".");
  } else {
    return true;
  }
  return false;
}

Status check_partition(std::string_view partition) {
  if (partition.empty() || base::equal_ignoring_case(partition, "default")) return {};
  return invalid_argument("Partitions are a Consul Enterprise feature");
}

Status check_meta(const model::Labels& meta) {
  const Status status = model::validate_meta(meta);
  return status.ok() ? status
                     : invalid_argument("meta tags failed validation: " + std::string(status.message()));
}

/// The name that this cluster's servers have for others.
std::string server_name(const Context& context, const model::Authority& authority) {
  return "server." + context.options.datacenter + ".peering." + authority.trust_domain();
}

/// Asks whom this cluster trusts, and then what is known of a peer: `then(reply, authority, peering)`.
template <class Then>
void with_peer(Context& context, Reply reply, std::string name, const Call& call, Then then) {
  model::Read read;
  read.call = call;
  ask(context, std::move(reply), model::GetAuthority{}, model::Read(read),
      [&context, name = std::move(name), read, then = std::move(then)](
          Reply held, const Result<model::Answer>& trusted) mutable {
        if (!trusted.ok()) return std::move(held).fail(trusted.status());
        const auto& authorities = rows_in<model::Authorities>(*trusted);
        if (authorities.empty()) return std::move(held).text(500, "CA has not finished initializing");
        ask(context, std::move(held), model::ListPeerings{std::move(name)}, std::move(read),
            [authority = authorities.front(), then = std::move(then)](
                Reply last, const Result<model::Answer>& known) mutable {
              if (!known.ok()) return std::move(last).fail(known.status());
              then(std::move(last), authority, first_in(*known));
            });
      });
}

/// Where others reach the servers: where they want to be called from outside, by TLS if they have it.
std::vector<std::string> server_addresses(const model::ServiceNodes& servers) {
  std::vector<std::string> addresses;
  for (const model::ServiceNode& row : servers) {
    const model::Text* wan = row.node->tagged_addresses.find("wan");
    const std::string address = wan != nullptr ? wan->str() : row.node->address.str();
    for (const std::string_view key : {"grpc_tls_port", "grpc_port"}) {
      const model::Text* port = row.service->meta.find(key);
      const Result<std::int64_t> number = base::parse_go_atoi(port == nullptr ? "" : port->view());
      if (!number.ok() || *number <= 0) continue;
      addresses.push_back(address + ":" + port->str());
      break;
    }
  }
  return addresses;
}

/// Ends a token whose secret is in the log.
void send_token(Context& context, Reply reply, PeeringToken token, const Call& call) {
  model::ListServiceInstances query;
  query.service = model::kConsulService;
  model::Read read;
  read.call = call;
  ask(context, std::move(reply), std::move(query), std::move(read),
      [token = std::move(token)](Reply held, const Result<model::Answer>& servers) mutable {
        if (!servers.ok()) return std::move(held).fail(servers.status());
        token.addresses = server_addresses(rows_in<model::ServiceNodes>(*servers));
        if (servers->shared->filtered())
          return std::move(held).text(403,
                                      "Permission denied: a peering token names the servers, which takes "
                                      "'service:read' on \"consul\" and 'node:read' on them");
        if (token.addresses.empty())
          return std::move(held).text(
              500, "a grpc bind port must be specified in the configuration for all servers");
        std::string json;
        codec::JsonWriter writer(json, held.style());
        writer.begin_object();
        writer.field("PeeringToken", base::encode_base64(codec::to_json(token)));
        writer.end_object();
        std::move(held).json(std::move(json));
      });
}

/// kInvalidArgument with Consul's text.
Status check_address(const std::string& address) {
  constexpr std::int64_t kMaxPort = 65'535;
  const std::size_t colon = address.rfind(':');
  if (colon != std::string::npos) {
    const std::string_view host = std::string_view(address).substr(0, colon);
    const bool plain =
        host.find(':') == std::string_view::npos || (host.starts_with('[') && host.ends_with(']'));
    const Result<std::int64_t> port = base::parse_go_atoi(std::string_view(address).substr(colon + 1));
    if (plain && port.ok() && *port > 0 && *port <= kMaxPort) return {};
  }
  return invalid_argument(address + " is not a valid peering server address");
}

/// What a token says, if it makes sense. kInvalidArgument with Consul's text.
Result<PeeringToken> read_token(std::string_view text) {
  const Result<std::string> json = base::decode_base64(text);
  if (!json.ok()) return invalid_argument("failed to decode token: " + std::string(json.status().message()));
  PeeringToken token;
  const codec::JsonReadOptions lenient{.ignore_unknown_fields = true, .allow_trailing_data = false};
  if (Status status = codec::from_json(*json, token, lenient); !status.ok()) return status;
  for (const std::string& certificate : token.ca) {
    if (certificate.find("-----BEGIN ") == std::string::npos)
      return invalid_argument("peering token invalid CA: no PEM-encoded data found");
  }
  if (token.addresses.empty() && token.manual_addresses.empty())
    return invalid_argument("peering token server addresses value is empty");
  for (const auto* addresses : {&token.manual_addresses, &token.addresses}) {
    for (const std::string& address : *addresses) {
      if (Status status = check_address(address); !status.ok()) return status;
    }
  }
  if (!token.ca.empty() && token.server_name.empty())
    return invalid_argument("peering token server name value is empty");
  if (token.peering_id.empty()) return invalid_argument("peering token peer ID value is empty");
  return token;
}

/// GET /v1/peerings: all that are known.
void peerings(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_peering_read(request, reply, params.read)) return;
  show(request, std::move(reply), model::ListPeerings{}, std::move(params), kPeerings);
}

/// GET, DELETE /v1/peering/:name: one of them.
void peering(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(400, "Must specify a name to fetch.");
  if (request.method == Method::kDelete) return delete_peering(request, std::move(reply));
  read_peering(request, std::move(reply));
}

/// POST /v1/peering/token: a text with which another cluster can come.
void peering_token(Request& request, Reply reply) {
  PeeringGenerateTokenRequest body;
  if (!read_body(request, reply, body, "generating a new peering token")) return;
  Status status = check_partition(body.partition);
  if (status.ok()) status = model::check_peer_name(body.name);
  if (status.ok()) status = check_meta(body.meta);
  if (!status.ok()) return std::move(reply).fail(status);
  Context& context = request.context;
  if (context.agent.self().grpc.tls <= 0)
    return std::move(reply).text(500, "TLS for gRPC must be enabled when generating peering tokens");
  const Call call{.token = request.token()};
  std::string name = body.name;
  with_peer(context, std::move(reply), std::move(name), call,
            [&context, call, body = std::move(body)](Reply held, const model::AuthorityPtr& authority,
                                                     const model::PeeringPtr& known) mutable {
              if (known && known->dials())
                return std::move(held).text(500,
                                            "cannot create peering with name: " + base::go_quote(body.name) +
                                                "; there is already an established peering");
              model::Peering peering;
              if (known) {
                peering = *known;
              } else {
                peering.id = env::random_uuid(context.env.random());
                peering.name = std::move(body.name);
                peering.meta = std::move(body.meta);
              }
              PeeringToken token;
              for (const model::CaRoot& root : authority->roots) {
                token.ca.push_back(root.root_cert + (root.root_cert.ends_with('\n') ? "" : "\n"));
              }
              token.manual_addresses = std::move(body.addresses);
              token.server_name = server_name(context, *authority);
              token.peering_id = peering.id;
              token.secret = env::random_uuid(context.env.random());
              token.remote.datacenter = context.options.datacenter;
              model::SecretStep secret;
              secret.peering_id = peering.id;
              secret.establishment = token.secret;
              context.backend.apply(write_command(std::move(peering), std::move(secret)), call)
                  .then([&context, call, reply = std::move(held),
                         token = std::move(token)](const Result<model::Outcome>& outcome) mutable {
                    if (!outcome.ok())
                      return fail_applied(std::move(reply), outcome.status(), "failed to write peering: ");
                    send_token(context, std::move(reply), std::move(token), call);
                  });
            });
}

/// POST /v1/peering/establish: takes such a text of another cluster, and so far goes no further.
void peering_establish(Request& request, Reply reply) {
  PeeringEstablishRequest body;
  if (!read_body(request, reply, body, "establishing a peering")) return;
  if (body.token.empty())
    return std::move(reply).text(400, "PeeringToken is required in the payload when establishing a peering.");
  if (const Status status = model::check_peer_name(body.name); !status.ok())
    return std::move(reply).fail(status);
  Result<PeeringToken> token = read_token(body.token);
  if (!token.ok()) return std::move(reply).fail(token.status());
  if (const Status status = check_meta(body.meta); !status.ok()) return std::move(reply).fail(status);
  Context& context = request.context;
  with_peer(context, std::move(reply), body.name, {.token = request.token()},
            [&context, name = body.name, token = *std::move(token)](
                Reply held, const model::AuthorityPtr& authority, const model::PeeringPtr& known) {
              const std::string here = server_name(context, *authority);
              if (token.server_name == here)
                return std::move(held).text(
                    500, "cannot create a peering within the same cluster " + base::go_quote(here) +
                             ". Refer to the `exported-services` documentation if you want to export between "
                             "partitions without peering");
              if (known && !known->dials())
                return std::move(held).text(500, "cannot create peering with name: " + base::go_quote(name) +
                                                     "; there is an existing peering expecting to be dialed");
              std::move(held).text(501,
                                   "POST /v1/peering/establish is not available yet: the token is good, but "
                                   "this agent cannot call other clusters");
            });
}

constexpr Route kPeeringRoutes[] = {
    {"/v1/peering/", kGetDelete, peering, kPeeringChanges},
    {"/v1/peering/establish", kPost, peering_establish, kPeeringChanges},
    {"/v1/peering/token", kPost, peering_token},
    {"/v1/peerings", kGet, peerings},
};

}  // namespace

std::span<const Route> peering_routes() { return kPeeringRoutes; }

}  // namespace discovery::http::v1
