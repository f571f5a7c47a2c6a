// /v1/watch: any number of watches on one connection (docs/reference/watch-stream.md).

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/audit/entry.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/http/live/watch_streams.h"
#include "lib/frontend/http/path.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"

namespace discovery::http::v1 {
namespace {

using live::WatchStreams;

constexpr std::size_t kMaxWatchChanges = 4096;  // additions, and removals, of one request
constexpr std::size_t kMaxWatchPath = 8192;

/// The routes whose endpoints end in show(), and need no permission beyond those of their query.
constexpr std::array<std::string_view, 14> kWatchableRoutes = {"/v1/kv/",
                                                               "/v1/health/service/",
                                                               "/v1/health/connect/",
                                                               "/v1/health/ingress/",
                                                               "/v1/health/node/",
                                                               "/v1/health/checks/",
                                                               "/v1/health/state/",
                                                               "/v1/catalog/nodes",
                                                               "/v1/catalog/services",
                                                               "/v1/catalog/service/",
                                                               "/v1/catalog/connect/",
                                                               "/v1/session/info/",
                                                               "/v1/session/list",
                                                               "/v1/session/node/"};

struct WatchAddition {
  std::uint64_t id = 0;
  std::string path;
  std::string version;
};
template <class Archive>
void describe(Archive& archive, WatchAddition& addition) {
  archive.field("ID", addition.id);
  archive.field("Path", addition.path);
  archive.field("Version", addition.version);
}

struct WatchChanges {
  std::vector<WatchAddition> add;
  std::vector<std::uint64_t> remove;
};
template <class Archive>
void describe(Archive& archive, WatchChanges& changes) {
  archive.field("Add", changes.add);
  archive.field("Remove", changes.remove);
}

struct WatchRefusal {
  std::uint64_t id = 0;
  std::int64_t status = 400;
  std::string error{};
};
template <class Archive>
void describe(Archive& archive, const WatchRefusal& refusal) {
  archive.field("ID", refusal.id);
  archive.field("Status", refusal.status);
  archive.field("Error", refusal.error);
}

/// Takes the response of an endpoint that only parses its request.
class ParsingExchange final : public http1::Exchange {
 public:
  const http1::Response& response() const { return response_; }

  void send(http1::Response&& response) override { response_ = std::move(response); }
  void start_stream(http1::Response&& /*head*/) override {}
  void write(http1::Body&& /*piece*/, UniqueFunction<void(Status)> /*done*/) override {}
  void finish() override {}
  void abandon() noexcept override {}
  void on_disconnect(UniqueFunction<void()> /*callback*/) override {}
  bool disconnected() const noexcept override { return false; }
  bool on_connection_end(std::weak_ptr<http1::EndListener> /*listener*/) override { return false; }

 private:
  http1::Response response_;
};

const Route* find_watchable_route(std::string_view path) {
  const auto* const pattern = std::find_if(
      kWatchableRoutes.begin(), kWatchableRoutes.end(),
      [&](std::string_view each) { return each.ends_with('/') ? path.starts_with(each) : path == each; });
  if (pattern == kWatchableRoutes.end()) return nullptr;
  const std::span<const Route> all = routes();
  return &*std::find_if(all.begin(), all.end(),
                        [&](const Route& route) { return route.pattern == *pattern; });
}

/// Lets the endpoint of `wanted.path` fill in `wanted.read`, with the caller of `outer`.
std::optional<WatchRefusal> parse_watch(const Request& outer, WatchStreams::Wanted& wanted) {
  const auto refusal = [&](std::string error, int status = 400) {
    return WatchRefusal{wanted.number, status, std::move(error)};
  };
  if (wanted.path.size() > kMaxWatchPath)
    return refusal("the path is longer than " + std::to_string(kMaxWatchPath) + " bytes");
  if (outer.own_token().size() > kMaxWatchPath) return refusal("ACL not found", 403);
  const Target target = split_target(wanted.path);
  const std::string token(outer.own_token());
  const std::array<http1::Header, 3> headers = {{{"X-Consul-Token", token},
                                                 {"X-Consul-Namespace", outer.headers.name_space},
                                                 {"X-Consul-Partition", outer.headers.partition}}};
  http1::Request message{.method = "GET", .target = wanted.path, .headers = headers};
  Request request(outer.context, message);
  std::string path;
  if (!append_unescaped(path, target.path, false) || !is_clean(path) ||
      (outer.context.options.refuse_unprintable_paths && !is_printable(path)) ||
      request.params.parse(target.query) != Params::Problem::kNone)
    return refusal("the path is malformed");
  const Route* const route = find_watchable_route(path);
  if (route == nullptr) return refusal(base::go_quote(path) + " cannot be watched; use a blocking query");
  if (is_blocked(outer.context, path)) return refusal(kBlockedEndpoint, 403);
  for (const char* name : {"index", "wait", "raw", "pretty", "token", "after", "limit"}) {
    if (request.params.has(name)) return refusal(std::string("a watch cannot have the parameter ") + name);
  }
  request.path = path;
  request.tail = request.path.substr(route->pattern.size());
  request.watched = &wanted.read;
  ParsingExchange exchange;
  route->endpoint(request, Reply(outer.context, http1::Responder(exchange), false, false));
  if (wanted.read.view == nullptr)
    return refusal(std::string(exchange.response().body.view()), exchange.response().status);
  wanted.share = outer.share;
  if (outer.audit) wanted.entry = outer.audit->sibling({.target = std::string(request.tail)});
  wanted.uses_default_token = token.empty();
  return std::nullopt;
}

/// GET /v1/watch: opens a stream. Each `path` adds a watch; these are numbered from 1.
void watch_open(Request& request, Reply reply) {
  std::vector<WatchStreams::Wanted> initial;
  for (const Params::Param& param : request.params) {
    if (param.name != "path") continue;
    initial.push_back({static_cast<std::uint32_t>(initial.size() + 1), std::string(param.value)});
    if (auto refusal = parse_watch(request, initial.back()))
      return std::move(reply).text(static_cast<int>(refusal->status), std::move(refusal->error));
  }
  WatchStreams& streams = request.context.watches;
  streams.free_failed_watches();
  std::size_t places = 0;
  for (const WatchStreams::Wanted& wanted : initial) places += wanted.places();
  if (const Status status = streams.admit(request.share, places); !status.ok())
    return std::move(reply).over_limit(429, "watch_streams", status.message());
  live::Stream& stream = streams.open(std::move(reply));
  for (WatchStreams::Wanted& wanted : initial)
    (void)streams.add(stream, std::move(wanted));  // admitted above
  stream.send();
}

/// Nothing is changed unless this succeeds.
Status check_watch_changes(const WatchChanges& changes, const live::Stream& stream) {
  if (changes.add.size() > kMaxWatchChanges || changes.remove.size() > kMaxWatchChanges)
    return invalid_argument("Add and Remove can each have at most " + std::to_string(kMaxWatchChanges) +
                            " items");
  std::set<std::uint64_t> ids;
  for (const WatchAddition& addition : changes.add) {
    if (addition.id == 0 || addition.id > UINT32_MAX)
      return invalid_argument("ID must be between 1 and 4294967295");
    if (!ids.insert(addition.id).second ||
        stream.source_of(static_cast<std::uint32_t>(addition.id)) != nullptr)
      return invalid_argument("the ID " + std::to_string(addition.id) + " is in use");
  }
  return {};
}

/// Makes the removals, except for watches whose version an addition names. Returns those.
std::vector<std::uint32_t> remove_unless_resumed(const WatchChanges& changes, live::Stream& stream) {
  std::set<std::string_view> named;
  for (const WatchAddition& addition : changes.add) named.insert(live::WatchSource::id_in(addition.version));
  std::vector<std::uint32_t> resumed;
  for (const std::uint64_t id : changes.remove) {
    const auto number = static_cast<std::uint32_t>(id);
    const live::WatchSource* const source = number == id ? stream.source_of(number) : nullptr;
    if (source != nullptr) named.contains(source->id()) ? resumed.push_back(number) : stream.erase(number);
  }
  return resumed;
}

/// POST /v1/watch/:stream: removes and adds watches, and lists the additions that were refused.
void watch_change(Request& request, Reply reply) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  WatchStreams& streams = request.context.watches;
  streams.free_failed_watches();
  live::Stream* const stream = streams.find(request.tail);
  if (stream == nullptr) return std::move(reply).text(404, "unknown stream ID");
  WatchChanges changes;
  Status status = decode_body(request, changes);
  if (status.ok()) status = check_watch_changes(changes, *stream);
  if (!status.ok()) return std::move(reply).refuse(status);

  const std::vector<std::uint32_t> resumed = remove_unless_resumed(changes, *stream);
  std::vector<WatchRefusal> refusals;
  for (WatchAddition& addition : changes.add) {
    WatchStreams::Wanted wanted{static_cast<std::uint32_t>(addition.id), std::move(addition.path),
                                std::move(addition.version)};
    if (auto refusal = parse_watch(request, wanted)) {
      refusals.push_back(*std::move(refusal));
    } else if (const Status added = streams.add(*stream, std::move(wanted)); !added.ok()) {
      refusals.push_back({addition.id, 429, added.message()});
    }
  }
  for (const std::uint32_t number : resumed) stream->erase(number);
  stream->send();
  std::string json;
  codec::append_json(json, refusals, reply.style());
  std::move(reply).json(std::move(json));
}

bool are_watches_crowded(const Context& context) { return context.watches.is_crowded(); }

constexpr Route kWatchRoutes[] = {
    {"/v1/watch", kGet, watch_open, {.valid_token = true, .stays_open = true}},
    {"/v1/watch/", kPost, watch_change, {.is_crowded = are_watches_crowded}},
};

}  // namespace

std::span<const Route> watch_routes() { return kWatchRoutes; }

}  // namespace discovery::http::v1
