// /v1/query: prepared queries.

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/json_size.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/rendering.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/view.h"
#include "lib/frontend/http/write.h"
#include "lib/model/catalog/prepared_query.h"

namespace discovery::http::v1 {
namespace {

constexpr std::string_view kApplyFailed = "raft apply failed: ";
constexpr std::string_view kNotFound = "Query not found";

bool has_no_query(const model::Value& value) {
  const auto* queries = std::get_if<model::PreparedQueries>(&value);
  return queries != nullptr && queries->empty();
}

constexpr View kQueries{.render = render_as<model::PreparedQueries>};
constexpr View kQuery{
    .render = render_as<model::PreparedQueries>, .is_missing = has_no_query, .missing_fails = true};

/// An instance as it is shown here: lists of nothing are null.
struct HealthRow {
  const model::CheckServiceNode& row;
};
template <class Archive>
void describe(Archive& archive, const HealthRow& shown) {
  archive.field("Node", *shown.row.node);
  archive.field("Service", ServiceRow{*shown.row.service});
  std::vector<CheckRow> checks;
  checks.reserve(shown.row.checks.size());
  for (const model::CheckPtr& check : shown.row.checks) checks.push_back({*check});
  archive.field("Checks", checks, {.null_if_empty = true});
  if (shown.row.is_protected) archive.field("Protected", shown.row.is_protected);
}

/// What was asked to be executed or explained, and how its answer is shown. Not by show(): each client is
/// told the instances in an order of its own, and the body says how it was read.
struct Resolving {
  Context& context;
  model::Read read;
  Duration max_stale{};
  Consistency consistency = Consistency::kDefault;
  std::optional<bool> cache_hit{};
  std::string client{};  ///< the address that the request comes from
  std::size_t limit = 0;
  std::uint64_t draw = 0;  ///< a random number, for the order
  bool filtered = false;   ///< something is hidden from who has asked, and he named a token

  std::string render(const model::Answer& answer, codec::JsonStyle style) const;
  void send(Reply reply, const Meta& meta, std::string json) const;
};

void render_execution(codec::JsonWriter& writer, const model::QueryExecution& found,
                      const Resolving& resolving) {
  writer.field("Service", found.service);
  writer.key("Nodes");
  writer.begin_array();
  for (const model::CheckServiceNode* node : in_turn(found, resolving.draw, resolving.limit)) {
    writer.element();
    writer.value(HealthRow{*node});
  }
  writer.end_array();
  writer.field("DNS", found.dns);
  const bool here = found.datacenter.empty() && found.peer.empty();
  writer.field("Datacenter", here ? resolving.context.options.datacenter : found.datacenter);
  writer.field("PeerName", found.peer);
  writer.field("Failovers", found.failovers);
}

/// Empty if there is no such query. Pure; any thread.
std::string Resolving::render(const model::Answer& answer, codec::JsonStyle style) const {
  std::string json;
  codec::JsonWriter writer(json, style);
  const auto* queries = std::get_if<model::PreparedQueries>(&answer.value());
  const auto* executions = std::get_if<model::QueryExecutions>(&answer.value());
  if (queries != nullptr && !queries->empty()) {
    writer.begin_object();
    writer.field("Query", *queries->front());
  } else if (executions != nullptr && !executions->empty()) {
    writer.begin_object();
    render_execution(writer, *executions->front(), *this);
  } else {
    return json;
  }
  writer.end_object();
  append_read_meta(json, answer.meta, filtered, to_string(consistency), style);
  return json;
}

void Resolving::send(Reply reply, const Meta& meta, std::string json) const {
  if (json.empty()) return fail_with_meta(std::move(reply), {Code::kNotFound, std::string(kNotFound)});
  http1::Response response = reply.response();
  add_caching(response.headers, cache_hit, meta);
  if (filtered) response.headers.add(kFilteredHeader, "true");
  add_meta(response.headers, meta);
  response.headers.add("X-Consul-Effective-Consistency", to_string(consistency));
  response.headers.add("Content-Type", kJsonType);
  reply.end_json(json);
  response.body = std::move(json);
  std::move(reply).send(std::move(response));
}

void show(Reply reply, model::Answer answer, Resolving resolving) {
  Context& context = resolving.context;
  const codec::JsonStyle style = reply.style();
  answer = translate_addresses(context, std::move(answer));
  answer.meta.index = 1;  // nobody waits for these
  resolving.filtered = !acl::is_anonymous(resolving.read.call.token) && answer.shared->filtered();
  if (!context.env.on_loop() || json_size(answer.value(), kLongJson) <= kLongJson)
    return resolving.send(std::move(reply), answer.meta, resolving.render(answer, style));
  struct Job {
    model::Answer answer;
    Resolving resolving;
    std::string json{};
  };
  auto job = std::make_shared<Job>(Job{std::move(answer), std::move(resolving)});
  context.renderings->run([job, style] { job->json = job->resolving.render(job->answer, style); },
                          [job, reply = std::move(reply)](const Status& done) mutable {
                            if (!done.ok()) return fail_with_meta(std::move(reply), done);
                            job->resolving.send(std::move(reply), job->answer.meta, std::move(job->json));
                          });
}

/// Where a question comes from counts for few queries, so it is said only to those: the others' answers are
/// shared. Whether it is to be asked again.
bool add_client(model::Query& query, const model::Answer& answer, const std::string& client) {
  auto* asked = std::get_if<model::ExecutePreparedQuery>(&query);
  const auto* found = std::get_if<model::QueryExecutions>(&answer.value());
  if (asked == nullptr || found == nullptr || found->empty() || !found->front()->by_client) return false;
  return std::exchange(asked->client, client) != client;
}

/// Asks, and once more of the leader if the answer is staler than the caller bears.
void ask_and_show(Reply reply, model::Query query, Resolving resolving) {
  Context& context = resolving.context;
  model::Read read = resolving.read;
  ask(context, std::move(reply), query, std::move(read),
      [query, resolving = std::move(resolving)](Reply held, Result<model::Answer> answer) mutable {
        if (!answer.ok()) return fail_with_meta(std::move(held), answer.status());
        if (add_client(query, *answer, resolving.client))
          return ask_and_show(std::move(held), std::move(query), std::move(resolving));
        const Duration bears = std::exchange(resolving.max_stale, Duration::zero());
        if (bears == Duration::zero() || answer->meta.last_contact <= bears)
          return show(std::move(held), *std::move(answer), std::move(resolving));
        resolving.read.accept_last_known = false;
        resolving.read.consistency = resolving.consistency = Consistency::kDefault;
        ask_and_show(std::move(held), std::move(query), std::move(resolving));
      });
}

/// Where a request comes from, if a proxy says it or it is known.
std::string client_address(const Request& request) {
  for (const http1::Header& header : request.message.headers) {
    if (!base::equal_ignoring_case(header.name, "X-Forwarded-For")) continue;
    const std::string_view first = base::trim(header.value.substr(0, header.value.find(',')));
    if (base::is_ip_address(first)) return std::string(first);
    break;
  }
  return std::string(request.message.remote_address);
}

void resolve(Request& request, Reply reply, std::string_view id_or_name, bool executes) {
  ReadParams params;
  if (Status status = parse_read(request, params); !status.ok()) return std::move(reply).refuse(status);
  const std::string_view limit_text = request.params.get("limit");
  const Result<std::int64_t> limit =
      limit_text.empty() ? Result<std::int64_t>(0) : base::parse_go_atoi(limit_text);
  if (!limit.ok()) return std::move(reply).text(500, "Bad limit: " + std::string(limit.status().message()));
  const std::string_view connect_text = executes ? request.params.get("connect") : std::string_view();
  const Result<bool> connect = connect_text.empty() ? Result<bool>(false) : base::parse_go_bool(connect_text);
  if (!connect.ok()) {
    return std::move(reply).text(500,
                                 "Error parsing 'connect' value: " + std::string(connect.status().message()));
  }
  params.read.min_index = 0;
  params.read.filter.clear();
  const std::string& agent = request.context.options.node_name;
  model::Query query = model::ExplainPreparedQuery{std::string(id_or_name), agent};
  if (executes) {
    query = model::ExecutePreparedQuery{
        .id_or_name = std::string(id_or_name), .connect = *connect, .agent = agent};
  } else {
    params.read.near.clear();
  }
  request.note_read(query);
  Resolving resolving{
      .context = request.context,
      .read = params.read,
      .max_stale = params.max_stale,
      .consistency = params.read.consistency,
      .cache_hit = note_caching(request.context, query, params, executes ? Caching::kSimple : Caching::kNone),
      .client = client_address(request),
      .limit = *limit > 0 ? static_cast<std::size_t>(*limit) : 0,
      .draw = request.context.env.random().next()};
  ask_and_show(std::move(reply), std::move(query), std::move(resolving));
}

/// Reads a definition from a request's body. What is wrong is answered; returns whether nothing was.
bool read_definition(Request& request, Reply& reply, model::PreparedQuery& query) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return false;
  const Status status = codec::from_json(request.message.body, query);
  if (!status.ok()) std::move(reply).text(400, "Request decode failed: " + std::string(status.message()));
  return status.ok();
}

void create(Request& request, Reply reply) {
  model::PreparedQuery query;
  if (!read_definition(request, reply, query)) return;
  if (!query.id.empty())
    return std::move(reply).text(500, "ID must be empty when creating a new prepared query");
  model::PreparedQueryCommand command;
  command.query = std::make_shared<const model::PreparedQuery>(std::move(query));
  request.apply(std::move(command), request.call())
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return fail_applied(std::move(reply), outcome.status(), kApplyFailed);
        std::string json = show_id(outcome->id, reply.style());
        std::move(reply).json(std::move(json));
      });
}

/// Has a change to one query applied, which answers nothing.
void change(Request& request, Reply reply, model::PreparedQuery query, bool deletes) {
  query.id = request.tail;
  if (query.id.empty()) {  // which would make a new one
    return std::move(reply).text(500,
                                 "Prepared Query lookup failed: failed prepared query lookup: index error: "
                                 "UUID must be 36 characters");
  }
  model::PreparedQueryCommand command;
  command.deletes = deletes;
  command.query = std::make_shared<const model::PreparedQuery>(std::move(query));
  request.apply(std::move(command), request.call())
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return fail_applied(std::move(reply), outcome.status(), kApplyFailed);
        std::move(reply).empty();
      });
}

void list(Request& request, Reply reply, model::Query query, const View& view,
          std::string_view refusal = {}) {
  ReadParams params;
  if (Status status = parse_read(request, params); !status.ok()) return std::move(reply).refuse(status);
  // Queries are not filtered, nor are they near to anything.
  params.read.filter.clear();
  params.read.near.clear();
  show(request, std::move(reply), std::move(query), std::move(params), view, refusal);
}

/// Says which methods a path has.
void show_methods(Request& request, Reply reply, const std::string& allow) {
  http1::Response response = reply.response(405);
  if (request.method == Method::kOptions) {
    response.status = 200;
    response.headers.add("Allow", "OPTIONS," + allow);
    response.headers.add("Content-Type", kJsonType);
    response.body = reply.pretty() ? "{}\n" : "{}";
  } else {
    response.headers.add("Allow", allow);
    set_text(response, "method " + std::string(request.message.method) + " not allowed");
  }
  std::move(reply).send(std::move(response));
}

/// GET /v1/query: all of them. POST: makes one.
void query(Request& request, Reply reply) {
  if (request.method == Method::kPost) return create(request, std::move(reply));
  list(request, std::move(reply), model::ListPreparedQueries{}, kQueries);
}

/// GET, PUT, DELETE /v1/query/:id: one of them. GET /v1/query/:id_or_name/execute: what it finds;
/// .../explain: what would be executed. These paths look at their methods themselves.
void query_specific(Request& request, Reply reply) {
  constexpr std::string_view kExecute = "/execute";
  constexpr std::string_view kExplain = "/explain";
  static_assert(kExecute.size() == kExplain.size());
  const bool executes = request.path.ends_with(kExecute);
  if (executes || request.path.ends_with(kExplain)) {
    if (request.method != Method::kGet) return show_methods(request, std::move(reply), "GET");
    std::string_view name = request.tail;
    if (name.ends_with(executes ? kExecute : kExplain)) name.remove_suffix(kExecute.size());
    return resolve(request, std::move(reply), name, executes);
  }
  switch (request.method) {
    case Method::kGet:
      return list(request, std::move(reply), model::GetPreparedQuery{std::string(request.tail)}, kQuery,
                  kNotFound);
    case Method::kDelete:
      return change(request, std::move(reply), {}, true);
    case Method::kPut: {
      model::PreparedQuery query;
      const bool has_body = request.message.content_length.value_or(0) > 0;
      if (has_body && !read_definition(request, reply, query)) return;
      return change(request, std::move(reply), std::move(query), false);
    }
    default:
      return show_methods(request, std::move(reply), "GET,PUT,DELETE");
  }
}

constexpr Route kQueryRoutes[] = {
    {"/v1/query", kGetPost, query},
    {"/v1/query/", kAny, query_specific},
};

}  // namespace

std::span<const Route> query_routes() { return kQueryRoutes; }

}  // namespace discovery::http::v1
