// /v1/connect/intentions.

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/uuid.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/record_reader.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/mesh/intention.h"

namespace discovery::http::v1 {
namespace {

using model::IntentionChange;
using model::IntentionVerb;

/// An intention as clients send it, with all that they are shown.
struct IntentionBody {
  std::string id, description, source_ns, source, destination_ns, destination, source_partition,
      destination_partition, source_peer, source_group, source_type, action;
  codec::Opaque permissions, jwt;
  model::Labels meta;
  /// Sent back, and not looked at.
  std::string default_address, hash, created_at, updated_at;
  std::int64_t default_port = 0, precedence = 0;
  model::RaftIndexes index;
};

template <class Archive>
void describe(Archive& archive, IntentionBody& body) {
  archive.field("ID", body.id);
  archive.field("Description", body.description);
  archive.field("SourceNS", body.source_ns);
  archive.field("SourceName", body.source);
  archive.field("DestinationNS", body.destination_ns);
  archive.field("DestinationName", body.destination);
  archive.field("SourcePartition", body.source_partition);
  archive.field("DestinationPartition", body.destination_partition);
  archive.field("SourcePeer", body.source_peer);
  archive.field("SourceSamenessGroup", body.source_group);
  archive.field("SourceType", body.source_type);
  archive.field("Action", body.action);
  archive.field("Permissions", body.permissions);
  archive.field("JWT", body.jwt);
  archive.field("DefaultAddr", body.default_address);
  archive.field("DefaultPort", body.default_port);
  archive.field("Meta", body.meta);
  archive.field("Precedence", body.precedence);
  archive.field("Hash", body.hash);
  archive.field("CreatedAt", body.created_at);
  archive.field("UpdatedAt", body.updated_at);
  archive.field("CreateIndex", body.index.create);
  archive.field("ModifyIndex", body.index.modify);
}

}  // namespace
}  // namespace discovery::http::v1

namespace discovery::codec::detail {
/// As Go's errors name it, where it is read through another type.
template <>
inline constexpr std::string_view kTypeName<http::v1::IntentionBody> = ".Alias";
}  // namespace discovery::codec::detail

namespace discovery::http::v1 {
namespace {

constexpr const char* kNoSuchIntention = "Intention not found";
constexpr std::string_view kNoNamespaces = "Namespaces is a Consul Enterprise feature";

bool has_no_intention(const model::Value& value) {
  const auto* intentions = std::get_if<model::Intentions>(&value);
  return intentions == nullptr || intentions->empty();
}

void render_intention(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::append_json(out, std::get<model::Intentions>(value).front(), style);
}

/// An object: the names that were asked for, each with its intentions.
void render_matches(std::string& out, const model::Value& value, codec::JsonStyle style) {
  std::map<std::string_view, const model::Intentions*> by_name;
  for (const auto& [name, intentions] : std::get<model::IntentionLists>(value)) by_name[name] = &intentions;
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  for (const auto& [name, intentions] : by_name) writer.field(name, *intentions, {.null_if_empty = true});
  writer.end_object();
}

constexpr View kAll{.render = render_as<model::Intentions>, .shows_consistency = false};
constexpr View kOne{.render = render_intention,
                    .is_missing = has_no_intention,
                    .shows_meta = false,
                    .meta_with_errors = false,
                    .shares_bytes = false};
constexpr View kMatches{.render = render_matches, .caching = Caching::kBackground};

/// A service as parameters name it: "name", "namespace/name", "partition/namespace/name", and of another
/// cluster with "peer:cluster" in front.
struct ServiceParam {
  std::string peer;
  std::string name_space;
  std::string name;
  std::string partition{};
};

Result<ServiceParam> read_service(std::string_view text, bool may_be_of_peer) {
  constexpr std::string_view kPeer = "peer:";
  constexpr std::size_t kMaxParts = 3;
  const std::vector<std::string_view> parts = base::split(text, '/');
  const bool of_peer = text.starts_with(kPeer);
  if (of_peer && !may_be_of_peer) return invalid_argument("cannot specify a peer here");
  if (parts.size() > kMaxParts) return invalid_argument("input can contain at most two '/'");
  if (of_peer && parts.size() == 1) return invalid_argument("need to specify the service name as well");
  ServiceParam service{"", "", std::string(parts.back())};
  if (!of_peer && parts.size() == kMaxParts) service.partition = parts.front();
  if (of_peer) service.peer = parts.front().substr(kPeer.size());
  if (parts.size() == kMaxParts || (parts.size() == 2 && !of_peer))
    service.name_space = parts[parts.size() - 2];
  return service;
}

Status check_name_space(std::string_view name, std::string_view what) {
  if (name.empty() || base::to_lower(name) == "default") return {};
  return invalid_argument("Invalid " + std::string(what) + " " + base::go_quote(name) + ": " +
                          std::string(kNoNamespaces));
}

enum class Empty : bool { kRefused, kAllowed };

/// The service that a parameter names, which must be there once.
Result<ServiceParam> require_service(const Request& request, std::string_view param, Empty empty,
                                     bool may_be_of_peer = false) {
  const auto count = std::count_if(request.params.begin(), request.params.end(),
                                   [&](const auto& one) { return one.name == param; });
  const std::string_view text = request.params.get(param);
  if (count != 1 || (text.empty() && empty == Empty::kRefused))
    return invalid_argument("required query parameter '" + std::string(param) + "' not set");
  Result<ServiceParam> service = read_service(text, may_be_of_peer);
  if (service.ok()) return service;
  return invalid_argument(std::string(param) + " " + base::go_quote(text) +
                          " is invalid: " + std::string(service.status().message()));
}

struct Ends {
  ServiceParam source;
  ServiceParam destination;
};
Result<Ends> require_ends(const Request& request, Empty empty, bool may_be_of_peer = false) {
  auto source = require_service(request, "source", empty, may_be_of_peer);
  if (!source.ok()) return source.status();
  auto destination = require_service(request, "destination", empty);
  if (!destination.ok()) return destination.status();
  return Ends{*std::move(source), *std::move(destination)};
}

/// The change that a body asks for. kInvalidArgument.
Result<IntentionChange> to_change(IntentionBody body, IntentionVerb verb) {
  model::Intention intention;
  intention.id = std::move(body.id);
  intention.description = std::move(body.description);
  intention.source = std::move(body.source);
  intention.source_type = std::move(body.source_type);
  intention.destination = std::move(body.destination);
  intention.action = std::move(body.action);
  intention.permissions = std::move(body.permissions);
  intention.meta = std::move(body.meta);
  return model::to_change(intention, verb);
}

/// The community edition has neither namespaces nor partitions. kInvalidArgument.
Status check_tenancy(const IntentionBody& body) {
  for (const auto& [what, partition] :
       {std::pair("destination", &body.destination_partition), std::pair("source", &body.source_partition)}) {
    if (!partition->empty() && *partition != "default")
      return invalid_argument("Cannot specify a " + std::string(what) + " partition with this endpoint");
  }
  for (const auto& [what, name_space] :
       {std::pair("SourceNS", &body.source_ns), std::pair("DestinationNS", &body.destination_ns)}) {
    if (!check_name_space(*name_space, what).ok())
      return invalid_argument("Invalid " + std::string(what) + "(" + *name_space +
                              "): " + std::string(kNoNamespaces));
  }
  return {};
}

/// All datacenters have the same intentions: they are written where the first is.
void change(Request& request, Reply reply, IntentionChange change) {
  const bool shows_id = change.verb == IntentionVerb::kCreate || change.verb == IntentionVerb::kUpdate;
  model::IntentionCommand command{std::make_shared<const IntentionChange>(std::move(change))};
  request.apply(std::move(command), {.token = request.token()})
      .then([reply = std::move(reply), shows_id](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        std::string json = shows_id ? show_id(outcome->id, reply.style()) : "true";
        std::move(reply).json(std::move(json));
      });
}

/// Reads the body of a request that makes or changes an intention by its ID.
void change_by_id(Request& request, Reply reply, IntentionVerb verb, std::string_view id) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  IntentionBody body;
  if (Status status = codec::from_json(request.message.body, body); !status.ok()) {
    if (verb == IntentionVerb::kUpdate) return std::move(reply).refuse(decode_failure(status));
    return std::move(reply).text(500, "Failed to decode request body: " + std::string(status.message()));
  }
  if (Status status = check_tenancy(body); !status.ok()) return std::move(reply).refuse(status);
  if (!body.source_peer.empty())
    return std::move(reply).text(
        500, "SourcePeer field is not supported on this endpoint. Use config entries instead");
  if (verb == IntentionVerb::kUpdate) body.id = id;
  auto made = to_change(std::move(body), verb);
  if (!made.ok()) return std::move(reply).fail(made.status());
  change(request, std::move(reply), *std::move(made));
}

void set_exact(Request& request, Reply reply) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  auto ends = require_ends(request, Empty::kRefused);
  if (!ends.ok()) return std::move(reply).fail(ends.status());
  IntentionBody body;
  if (Status status = codec::from_json(request.message.body, body); !status.ok())
    return std::move(reply).refuse(decode_failure(status));
  body.id.clear();
  body.source = std::move(ends->source.name);
  body.destination = std::move(ends->destination.name);
  auto made = to_change(std::move(body), IntentionVerb::kUpsert);
  if (!made.ok()) return std::move(reply).fail(made.status());
  change(request, std::move(reply), *std::move(made));
}

void show_exact(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  auto ends = require_ends(request, Empty::kAllowed, true);
  if (!ends.ok()) return std::move(reply).fail(ends.status());
  Status status = check_name_space(ends->source.name_space, "SourceNS");
  if (status.ok()) status = check_name_space(ends->destination.name_space, "DestinationNS");
  if (!status.ok()) return std::move(reply).fail(status);
  if (ends->destination.name.empty()) return std::move(reply).text(404, kNoSuchIntention);
  params.read.filter.clear();
  model::ListIntentions query{.source = std::move(ends->source.name),
                              .destination = std::move(ends->destination.name),
                              .source_peer = std::move(ends->source.peer)};
  show(request, std::move(reply), std::move(query), std::move(params), kOne, kNoSuchIntention);
}

/// GET /v1/connect/intentions: all of them. POST: makes one with an ID.
void connect_intentions(Request& request, Reply reply) {
  if (request.method == Method::kPost)
    return change_by_id(request, std::move(reply), IntentionVerb::kCreate, {});
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListIntentions{}, std::move(params), kAll);
}

/// GET, PUT, DELETE /v1/connect/intentions/:id: one of these.
void connect_intention(Request& request, Reply reply) {
  if (request.method == Method::kPut)
    return change_by_id(request, std::move(reply), IntentionVerb::kUpdate, request.tail);
  if (request.method == Method::kDelete)
    return change(request, std::move(reply),
                  {.verb = IntentionVerb::kDelete, .id = std::string(request.tail)});
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  if (request.tail.empty()) return std::move(reply).text(404, kNoSuchIntention);
  if (const Status status = base::check_uuid_key(request.tail); !status.ok())
    return std::move(reply).text(400, "failed config entry lookup: " + std::string(status.message()));
  params.read.filter.clear();
  show(request, std::move(reply), model::ListIntentions{.id = std::string(request.tail)}, std::move(params),
       kOne, kNoSuchIntention);
}

/// GET, PUT, DELETE /v1/connect/intentions/exact: the one between `source` and `destination`.
void connect_intentions_exact(Request& request, Reply reply) {
  if (request.method == Method::kPut) return set_exact(request, std::move(reply));
  if (request.method == Method::kGet) return show_exact(request, std::move(reply));
  auto ends = require_ends(request, Empty::kRefused);
  if (!ends.ok()) return std::move(reply).fail(ends.status());
  change(request, std::move(reply),
         {.verb = IntentionVerb::kDelete,
          .source = std::move(ends->source.name),
          .destination = std::move(ends->destination.name)});
}

/// GET /v1/connect/intentions/match: those that speak of services, on the side that `by` names.
void connect_intentions_match(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  const std::string_view by = request.params.get("by");
  if (!request.params.has("by")) return std::move(reply).text(500, "required query parameter 'by' not set");
  if (by != "source" && by != "destination")
    return std::move(reply).text(500, "'by' parameter must be one of 'source' or 'destination'");
  model::MatchIntentions query{by == "source", {}};
  std::vector<std::string> spellings;
  Status wrong;
  for (const Params::Param& param : request.params) {
    if (param.name != "name") continue;
    const Result<ServiceParam> service = read_service(param.value, false);
    if (!service.ok())
      return std::move(reply).text(500, "name " + base::go_quote(param.value) +
                                            " is invalid: " + std::string(service.status().message()));
    if (wrong.ok()) wrong = check_name_space(service->name_space, "match entry namespace");
    if (wrong.ok() && !service->partition.empty() && base::to_lower(service->partition) != "default")
      wrong = invalid_argument("Invalid match entry partition " + base::go_quote(service->partition) +
                               ": Partitions is a Consul Enterprise feature");
    query.names.push_back(service->name);
    spellings.emplace_back(param.value);
  }
  if (query.names.empty()) return std::move(reply).text(500, "required query parameter 'name' not set");
  if (!wrong.ok()) {
    http1::Response response = reply.response(500);
    add_meta(response.headers, Meta{});
    set_text(response, std::string(wrong.message()));
    return std::move(reply).send(std::move(response));
  }
  params.read.filter.clear();
  if (spellings != query.names) {  // clients look the lists up by the names that they sent
    params.rewrite = [spellings](model::Value& value) {
      auto& lists = std::get<model::IntentionLists>(value);
      for (std::size_t at = 0; at < lists.size() && at < spellings.size(); ++at)
        lists[at].first = spellings[at];
    };
  }
  show(request, std::move(reply), std::move(query), std::move(params), kMatches);
}

/// GET /v1/connect/intentions/check: whether `source` may connect to `destination`.
void connect_intentions_check(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  auto ends = require_ends(request, Empty::kAllowed);
  if (!ends.ok()) return std::move(reply).fail(ends.status());
  const std::string_view type = request.params.get("source-type");
  if (!type.empty() && type != "consul")
    return std::move(reply).text(500, "unsupported SourceType: " + base::go_quote(type));
  params.read.min_index = 0;
  params.read.filter.clear();
  ask(request.context, std::move(reply),
      model::MatchIntentions{false, {ends->destination.name}, model::MatchIntentions::Purpose::kJudge},
      std::move(params.read),
      [source = ends->source.name, &options = request.context.options](Reply held,
                                                                       const Result<model::Answer>& answer) {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        const auto& lists = std::get<model::IntentionLists>(answer->value());
        const model::Intention* const decisive = model::find_decisive(lists.front().second, source);
        std::string json;
        codec::JsonWriter writer(json, held.style());
        writer.begin_object();
        writer.field("Allowed", decisive == nullptr ? options.intentions_default_allow()
                                                    : model::allows_connections(*decisive));
        writer.end_object();
        std::move(held).json(std::move(json));
      });
}

constexpr Route kIntentionsRoutes[] = {
    {"/v1/connect/intentions", kGetPost, connect_intentions},
    {"/v1/connect/intentions/", kGetPutDelete, connect_intention},
    {"/v1/connect/intentions/check", kGet, connect_intentions_check},
    {"/v1/connect/intentions/exact", kGetPutDelete, connect_intentions_exact},
    {"/v1/connect/intentions/match", kGet, connect_intentions_match},
};

}  // namespace

std::span<const Route> intentions_routes() { return kIntentionsRoutes; }

}  // namespace discovery::http::v1
