#pragma once

/// \file
/// What all reading endpoints have in common: the parameters that shape a read
/// (https://developer.hashicorp.com/consul/api-docs/features/blocking, .../consistency, .../caching), the
/// headers that describe an answer, and the road from a query to its answer.

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/frontend/http/rendering.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/view.h"
#include "lib/model/query.h"

namespace discovery::http {

/// What a request asks of a read beside its query.
struct ReadParams {
  model::Read read;
  Duration max_stale{};          ///< a staler answer is not good enough; 0: any is
  bool cached = false;           ///< X-Cache is wanted
  bool must_revalidate = false;  ///< Cache-Control asks for an answer that no cache has kept
  /// Changes a copy of the answer for this request alone; null: the answer is shown as it is.
  std::function<void(model::Value&)> rewrite{};
};

/// Refuses namespaces, which the community edition does not have. kInvalidArgument.
Status check_namespace(const Request& request);

/// Reads `stale`, `consistent`, `leader`, `max_stale`, `cached` and Cache-Control. kInvalidArgument.
Status parse_consistency(const Request& request, ReadParams& params);

/// Reads `index` and `wait`. kInvalidArgument.
Status parse_wait(const Request& request, model::Read& read);

/// Reads all of these, the caller, `near` and `filter`. kInvalidArgument.
Status parse_read(const Request& request, ReadParams& params);

/// The pairs of all `node-meta=key:value`.
model::Labels parse_node_meta(const Request& request);

/// Asks and shows the answer. `refusal` is said where a view has nothing to show; and of a request with which
/// something is wrong that Consul finds only after the query: then the answer is 400 with that text, and the
/// query's headers.
void show(Request& request, Reply reply, model::Query query, ReadParams params, const View& view,
          std::string_view refusal = {});

/// Asks what else an answer is to be shown with, and calls `done` once with one that has the bytes of all
/// that for `format`, or with the same. `read` neither waits nor filters.
using Supplement = void (*)(Context& context, const model::Read& read, Format format, model::Answer answer,
                            UniqueFunction<void(Result<model::Answer>)> done);

/// A view, and what adds to its answers.
struct SupplementedView {
  View view;
  Supplement supplement;
};
void show(Request& request, Reply reply, model::Query query, ReadParams params, const SupplementedView& view);

/// A token whose stop is requested when the client goes.
std::stop_token stop_on_disconnect(Reply& reply);

/// Whether answering may take a while, so that a client who goes should end it.
bool may_last(const model::Query& query, const model::Read& read);

/// Asks; `done` is called with the reply and the result. What lasts ends when the client goes.
template <class Done>
void ask(Context& context, Reply reply, model::Query query, model::Read read, Done done) {
  if (may_last(query, read)) read.call.stop = stop_on_disconnect(reply);
  context.backend.query(std::move(query), std::move(read))
      .then([reply = std::move(reply), done = std::move(done)](Result<model::Answer> answer) mutable {
        done(std::move(reply), std::move(answer));
      });
}

/// What X-Consul-Effective-Consistency calls it.
std::string_view to_string(Consistency consistency);

/// What X-Cache says: whether the same was asked with `?cached` before. Nothing where that is not asked for.
std::optional<bool> note_caching(Context& context, const model::Query& query, const ReadParams& params,
                                 Caching caching);
/// Adds X-Cache and what belongs to it, if anything is to be said.
void add_caching(http1::HeaderBlock& headers, std::optional<bool> hit, const Meta& meta);

inline constexpr std::string_view kBlockingQuery = "blocking-query";
/// Tells who names a token that something is hidden from him.
inline constexpr std::string_view kFilteredHeader = "X-Consul-Results-Filtered-By-Acls";

/// Adds how the answering server stands with its leader.
void add_contact(http1::HeaderBlock& headers, const Meta& meta);

/// Adds X-Consul-Index and what belongs to it.
void add_meta(http1::HeaderBlock& headers, const Meta& meta, std::string_view backend = kBlockingQuery);

/// The answer with the addresses at which nodes and instances of other datacenters are reached from here, if
/// the agent is to show those (translate_wan_addrs).
model::Answer translate_addresses(const Context& context, model::Answer answer);

}  // namespace discovery::http
