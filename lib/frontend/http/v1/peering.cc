// The peering endpoints. The leader validates and carries out the requests.

#include "lib/model/mesh/peering.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/catalog/records.h"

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

void write_stream_status(codec::JsonWriter& writer, const model::StreamStatus& stream) {
  const auto write_time = [&](std::string_view name, const std::string& time) {
    writer.key(name);
    time.empty() ? writer.null() : writer.string(time);
  };
  writer.begin_object();
  writer.field("ImportedServices", stream.imported_services, {.null_if_empty = true});
  writer.field("ExportedServices", stream.exported_services, {.null_if_empty = true});
  write_time("LastHeartbeat", stream.last_heartbeat);
  write_time("LastReceive", stream.last_receive);
  write_time("LastSend", stream.last_send);
  writer.end_object();
}

void write_peering(codec::JsonWriter& writer, const model::Peering& peering) {
  const codec::FieldOptions optional{.omit_empty = true};
  writer.begin_object();
  writer.field("ID", peering.id);
  writer.field("Name", peering.name);
  writer.field("DeletedAt", peering.deleted_at, optional);
  writer.field("Meta", peering.meta, optional);
  writer.field("State", model::to_string(peering.state));
  writer.field("PeerID", peering.peer_id, optional);
  writer.field("PeerCAPems", peering.peer_ca_pems, optional);
  writer.field("PeerServerName", peering.peer_server_name, optional);
  writer.field("PeerServerAddresses", peering.peer_server_addresses, optional);
  writer.key("StreamStatus");
  write_stream_status(writer, peering.stream);
  writer.field("CreateIndex", peering.index.create);
  writer.field("ModifyIndex", peering.index.modify);
  writer.key("Remote");
  writer.begin_object();
  writer.field("Partition", peering.remote.partition);
  writer.field("Datacenter", peering.remote.datacenter);
  writer.field("Locality", peering.remote.locality, optional);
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

std::shared_ptr<model::PeeringChange> peering_request(model::PeeringVerb verb, std::string name) {
  auto change = std::make_shared<model::PeeringChange>();
  change->verb = verb;
  change->peering.name = std::move(name);
  return change;
}

void send_peering_request(Request& request, Reply reply, std::shared_ptr<const model::PeeringChange> change) {
  const model::PeeringVerb verb = change->verb;
  request.apply(model::PeeringCommand{std::move(change)}, {.token = request.token()})
      .then([verb, reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        if (verb == model::PeeringVerb::kMarkDeleted) return std::move(reply).empty();
        std::string json;
        codec::JsonWriter writer(json, reply.style());
        writer.begin_object();
        if (verb == model::PeeringVerb::kGenerateToken) writer.field("PeeringToken", outcome->id);
        writer.end_object();
        std::move(reply).json(std::move(json));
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

/// GET /v1/peerings: all that are known.
void peerings(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_peering_read(request, reply, params.read)) return;
  show(request, std::move(reply), model::ListPeerings{}, std::move(params), kPeerings);
}

/// GET, DELETE /v1/peering/:name: one of them.
void peering(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(400, "Must specify a name to fetch.");
  if (request.method != Method::kDelete) return read_peering(request, std::move(reply));
  send_peering_request(request, std::move(reply),
                       peering_request(model::PeeringVerb::kMarkDeleted, std::string(request.tail)));
}

/// POST /v1/peering/token: a text with which another cluster can come.
void peering_token(Request& request, Reply reply) {
  PeeringGenerateTokenRequest body;
  if (!read_body(request, reply, body, "generating a new peering token")) return;
  if (const Status status = check_partition(body.partition); !status.ok())
    return std::move(reply).fail(status);
  auto change = peering_request(model::PeeringVerb::kGenerateToken, std::move(body.name));
  change->peering.meta = std::move(body.meta);
  change->peering.manual_server_addresses = std::move(body.addresses);
  send_peering_request(request, std::move(reply), std::move(change));
}

/// POST /v1/peering/establish: dials the cluster that generated a token.
void peering_establish(Request& request, Reply reply) {
  PeeringEstablishRequest body;
  if (!read_body(request, reply, body, "establishing a peering")) return;
  if (body.token.empty())
    return std::move(reply).text(400, "PeeringToken is required in the payload when establishing a peering.");
  if (const Status status = check_partition(body.partition); !status.ok())
    return std::move(reply).fail(status);
  auto change = peering_request(model::PeeringVerb::kEstablish, std::move(body.name));
  change->peering.meta = std::move(body.meta);
  change->token = std::move(body.token);
  send_peering_request(request, std::move(reply), std::move(change));
}

void render_trust_bundles(std::string& out, const model::Value& value, codec::JsonStyle style) {
  std::vector<model::TrustBundleForm> forms;
  if (const auto* bundles = std::get_if<model::TrustBundles>(&value)) {
    for (const model::TrustBundlePtr& bundle : *bundles) forms.push_back({*bundle});
  }
  codec::JsonWriter(out, style).value(forms);
}

constexpr View kTrustBundles{
    .render = render_trust_bundles, .shows_consistency = false, .meta_with_errors = false};

/// GET /v1/connect/trust-bundle/:peer: a list with the peer's roots, or an empty one.
void trust_bundle(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(400, "Missing peer name");
  ReadParams params;
  if (!parse_peering_read(request, reply, params.read)) return;
  show(request, std::move(reply), model::ListTrustBundles{.peer = std::string(request.tail)},
       std::move(params), kTrustBundles);
}

constexpr Route kPeeringRoutes[] = {
    {"/v1/connect/trust-bundle/", kGet, trust_bundle},
    {"/v1/peering/", kGetDelete, peering, kPeeringChanges},
    {"/v1/peering/establish", kPost, peering_establish, kPeeringChanges},
    {"/v1/peering/token", kPost, peering_token},
    {"/v1/peerings", kGet, peerings},
};

}  // namespace

std::span<const Route> peering_routes() { return kPeeringRoutes; }

}  // namespace discovery::http::v1
