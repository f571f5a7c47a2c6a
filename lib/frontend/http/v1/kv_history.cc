// /v1/kv-history: earlier values of keys, and rollback. These are not parameters of /v1/kv, because Consul
// would ignore them and write or delete the key.

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "lib/frontend/http/read.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/v1/strict.h"
#include "lib/frontend/http/write.h"
#include "lib/model/kv/history.h"

namespace discovery::http::v1 {
namespace {

constexpr View kKeyVersions{
    .render = render_as<model::KeyVersions>, .meta_with_errors = false, .invalid_argument = 400};
constexpr View kHistoryPolicies{.render = render_as<model::HistoryPolicies>, .meta_with_errors = false};

/// GET /v1/kv-history/policies
void history_policies(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_strictly(request, reply, {}, &params)) return;
  show(request, std::move(reply), model::ListHistoryPolicies{}, std::move(params), kHistoryPolicies);
}

/// PUT, DELETE /v1/kv-history/policy/:prefix
void history_policy(Request& request, Reply reply) {
  if (!parse_strictly(request, reply, {})) return;
  model::HistoryCommand command{.policy = {std::string(request.tail)}};
  if (request.method == Method::kDelete) {
    command.verb = model::HistoryVerb::kDisable;
  } else if (!decode_policy(request, reply, command.policy, "MaxAge")) {
    return;
  }
  if (command.policy.prefix != request.tail)
    return std::move(reply).text(400, "Prefix in the body differs from the one in the URL");
  apply_setting(request, std::move(reply), std::move(command));
}

/// GET, DELETE /v1/kv-history/versions/:key
void history_versions(Request& request, Reply reply) {
  model::ListKeyVersions query{std::string(request.tail)};
  if (request.method == Method::kDelete) {
    if (!parse_strictly(request, reply, {{"recurse", &query.prefix}})) return;
    const auto verb = query.prefix ? model::HistoryVerb::kPurgePrefix : model::HistoryVerb::kPurgeKey;
    return apply_setting(request, std::move(reply), model::HistoryCommand{verb, {query.key}});
  }
  ReadParams params;
  if (!parse_strictly(request, reply, {{"recurse", &query.prefix}, {"keys", &query.keys_only}}, &params))
    return;
  show(request, std::move(reply), std::move(query), std::move(params), kKeyVersions);
}

/// By default, from the version before `to` to the current one.
Result<std::string> diff_between(const model::KeyVersions& versions, std::optional<Index> from,
                                 std::optional<Index> to) {
  if (versions.empty()) return Status(Code::kNotFound, "the key has no history");
  const auto at = [&](Index index) {
    return std::find_if(versions.begin(), versions.end(),
                        [index](const model::KeyVersion& version) { return version.index() <= index; });
  };
  if ((from && at(*from) == versions.end()) || (to && at(*to) == versions.end()))
    return invalid_argument("the history of the key starts at index " +
                            std::to_string(versions.back().index()));
  const auto after = to ? at(*to) : versions.begin();
  const auto before = from ? at(*from) : after + 1;
  return diff_versions(before == versions.end() ? model::absent_version({}, 0) : *before, *after);
}

void send_diff(Reply reply, const Meta& meta, Result<std::string> diff) {
  if (!diff.ok()) return fail_strictly(std::move(reply), diff.status());
  http1::Response response = reply.response();
  add_meta(response.headers, meta);
  response.headers.add("X-Content-Type-Options", "nosniff");
  response.headers.add("Content-Security-Policy", "sandbox");
  set_text(response, *std::move(diff));
  std::move(reply).send(std::move(response));
}

/// GET /v1/kv-history/diff/:key
void history_diff(Request& request, Reply reply) {
  ReadParams params;
  std::optional<Index> from;
  std::optional<Index> to;
  if (!parse_strictly(request, reply, {{"from", &from}, {"to", &to}}, &params)) return;
  ask(request.context, std::move(reply), model::ListKeyVersions{std::string(request.tail)},
      std::move(params.read),
      [&context = request.context, from, to](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return fail_strictly(std::move(held), answer.status());
        const auto diff = std::make_shared<Result<std::string>>(std::string());
        context.renderings->run(
            [diff, versions = *answer, from, to] {
              *diff = diff_between(std::get<model::KeyVersions>(versions.value()), from, to);
            },
            [diff, held = std::move(held), meta = answer->meta](const Status& done) mutable {
              if (!done.ok()) return std::move(held).fail(done);
              send_diff(std::move(held), meta, std::move(*diff));
            });
      });
}

/// PUT /v1/kv-history/rollback/:key
void history_rollback(Request& request, Reply reply) {
  model::RollbackCommand command{{std::string(request.tail)}};
  std::optional<Index> to;
  if (!parse_strictly(request, reply,
                      {{"to", &to},
                       {"time", &command.to_time},
                       {"split", &command.split},
                       {"cas", &command.if_unchanged_since},
                       {"recurse", &command.prefix},
                       {"partial", &command.partial},
                       {"force", &command.force},
                       {"dry-run", &command.dry_run}}))
    return;
  if (to == Index{0}) return std::move(reply).text(400, "Invalid value for ?to: an index is at least 1");
  if (!request.message.body.empty() || request.message.body_too_large)
    return std::move(reply).text(400, "A rollback takes URL parameters and no body");
  command.to = to.value_or(0);
  request.apply(std::move(command), request.call())
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return fail_strictly(std::move(reply), outcome.status());
        std::string json;
        codec::append_json(json, std::get<model::Rollbacks>(outcome->details->value()).front(),
                           reply.style());
        std::move(reply).json(std::move(json));
      });
}

constexpr Route kKvHistoryRoutes[] = {
    {"/v1/kv-history/diff/", kGet, history_diff},
    {"/v1/kv-history/policies", kGet, history_policies},
    {"/v1/kv-history/policy/", kPutDelete, history_policy},
    {"/v1/kv-history/rollback/", kPut, history_rollback},
    {"/v1/kv-history/versions/", kGetDelete, history_versions},
};

}  // namespace

std::span<const Route> kv_history_routes() { return kKvHistoryRoutes; }

}  // namespace discovery::http::v1
