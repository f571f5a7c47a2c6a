// /v1/config: configuration entries.

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/config/config_entry.h"

namespace discovery::http::v1 {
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
  request.apply(model::ConfigEntryCommand{*verb, std::move(entry)}, call_of_all(request))
      .then([reply = std::move(reply),
             compares = *verb == ConfigVerb::kDeleteIfIndex](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        const char* const result = outcome->result ? "true" : "false";
        std::move(reply).json(compares ? result : "{}");
      });
}

/// PUT /v1/config: sets one; with `cas` only if its index is still that.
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

/// GET /v1/config/:kind: all of a kind; with /:name one. DELETE: the latter goes.
void config_entries(Request& request, Reply reply) {
  if (request.method == Method::kDelete) return delete_entry(request, std::move(reply));
  show_entries(request, std::move(reply));
}

constexpr Route kConfigRoutes[] = {
    {"/v1/config", kPut, config_apply},
    {"/v1/config/", kGetDelete, config_entries},
};

}  // namespace

std::span<const Route> config_routes() { return kConfigRoutes; }

}  // namespace discovery::http::v1
