#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/bound_sessions.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/rendering.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/frontend/http/v1/endpoints.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/view.h"
#include "lib/frontend/http/write.h"

namespace discovery::http::v1 {
namespace {

constexpr std::string_view kSizeHint =
    " See https://www.consul.io/docs/agent/config/config-files#kv_max_value_size.";

/// What the text of an entry takes beside its key, value and session, nearly always; and more with each part
/// on a line of its own.
constexpr std::size_t kEntryOverhead = 160;
constexpr std::size_t kEntryLayout = 96;

void render_entries(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const auto* entries = std::get_if<model::KvEntries>(&value);
  codec::JsonWriter writer(out, style);
  if (entries == nullptr) return writer.null();
  const std::size_t overhead = kEntryOverhead + (style == codec::JsonStyle::kPretty ? kEntryLayout : 0);
  std::size_t size = 0;
  for (const auto& entry : *entries) {
    size += overhead + entry->key().size() + entry->session().size() + entry->value().size() / 3 * 4;
  }
  out.reserve(size);
  writer.begin_array();
  for (const auto& entry : *entries) {
    writer.element();
    write_entry(writer, *entry, entry->value());
  }
  writer.end_array();
}

template <class List>
bool is_empty(const model::Value& value) {
  const auto* list = std::get_if<List>(&value);
  return list == nullptr || list->empty();
}

constexpr View kEntries{.render = render_entries,
                        .is_missing = is_empty<model::KvEntries>,
                        .shows_consistency = false,
                        .meta_with_errors = false};
constexpr View kNames{.render = render_as<model::Names>,
                      .is_missing = is_empty<model::Names>,
                      .shows_consistency = false,
                      .meta_with_errors = false};
/// The root is always there.
constexpr View kRootNames{
    .render = render_as<model::Names>, .shows_consistency = false, .meta_with_errors = false};

/// One key. Its text goes straight into the reply: an entry is asked for by few at a time, and so its bytes
/// are not worth keeping.
void show_entry(Reply reply, const model::Answer& answer, const model::KvEntry& entry, bool raw) {
  http1::Response response = reply.response();
  add_meta(response.headers, answer.meta);
  std::string body;
  if (raw) {
    body = entry.value();
    // A value is anybody's text: no browser is to take it for a page of this origin.
    response.headers.add("Content-Type", "text/plain");
    response.headers.add("X-Content-Type-Options", "nosniff");
    response.headers.add("Content-Security-Policy", "sandbox");
  } else {
    response.headers.add("Content-Type", kJsonType);
    render_entries(body, answer.value(), reply.style());
    reply.end_json(body);
  }
  response.body = std::move(body);
  std::move(reply).send(std::move(response));
}

void get_entry(Request& request, Reply reply, std::string key, model::Read read) {
  const bool raw = request.params.has("raw");
  ask(request.context, std::move(reply), model::GetKey{std::move(key)}, std::move(read),
      [raw](Reply held, Result<model::Answer> answer) {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        const auto* entries = std::get_if<model::KvEntries>(&answer->value());
        if (entries != nullptr && !entries->empty()) {
          return show_entry(std::move(held), *answer, *entries->front(), raw);
        }
        http1::Response response = held.response(404);
        add_meta(response.headers, answer->meta);
        std::move(held).send(std::move(response));
      });
}

void refuse_missing_key(Reply reply) { std::move(reply).text(400, "Missing key name"); }

void get(Request& request, Reply reply, ReadParams params) {
  std::string key(request.tail);
  if (request.params.has("keys")) {
    // The first spelling is an old mistake that clients still make.
    std::string_view separator = request.params.get("seperator");
    if (request.params.has("separator")) separator = request.params.get("separator");
    const View& view = key.empty() ? kRootNames : kNames;
    return show(request, std::move(reply), model::ListKeys{std::move(key), std::string(separator)},
                std::move(params), view);
  }
  if (request.params.has("recurse")) {
    return show(request, std::move(reply), model::ListKeysWithValues{std::move(key)}, std::move(params),
                kEntries);
  }
  if (key.empty()) return refuse_missing_key(std::move(reply));
  get_entry(request, std::move(reply), std::move(key), std::move(params.read));
}

/// Answers 400 if more than one of the parameters is there; returns whether.
bool refuse_conflict(const Request& request, Reply& reply, std::initializer_list<std::string_view> names) {
  const auto count = std::count_if(names.begin(), names.end(),
                                   [&](std::string_view name) { return request.params.has(name); });
  if (count < 2) return false;
  std::move(reply).text(400, "Conflicting flags: " + request.params.encode());
  return true;
}

/// Reads a number if the parameter is there. A bad one answers 500, with the number parser's own message.
bool read_number(const Request& request, Reply& reply, std::string_view name, std::uint64_t& out) {
  if (!request.params.has(name)) return true;
  const auto number = base::parse_go_uint(request.params.get(name));
  if (!number.ok()) {
    std::move(reply).fail(number.status());
    return false;
  }
  out = *number;
  return true;
}

/// Locks or unlocks for the session that a parameter names.
void lock(Request& request, Reply reply, model::KvOperation command, std::string_view parameter) {
  command.verb = parameter == "acquire" ? model::Verb::kLock : model::Verb::kUnlock;
  command.session = request.params.get(parameter);
  request.context.backend.apply(std::move(command), request.call())
      .then([reply = std::move(reply)](Result<model::Outcome> outcome) mutable {
        if (!outcome.ok()) return fail_applied(std::move(reply), outcome.status(), "raft apply failed: ");
        std::move(reply).json(outcome->result ? "true" : "false");
      });
}

void put(Request& request, Reply reply) {
  if (request.tail.empty()) return refuse_missing_key(std::move(reply));
  if (refuse_conflict(request, reply, {"cas", "acquire", "release"})) return;
  model::KvOperation command;
  command.key = request.tail;
  if (!read_number(request, reply, "flags", command.flags)) return;
  if (!read_number(request, reply, "cas", command.index)) return;
  if (refuse_large_body(request, reply, request.context.options.kv_max_value_size, kSizeHint)) return;
  command.value = std::move(request.message.body);
  if (request.params.has("acquire")) return lock(request, std::move(reply), std::move(command), "acquire");
  if (request.params.has("release")) return lock(request, std::move(reply), std::move(command), "release");
  const bool compares = request.params.has("cas");
  command.verb = compares ? model::Verb::kCas : model::Verb::kSet;
  apply(request, std::move(reply), std::move(command), request.call(),
        compares ? Outcomes::kResult : Outcomes::kDone);
}

void erase(Request& request, Reply reply) {
  if (refuse_conflict(request, reply, {"recurse", "cas"})) return;
  const bool whole_tree = request.params.has("recurse");
  const bool compares = request.params.has("cas");
  if (!whole_tree && request.tail.empty()) return refuse_missing_key(std::move(reply));
  model::KvOperation command;
  command.verb = whole_tree ? model::Verb::kDeleteTree
                 : compares ? model::Verb::kDeleteCas
                            : model::Verb::kDelete;
  command.key = request.tail;
  if (!read_number(request, reply, "cas", command.index)) return;
  apply(request, std::move(reply), std::move(command), request.call(),
        compares ? Outcomes::kResult : Outcomes::kDone);
}

}  // namespace

void kv(Request& request, Reply reply) {
  ReadParams params;
  // As Consul does, for writes too.
  if (Status status = parse_read(request, params); !status.ok()) return std::move(reply).refuse(status);
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  if (request.method == Method::kPut) return put(request, std::move(reply));
  if (request.method == Method::kDelete) return erase(request, std::move(reply));
  // Keys are not filtered, nor are they near to anything.
  params.read.filter.clear();
  params.read.near.clear();
  get(request, std::move(reply), std::move(params));
}

// --- txn ---------------------------------------------------------------------------------------------------

namespace {

constexpr std::string_view kTxnSizeHint =
    " See https://www.consul.io/docs/agent/config/config-files#txn_max_req_len.";

constexpr View kTxn{.render = render_txn, .shares_bytes = false};

/// What a transaction came to, on its way to the client.
struct Showing {
  std::shared_ptr<const model::SharedAnswer> answer;
  std::optional<Meta> meta;  ///< of one that only reads
  bool has_token = false;    ///< whose caller is told that something is hidden from him

  std::string render(codec::JsonStyle style) const;
  void send(Reply reply, std::string json) const;
};

std::string Showing::render(codec::JsonStyle style) const {
  std::string json;
  render_txn(json, answer->value(), style);
  if (meta) append_read_meta(json, *meta, has_token && answer->filtered(), {}, style);
  return json;
}

void Showing::send(Reply reply, std::string json) const {
  const auto* results = std::get_if<model::TxnResults>(&answer->value());
  const bool failed = results == nullptr || !results->errors.empty();
  http1::Response response = reply.response(failed ? 409 : 200);
  response.headers.add("Content-Type", kJsonType);
  if (meta) add_contact(response.headers, *meta);
  reply.end_json(json);
  response.body = std::move(json);
  std::move(reply).send(std::move(response));
}

void show(Context& context, Reply reply, Showing showing) {
  const codec::JsonStyle style = reply.style();
  const Format format{.pretty = reply.pretty()};
  if (!context.env.on_loop() || !takes_long(*showing.answer, kTxn, format)) {
    return showing.send(std::move(reply), showing.render(style));
  }
  auto json = std::make_shared<std::string>();
  auto shared = std::make_shared<const Showing>(std::move(showing));
  context.renderings->run([json, shared, style] { *json = shared->render(style); },
                          [json, shared, reply = std::move(reply)](const Status& done) mutable {
                            if (!done.ok()) return std::move(reply).fail(done);
                            shared->send(std::move(reply), std::move(*json));
                          });
}

void read(Request& request, Reply reply, model::TxnOperations operations) {
  ReadParams params;
  if (Status status = parse_read(request, params); !status.ok()) return std::move(reply).refuse(status);
  if (auto errors = model::find_missing_keys(operations); !errors.empty()) {  // before a server is asked
    const model::TxnResults results{.rows = {}, .errors = std::move(errors)};
    const auto refuse = [&context = request.context, results](Reply held) {
      show(context, std::move(held),
           {std::make_shared<const model::SharedAnswer>(results), Meta{.index = 0, .known_leader = false}});
    };
    if (!request.context.options.acl_enabled) return refuse(std::move(reply));
    model::Read identify;  // an unknown token is reported first
    identify.call.token = request.token();
    return ask(request.context, std::move(reply), model::GetIdentity{}, std::move(identify),
               [refuse](Reply held, const Result<model::Answer>& who) {
                 who.ok() ? refuse(std::move(held)) : std::move(held).fail(who.status());
               });
  }
  // Nothing here is waited for, filtered, or near to anything.
  params.read.min_index = 0;
  params.read.filter.clear();
  params.read.near.clear();
  const bool has_token = !params.read.call.token.empty();
  ask(request.context, std::move(reply), model::ReadTxn{std::move(operations)}, std::move(params.read),
      [&context = request.context, has_token](Reply held, Result<model::Answer> answer) {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        answer->meta.index = 1;  // a transaction is not waited for
        show(context, std::move(held), {std::move(answer->shared), answer->meta, has_token});
      });
}

void write(Request& request, Reply reply, model::TxnOperations operations) {
  Call call = request.call();
  for (model::TxnOperation& operation : operations) {  // Consul's servers leave this to who asks
    auto* const node = std::get_if<model::NodeOperation>(&operation);
    if (node != nullptr && node->node.datacenter.empty())
      node->node.datacenter = call.datacenter.empty() ? request.context.options.datacenter : call.datacenter;
  }
  request.context.backend.apply(model::TxnCommand{std::move(operations)}, std::move(call))
      .then([&context = request.context, reply = std::move(reply)](Result<model::Outcome> outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        if (!outcome->details) return std::move(reply).text(500, "the transaction's results are missing");
        show(context, std::move(reply), {std::move(outcome->details), std::nullopt});
      });
}

}  // namespace

void txn(Request& request, Reply reply) {
  const Options& options = request.context.options;
  if (refuse_large_body(request, reply, options.max_txn_size(), kTxnSizeHint)) return;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  auto operations = read_operations(request.message.body, {.max_operations = options.txn_max_operations,
                                                           .max_value_size = options.kv_max_value_size});
  if (!operations) {
    const Status refusal = operations.status();
    if (refusal.code() != Code::kResourceExhausted) return std::move(reply).refuse(refusal);
    return std::move(reply).over_limit(413, "transaction", std::string(refusal.message()));
  }
  if (std::all_of(operations->begin(), operations->end(), model::only_reads)) {
    return read(request, std::move(reply), *std::move(operations));
  }
  write(request, std::move(reply), *std::move(operations));
}

// --- session -----------------------------------------------------------------------------------------------

namespace {

constexpr const char* kMissingSession = "Missing session";
constexpr std::string_view kRefused = "apply failed: ";

constexpr View kSessions{.render = render_as<model::Sessions>, .shows_consistency = false};

/// Refuses a path without an id with 400; returns whether it did.
bool refuse_missing_session(const Request& request, Reply& reply) {
  if (!request.tail.empty()) return false;
  std::move(reply).text(400, kMissingSession);
  return true;
}

/// Answers with the id of a session that was made.
void answer_made(Reply reply, const std::string& id, bool bound) {
  std::string json = show_id(id, reply.style());
  http1::Response response = reply.response();
  response.headers.add("Content-Type", kJsonType);
  if (bound) response.headers.add(kSessionBoundHeader, "true");
  reply.end_json(json);
  response.body = std::move(json);
  std::move(reply).send(std::move(response));
}

/// What a session that is being made waits with.
struct Making {
  Context& context;
  Reply reply;
  std::shared_ptr<BoundSession> bound;  ///< null if it is not bound to its connection

  /// On the loop.
  void finish(const Result<model::Outcome>& outcome) && {
    if (!outcome.ok()) return fail_applied(std::move(reply), outcome.status(), kRefused);
    const std::string id = outcome->id.str();
    if (bound) context.bound_sessions.made(bound, id);
    answer_made(std::move(reply), id, bound != nullptr);
  }
};

void list(Request& request, Reply reply, model::Query query, ReadParams params) {
  // Sessions are not filtered, nor are they near to anything.
  params.read.filter.clear();
  params.read.near.clear();
  show(request, std::move(reply), std::move(query), std::move(params), kSessions);
}

}  // namespace

void session_create(Request& request, Reply reply) {
  Context& context = request.context;
  if (refuse_large_body(request, reply, context.options.max_body_size)) return;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  model::SessionCommand command;
  command.session.node = context.options.node_name;
  // As Consul does it, a body of no declared length is not looked at.
  const std::string_view body =
      request.message.content_length ? std::string_view(request.message.body) : std::string_view();
  if (Status status = read_session(body, command.session); !status.ok()) {
    return std::move(reply).refuse(decode_failure(status));
  }
  std::shared_ptr<BoundSession> bound;
  if (request.params.has("while-connected")) {
    bound = context.bound_sessions.tie(reply, request.call());
    if (!bound) {
      return std::move(reply).over_limit(429, "bound_sessions",
                                         "Too many sessions are bound to this connection");
    }
  }
  context.backend.apply(std::move(command), request.call())
      .then([making = Making{context, std::move(reply), std::move(bound)}](
                Result<model::Outcome> outcome) mutable {
        env::Env& env = making.context.env;
        if (!making.bound || env.on_loop()) return std::move(making).finish(outcome);
        env.post([making = std::move(making), outcome = std::move(outcome)]() mutable {
          std::move(making).finish(outcome);
        });
      });
}

void session_destroy(Request& request, Reply reply) {
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  if (refuse_missing_session(request, reply)) return;
  model::SessionCommand command;
  command.verb = model::SessionVerb::kDestroy;
  command.session.id = request.tail;
  request.context.bound_sessions.forget(request.tail);
  request.context.backend.apply(std::move(command), request.call())
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return fail_applied(std::move(reply), outcome.status(), kRefused);
        std::move(reply).json("true");
      });
}

void session_renew(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, kMissingSession)) return;
  request.context.backend.renew_session(std::string(request.tail), request.call())
      .then([reply = std::move(reply)](Result<model::SessionPtr> session) mutable {
        if (!session.ok()) return std::move(reply).fail(session.status());
        std::string json;
        codec::append_json(json, model::Sessions{*std::move(session)}, reply.style());
        std::move(reply).json(std::move(json));
      });
}

void session_info(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, kMissingSession)) return;
  list(request, std::move(reply), model::GetSession{std::string(request.tail)}, std::move(params));
}

void session_list(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  list(request, std::move(reply), model::ListSessions{}, std::move(params));
}

void session_node(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing node name")) return;
  list(request, std::move(reply), model::ListNodeSessions{std::string(request.tail)}, std::move(params));
}

}  // namespace discovery::http::v1
