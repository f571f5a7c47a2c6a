#include "lib/frontend/http/read.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/http/rendering.h"
#include "lib/frontend/http/watched_read.h"
#include "lib/model/catalog/prepared_query.h"

namespace discovery::http {
namespace {

constexpr std::string_view kNoNamespaces = " - Namespaces are a Consul Enterprise feature";
constexpr std::string_view kNoPartitions = " - Partitions are a Consul Enterprise feature";

Status parse_cache_control(std::string_view header, ReadParams& params) {
  const std::string lower = base::to_lower(header);
  for (std::string_view part : base::split(lower, ',')) {
    part = base::trim(part);
    if (part == "must-revalidate") params.must_revalidate = true;
    const bool max_age = part.starts_with("max-age=");
    if (!max_age && !part.starts_with("stale-if-error=")) continue;
    const auto seconds = base::parse_go_atoi(part.substr(part.find('=') + 1));
    if (!seconds.ok()) return invalid_argument("Invalid Cache-Control header.");
    if (max_age && *seconds == 0) params.must_revalidate = true;
  }
  return {};
}

/// Gives records of other datacenters their addresses in the network between datacenters.
struct Translation {
  const std::string& here;
  bool changed = false;

  bool is_far(const model::NodePtr& node) const {
    return node && !node->datacenter.empty() && node->datacenter != here;
  }
  void operator()(model::NodePtr& node) {
    const model::Text* const wan = is_far(node) ? node->tagged_addresses.find("wan") : nullptr;
    if (wan == nullptr || wan->empty()) return;
    auto copy = std::make_shared<model::Node>(*node);
    copy->address = *wan;
    node = std::move(copy);
    changed = true;
  }
  void operator()(model::ServicePtr& service) {
    const auto wan = service->tagged_addresses.find("wan");
    if (wan == service->tagged_addresses.end()) return;
    auto copy = std::make_shared<model::ServiceInstance>(*service);
    if (!wan->second.address.empty()) copy->address = wan->second.address;
    if (wan->second.port != 0) copy->port = wan->second.port;
    service = std::move(copy);
    changed = true;
  }
  void operator()(model::QueryExecutionPtr& found) {
    auto copy = std::make_shared<model::QueryExecution>(*found);
    (*this)(copy->nodes);
    found = std::move(copy);
  }
  void operator()(model::CheckServiceNodes& list) {
    if (std::none_of(list.begin(), list.end(), [this](const auto& row) { return is_far(row.node); })) return;
    std::vector<model::CheckServiceNode> rows = list.to_vector();
    (*this)(rows);
    list = std::move(rows);
  }
  template <class Row>
  void operator()(std::vector<Row>& rows) {
    for (Row& row : rows) (*this)(row);
  }
  template <class Row>
  void operator()(Row& row) {
    if constexpr (requires { is_far(row.node); }) {
      if (!is_far(row.node)) return;
      (*this)(row.node);
      if constexpr (requires { row.service; }) (*this)(row.service);
      if constexpr (requires { row.services; }) (*this)(row.services);
    }
  }
};

/// A read that is under way, and how its answer is to be shown.
struct Showing {
  /// What is asked again, of the leader, when an answer is too stale.
  struct Again {
    model::Query query;
    model::Read read;
    Duration max_stale;
  };
  /// What is asked besides.
  struct Besides {
    Supplement supplement;
    model::Read read;
  };

  Context& context;
  const View& view;
  Consistency consistency;
  bool streaming;
  bool has_token = false;  ///< only who names one is told that something is hidden from him
  std::optional<bool> cache_hit{};
  std::string refusal{};
  std::unique_ptr<Again> again{};
  std::unique_ptr<Besides> besides{};
  bool filtered = false;
  std::function<void(model::Value&)> rewrite{};

  std::string_view backend() const { return streaming ? "streaming" : kBlockingQuery; }
  void fail(Reply reply, const Status& failure) const;
  void answer(Reply reply, const model::Answer& answer) &&;
  void supplement(Reply reply, const model::Answer& first) &&;
  void send(Reply reply, const Meta& meta, const Rendered* body) const;
};

void Showing::fail(Reply reply, const Status& failure) const {
  if (reply.drop_if_gone(failure)) return;
  http1::Response response = reply.response(http_status(failure, {view.invalid_argument}));
  if (view.meta_with_errors) add_meta(response.headers, Meta{});
  set_text(response, std::string(failure.message()));
  std::move(reply).send(std::move(response));
}

void Showing::answer(Reply reply, const model::Answer& answer) && {
  if (besides) return std::move(*this).supplement(std::move(reply), answer);
  filtered = has_token && answer.shared->filtered();
  const bool missing = view.is_missing == nullptr ? !refusal.empty() : view.is_missing(answer.value());
  if (missing && view.missing_fails) return fail(std::move(reply), {Code::kNotFound, refusal});
  if (missing) return send(std::move(reply), answer.meta, nullptr);
  const Format format{reply.pretty(), reply.takes_gzip()};
  // Elsewhere than on the loop nobody is kept waiting.
  if (!context.env.on_loop() || !takes_long(*answer.shared, view, format)) {
    const Result<Rendered> rendered = render(*answer.shared, view, format);
    if (!rendered.ok()) return fail(std::move(reply), rendered.status());
    return send(std::move(reply), answer.meta, &*rendered);
  }
  const View& shown = view;
  Renderings& renderings = *context.renderings;
  renderings.start(answer.shared, shown, format,
                   [showing = std::move(*this), reply = std::move(reply),
                    meta = answer.meta](Result<Rendered> rendered) mutable {
                     if (!rendered.ok()) return showing.fail(std::move(reply), rendered.status());
                     showing.send(std::move(reply), meta, &*rendered);
                   });
}

void Showing::supplement(Reply reply, const model::Answer& first) && {
  const auto asked = std::move(besides);
  asked->read.consistency = consistency;
  const Format format{reply.pretty(), reply.takes_gzip()};
  Context& where = context;
  asked->supplement(
      where, asked->read, format, first,
      [showing = std::move(*this), reply = std::move(reply)](Result<model::Answer> whole) mutable {
        if (!whole.ok()) return showing.fail(std::move(reply), whole.status());
        std::move(showing).answer(std::move(reply), *whole);
      });
}

/// Without a body there is a refusal, or nothing to be shown.
void Showing::send(Reply reply, const Meta& meta, const Rendered* body) const {
  http1::Response response = reply.response();
  add_caching(response.headers, cache_hit, meta);
  if (filtered) response.headers.add(kFilteredHeader, "true");
  if (view.shows_meta && (view.meta_when_missing || body != nullptr || !refusal.empty())) {
    Meta shown = meta;
    shown.known_leader = meta.known_leader && !streaming;  // a stream does not tell
    add_meta(response.headers, shown, backend());
    if (view.shows_consistency)
      response.headers.add("X-Consul-Effective-Consistency", to_string(consistency));
  }
  if (body == nullptr) {
    response.status = view.is_missing == nullptr ? 400 : 404;
    set_text(response, refusal);
  } else {
    response.headers.add("Content-Type", kJsonType);
    response.body = context.renderings->freed_by_worker(body->bytes);
    if (body->compressed) response.headers.add("Content-Encoding", "gzip");
  }
  std::move(reply).send_as_is(std::move(response));
}

Showing begin_showing(Request& request, const model::Query& query, const ReadParams& params,
                      const View& view) {
  const model::Read& read = params.read;
  Showing showing{.context = request.context,
                  .view = view,
                  .consistency = read.consistency,
                  .streaming = view.streams && request.context.options.use_streaming_backend &&
                               read.near.empty() && (params.cached || read.min_index > 0),
                  .has_token = !acl::is_anonymous(read.call.token)};
  showing.rewrite = params.rewrite;
  showing.cache_hit = note_caching(request.context, query, params, view.caching);
  if (params.max_stale > Duration::zero() && read.consistency == Consistency::kStale) {
    showing.again = std::make_unique<Showing::Again>(Showing::Again{query, read, params.max_stale});
  }
  return showing;
}

/// Asks, and once more of the leader if the answer is staler than the caller bears.
void ask_and_show(Reply reply, model::Query query, model::Read read, Showing showing) {
  Context& context = showing.context;
  ask(context, std::move(reply), std::move(query), std::move(read),
      [showing = std::move(showing)](Reply held, Result<model::Answer> answer) mutable {
        if (!answer.ok()) return showing.fail(std::move(held), answer.status());
        if (showing.again && answer->meta.last_contact > showing.again->max_stale) {
          const auto again = std::move(showing.again);
          again->read.consistency = showing.consistency = Consistency::kDefault;
          again->read.accept_last_known = false;
          return ask_and_show(std::move(held), std::move(again->query), std::move(again->read),
                              std::move(showing));
        }
        if (showing.context.options.translate_addresses)
          answer = translate_addresses(showing.context, *std::move(answer));
        if (showing.rewrite) {
          model::Value value = answer->value();
          showing.rewrite(value);
          answer->shared = std::make_shared<const model::SharedAnswer>(std::move(value), nullptr,
                                                                       answer->shared->filtered());
        }
        std::move(showing).answer(std::move(held), *answer);
      });
}

}  // namespace

Status check_namespace(const Request& request) {
  if (!request.headers.name_space.empty()) {
    return invalid_argument("Invalid header: \"X-Consul-Namespace\"" + std::string(kNoNamespaces));
  }
  if (!request.params.get("ns").empty()) {
    return invalid_argument("Invalid query parameter: \"ns\"" + std::string(kNoNamespaces));
  }
  if (!request.headers.partition.empty()) {
    return invalid_argument("Invalid header: \"X-Consul-Partition\"" + std::string(kNoPartitions));
  }
  if (!request.params.get("partition").empty()) {
    return invalid_argument("Invalid query parameter: \"partition\"" + std::string(kNoPartitions));
  }
  return {};
}

Status parse_consistency(const Request& request, ReadParams& params) {
  const Options& options = request.context.options;
  const bool consistent = request.params.has("consistent");
  bool stale = request.params.has("stale");
  params.cached = options.use_cache && request.params.has("cached");
  bool unspecified = !consistent && !stale && !params.cached && !request.params.has("leader");
  if (const std::string_view text = request.params.get("max_stale"); !text.empty()) {
    const auto max_stale = base::parse_go_duration(text);
    if (!max_stale.ok()) return invalid_argument("Invalid max_stale value " + base::go_quote(text));
    params.max_stale = std::max(*max_stale, Duration::zero());
    if (params.max_stale > Duration::zero()) {
      stale = true;
      unspecified = false;
    }
  }
  if (unspecified && options.discovery_max_stale > Duration::zero() &&
      (request.path.starts_with("/v1/catalog") || request.path.starts_with("/v1/health"))) {
    stale = true;
    params.max_stale = options.discovery_max_stale;
  }
  if (stale && consistent) {
    return invalid_argument("Cannot specify ?stale with ?consistent, conflicting semantics.");
  }
  if (params.cached && consistent) {
    return invalid_argument("Cannot specify ?cached with ?consistent, conflicting semantics.");
  }
  if (stale) params.read.consistency = Consistency::kStale;
  if (consistent) params.read.consistency = Consistency::kConsistent;
  if (request.headers.cache_control.empty()) return {};
  return parse_cache_control(request.headers.cache_control, params);
}

Status parse_wait(const Request& request, model::Read& read) {
  if (const std::string_view text = request.params.get("wait"); !text.empty()) {
    const auto wait = base::parse_go_duration(text);
    if (!wait.ok()) return invalid_argument("Invalid wait time");
    read.wait = std::clamp(*wait, Duration::zero(), request.context.options.max_query_time);
  }
  if (const std::string_view text = request.params.get("index"); !text.empty()) {
    const auto index = base::parse_go_uint(text);
    if (!index.ok()) return invalid_argument("Invalid index");
    read.min_index = *index;
  }
  return {};
}

Status parse_read(const Request& request, ReadParams& params) {
  // Most requests have no parameters, and the order of the checks is that of their messages.
  if (Status status = parse_consistency(request, params); !status.ok()) return status;
  if (Status status = parse_wait(request, params.read); !status.ok()) return status;
  params.read.call = request.call();
  if (request.params.empty()) return {};
  params.read.accept_last_known =
      !params.must_revalidate && (params.cached || params.read.consistency == Consistency::kStale);
  params.read.filter = request.params.get("filter");
  const std::string_view near = request.params.get("near");
  params.read.near = near == "_agent" ? request.context.options.node_name : near;
  return {};
}

model::Labels parse_node_meta(const Request& request) {
  model::Labels labels;
  for (const Params::Param& param : request.params) {
    if (param.name != "node-meta") continue;
    const std::size_t colon = std::min(param.value.find(':'), param.value.size());
    labels.set(std::string(param.value.substr(0, colon)),
               std::string(param.value.substr(std::min(colon + 1, param.value.size()))));
  }
  return labels;
}

void show(Request& request, Reply reply, model::Query query, ReadParams params, const View& view,
          std::string_view refusal) {
  if (request.watched != nullptr) {
    if (!refusal.empty()) return std::move(reply).text(400, std::string(refusal));
    // A watch cannot fall back on the leader when a result is too stale, so it starts there.
    if (params.max_stale > Duration::zero()) params.read.consistency = Consistency::kDefault;
    *request.watched = {std::move(query), std::move(params.read), &view};
    return std::move(reply).empty();
  }
  request.note_read(query);
  Showing showing = begin_showing(request, query, params, view);
  showing.refusal = refusal;
  ask_and_show(std::move(reply), std::move(query), std::move(params.read), std::move(showing));
}

void show(Request& request, Reply reply, model::Query query, ReadParams params,
          const SupplementedView& view) {
  request.note_read(query);
  Showing showing = begin_showing(request, query, params, view.view);
  model::Read besides;
  besides.accept_last_known = params.read.accept_last_known;
  besides.call = params.read.call;
  showing.besides = std::make_unique<Showing::Besides>(Showing::Besides{view.supplement, std::move(besides)});
  ask_and_show(std::move(reply), std::move(query), std::move(params.read), std::move(showing));
}

bool may_last(const model::Query& query, const model::Read& read) {
  if (const auto* txn = std::get_if<model::ReadTxn>(&query)) {
    return std::any_of(txn->operations.begin(), txn->operations.end(), model::reads_tree);
  }
  return read.min_index > 0 || !read.filter.empty() ||
         std::holds_alternative<model::ListKeysWithValues>(query) ||
         std::holds_alternative<model::ListKeys>(query);
}

std::stop_token stop_on_disconnect(Reply& reply) {
  std::stop_source source;
  std::stop_token token = source.get_token();
  reply.on_disconnect([source]() mutable { source.request_stop(); });
  return token;
}

std::string_view to_string(Consistency consistency) {
  switch (consistency) {
    case Consistency::kConsistent:
      return "consistent";
    case Consistency::kStale:
      return "stale";
    case Consistency::kDefault:
      break;
  }
  return "leader";
}

std::optional<bool> note_caching(Context& context, const model::Query& query, const ReadParams& params,
                                 Caching caching) {
  if (caching == Caching::kNone || !params.cached) return std::nullopt;
  const model::Read& read = params.read;
  const std::string spelling = read.call.datacenter + '\0' + read.call.token + '\0' + canonical(query, read);
  const bool seen = context.cache_notes.note(spelling);
  return seen && !(params.must_revalidate && caching == Caching::kSimple);
}

void add_caching(http1::HeaderBlock& headers, std::optional<bool> hit, const Meta& meta) {
  if (!hit) return;
  const auto age =
      std::chrono::duration_cast<std::chrono::seconds>(meta.live ? Duration() : meta.last_contact);
  headers.add("X-Cache", *hit || !meta.live ? "HIT" : "MISS");
  if (*hit || !meta.live) headers.add("Age", static_cast<std::uint64_t>(age.count()));
}

void add_contact(http1::HeaderBlock& headers, const Meta& meta) {
  const auto last_contact = std::chrono::duration_cast<std::chrono::milliseconds>(meta.last_contact).count();
  headers.add("X-Consul-Knownleader", meta.known_leader ? "true" : "false");
  headers.add("X-Consul-Lastcontact", static_cast<std::uint64_t>(std::max<std::int64_t>(last_contact, 0)));
}

void add_meta(http1::HeaderBlock& headers, const Meta& meta, std::string_view backend) {
  // An index of 0 would make clients ask without waiting.
  headers.add("X-Consul-Index", std::max<Index>(meta.index, 1));
  add_contact(headers, meta);
  headers.add("X-Consul-Query-Backend", backend);
}

model::Answer translate_addresses(const Context& context, model::Answer answer) {
  // What has come from elsewhere is superseded; what is kept here is not worth a look.
  if (!context.options.translate_addresses || !answer.shared->superseded()) return answer;
  model::Value value = answer.value();
  Translation translation{context.options.datacenter};
  std::visit(translation, value);
  if (translation.changed)
    answer.shared =
        std::make_shared<const model::SharedAnswer>(std::move(value), nullptr, answer.shared->filtered());
  return answer;
}

}  // namespace discovery::http
