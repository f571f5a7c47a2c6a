#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/frontend/http/v1/endpoints.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/write.h"
#include "lib/model/cluster/federation.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/discovery_chain.h"

namespace discovery::http::v1 {
namespace {

namespace shapes = model::shapes;

constexpr model::ShapeField kGatewayFields[] = {shapes::text("Mode")};
constexpr model::Shape kGateway{kGatewayFields};
/// What a chain is compiled with instead of what the entries say.
constexpr model::ShapeField kOverrideFields[] = {shapes::record("OverrideMeshGateway", kGateway),
                                                 shapes::text("OverrideProtocol"),
                                                 shapes::duration("OverrideConnectTimeout")};
constexpr model::Shape kOverrides{kOverrideFields};

void render_chain(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const auto& chains = std::get<model::DiscoveryChains>(value);
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  writer.field("Chain", chains.empty() ? nullptr : chains.front());
  writer.end_object();
}

constexpr View kChain{.render = render_chain, .caching = Caching::kBackground};

/// Reads the body of a request for a chain. kInvalidArgument.
Status read_overrides(std::string_view body, model::CompileChain& query) {
  auto json = codec::parse_json(body);
  if (!json.ok()) return json.status();
  std::vector<std::string> unknown;  // is not looked at
  const Result<hcl::Value> content = model::read_content(json->root(), kOverrides, unknown);
  if (!content.ok()) return content.status();
  const model::Part overrides(kOverrides, &*content);
  query.protocol = overrides.text("OverrideProtocol");
  query.connect_timeout = overrides.duration("OverrideConnectTimeout");
  if (const model::Part gateway = overrides.record("OverrideMeshGateway"))
    query.mesh_gateway = gateway.text("Mode");
  return {};
}

bool is_gateway_mode(std::string_view mode) {
  return mode.empty() || mode == "none" || mode == "local" || mode == "remote";
}

/// A service, and the addresses that are to be its own.
struct AddressesBody {
  std::string datacenter;
  std::string service;
  std::vector<std::string> addresses;
};
template <class Archive>
void describe(Archive& archive, AddressesBody& body) {
  archive.field("Datacenter", body.datacenter);
  archive.field("Service", body.service);
  archive.field("ManualVIPs", body.addresses);
}

/// A service that lost an address.
struct Loser {
  const std::string& name;
};
template <class Archive>
void describe(Archive& archive, const Loser& loser) {
  archive.field("ServiceName", model::ServiceKey{loser.name});
  archive.field("Peer", std::string_view());
}

std::string show_losers(const model::Outcome& outcome, codec::JsonStyle style) {
  const auto* names = outcome.details ? std::get_if<model::Names>(&outcome.details->value()) : nullptr;
  std::vector<Loser> losers;
  if (names != nullptr) {
    for (const std::string& name : *names) losers.push_back({name});
  }
  std::string json;
  codec::JsonWriter writer(json, style);
  writer.begin_object();
  writer.field("Found", outcome.result);
  writer.field("UnassignedFrom", losers, {.null_if_empty = true});
  writer.end_object();
  return json;
}

}  // namespace

void discovery_chain(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing chain name")) return;
  model::CompileChain query{.service = std::string(request.tail),
                            .datacenter = std::string(request.params.get("compile-dc"))};
  if (request.method == Method::kPost) {
    if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
    if (Status status = read_overrides(request.message.body, query); !status.ok())
      return std::move(reply).text(400, "Request decoding failed: " + std::string(status.message()));
    if (!is_gateway_mode(query.mesh_gateway))
      return std::move(reply).text(400, "Invalid OverrideMeshGateway.Mode parameter");
  }
  params.read.filter.clear();
  show(request, std::move(reply), std::move(query), std::move(params), kChain);
}

void service_virtual_ip(Request& request, Reply reply) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  AddressesBody body;
  if (Status status = decode_body(request, body); !status.ok()) return std::move(reply).refuse(status);
  Call call{.token = request.token(), .datacenter = std::move(body.datacenter)};
  request.context.backend
      .apply(model::VirtualAddressCommand{std::move(body.service), std::move(body.addresses)},
             std::move(call))
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        std::string json = show_losers(*outcome, reply.style());
        std::move(reply).json(std::move(json));
      });
}

// --- config ------------------------------------------------------------------------------------------------

namespace {

using model::ConfigVerb;

bool has_none(const model::Value& value) {
  const auto* entries = std::get_if<model::ConfigEntries>(&value);
  return entries == nullptr || entries->empty();
}

void render_entry(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::append_json(out, std::get<model::ConfigEntries>(value).front(), style);
}

constexpr View kEntriesOfKind{
    .render = render_as<model::ConfigEntries>, .shows_consistency = false, .meta_with_errors = false};
constexpr View kEntry{.render = render_entry,
                      .is_missing = has_none,
                      .shows_consistency = false,
                      .meta_with_errors = false,
                      .shares_bytes = false};

/// What is wrong with a body, or with what it says.
void refuse_body(Reply reply, const Status& status) {
  std::move(reply).text(400, "Request decoding failed: " + std::string(status.message()));
}

/// With `cas` the verb that compares, and the index in `entry`. kInvalidArgument.
Result<ConfigVerb> read_cas(const Request& request, model::ConfigEntry& entry, ConfigVerb always,
                            ConfigVerb if_index) {
  const std::string_view cas = request.params.get("cas");
  if (cas.empty()) return always;
  const auto index = base::parse_go_uint(cas);
  if (!index.ok()) return index.status();
  entry.index.modify = *index;
  return if_index;
}

/// All datacenters have the same entries: they are written where the first is.
Call call_of_all(const Request& request) { return {.token = request.token()}; }

struct EntryPath {
  std::string kind;
  std::string name;
  bool has_name;
};
EntryPath read_path(const Request& request) {
  const std::size_t slash = request.tail.find('/');
  if (slash == std::string_view::npos) return {std::string(request.tail), "", false};
  return {std::string(request.tail.substr(0, slash)), std::string(request.tail.substr(slash + 1)), true};
}

void show_entries(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  const EntryPath path = read_path(request);
  if ((path.has_name || !path.kind.empty()) && model::find_config_kind(path.kind) == nullptr)
    return std::move(reply).text(500, model::unknown_config_kind(path.kind));
  if (path.has_name) {
    params.read.filter.clear();
    return show(
        request, std::move(reply), model::GetConfigEntry{path.kind, path.name}, std::move(params), kEntry,
        "Config entry not found for " + base::go_quote(path.kind) + " / " + base::go_quote(path.name));
  }
  if (!params.read.filter.empty() && path.kind != model::kServiceDefaults) {
    return std::move(reply).text(500, "filtering not supported for config entry kind=" + path.kind);
  }
  show(request, std::move(reply), model::ListConfigEntries{path.kind}, std::move(params), kEntriesOfKind);
}

void delete_entry(Request& request, Reply reply) {
  const EntryPath path = read_path(request);
  if (!path.has_name) return std::move(reply).text(404, "Must provide both a kind and name to delete");
  const model::ConfigKind* const kind = model::find_config_kind(path.kind);
  if (kind == nullptr) return std::move(reply).text(400, model::unknown_config_kind(path.kind));
  const bool is_mesh = path.kind == model::kMesh;  // there is one, whatever it is called
  auto entry = std::make_shared<model::ConfigEntry>(
      model::make_config_entry(*kind, is_mesh ? std::string(kind->only_name) : path.name));
  const auto verb = read_cas(request, *entry, ConfigVerb::kDelete, ConfigVerb::kDeleteIfIndex);
  if (!verb.ok()) return std::move(reply).fail(verb.status());
  request.context.backend.apply(model::ConfigEntryCommand{*verb, std::move(entry)}, call_of_all(request))
      .then([reply = std::move(reply),
             compares = *verb == ConfigVerb::kDeleteIfIndex](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        const char* const result = outcome->result ? "true" : "false";
        std::move(reply).json(compares ? result : "{}");
      });
}

}  // namespace

void config_apply(Request& request, Reply reply) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  auto body = codec::parse_json(request.message.body);
  if (!body.ok()) return refuse_body(std::move(reply), body.status());
  auto entry = model::read_config_entry(body->root());
  if (!entry.ok()) return refuse_body(std::move(reply), entry.status());
  const auto verb = read_cas(request, *entry, ConfigVerb::kSet, ConfigVerb::kSetIfIndex);
  if (!verb.ok()) return std::move(reply).fail(verb.status());
  apply(request, std::move(reply),
        model::ConfigEntryCommand{*verb, std::make_shared<const model::ConfigEntry>(*std::move(entry))},
        call_of_all(request), Outcomes::kResult);
}

void config_entries(Request& request, Reply reply) {
  if (request.method == Method::kDelete) return delete_entry(request, std::move(reply));
  show_entries(request, std::move(reply));
}

// --- federation --------------------------------------------------------------------------------------------

namespace {

void write_gateways(codec::JsonWriter& writer, const std::vector<model::CheckServiceNode>& gateways) {
  writer.begin_array();
  for (const model::CheckServiceNode& row : gateways) {
    writer.element();
    writer.begin_object();
    writer.field("Node", row.node);
    writer.key("Service");
    writer.value(ServiceRow{*row.service});
    writer.key("Checks");
    writer.begin_array();
    for (const model::CheckPtr& check : row.checks) {
      writer.element();
      writer.value(CheckRow{*check});
    }
    writer.end_array();
    writer.end_object();
  }
  writer.end_array();
}

void write_state(codec::JsonWriter& writer, const model::FederationState& state) {
  writer.begin_object();
  writer.field("Datacenter", state.datacenter);
  if (!state.mesh_gateways.empty()) {
    writer.key("MeshGateways");
    write_gateways(writer, state.mesh_gateways);
  }
  writer.field("UpdatedAt", state.updated_at);
  writer.field("PrimaryModifyIndex", state.primary_modify_index);
  writer.field("CreateIndex", state.index.create);
  writer.field("ModifyIndex", state.index.modify);
  writer.end_object();
}

void render_states(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_array();
  if (const auto* states = std::get_if<model::FederationStates>(&value)) {
    for (const model::FederationStatePtr& state : *states) {
      writer.element();
      write_state(writer, *state);
    }
  }
  writer.end_array();
}

/// An object: datacenters, each with its gateways.
void render_gateways(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  if (const auto* states = std::get_if<model::FederationStates>(&value)) {
    for (const model::FederationStatePtr& state : *states) {
      if (state->mesh_gateways.empty()) continue;
      writer.key(state->datacenter);
      write_gateways(writer, state->mesh_gateways);
    }
  }
  writer.end_object();
}

constexpr View kStates{.render = render_states, .shows_consistency = false};
constexpr View kGateways{.render = render_gateways, .shows_consistency = false, .shares_bytes = false};

bool parse_federation_read(const Request& request, Reply& reply, ReadParams& params) {
  const Status status = parse_read(request, params);
  if (!status.ok()) std::move(reply).refuse(status);
  params.read.filter.clear();
  params.read.near.clear();
  return status.ok();
}

}  // namespace

void federation_states(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_federation_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListFederationStates{}, std::move(params), kStates);
}

void federation_gateways(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_federation_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListFederationStates{}, std::move(params), kGateways);
}

void federation_state(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(400, "Missing datacenter name");
  ReadParams params;
  if (!parse_federation_read(request, reply, params)) return;
  ask(request.context, std::move(reply), model::ListFederationStates{std::string(request.tail)},
      std::move(params.read), [](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return fail_with_meta(std::move(held), answer.status());
        const auto& states = rows_in<model::FederationStates>(*answer);
        if (states.empty()) return std::move(held).empty(404);
        std::string json;
        codec::JsonWriter writer(json, held.style());
        writer.begin_object();
        writer.key("State");
        write_state(writer, *states.front());
        write_query_meta(writer, answer->meta, {});
        writer.end_object();
        send_json(std::move(held), answer->meta, std::move(json));
      });
}

}  // namespace discovery::http::v1
