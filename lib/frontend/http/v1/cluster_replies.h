#pragma once

/// \file
/// What the answers about the cluster itself have in common.

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"

namespace discovery::http::v1 {

/// Answers a request about the servers: `then(reply, cluster)`.
template <class Then>
void with_cluster(const Request& request, Reply reply, Then then) {
  model::AgentControl* const control = request.context.around.control;
  if (control == nullptr)
    return std::move(reply).text(
        501, std::string(request.path) + " is not available: the agent has no control interface");
  control->cluster(request.call(), Consistency::kStale)
      .then([reply = std::move(reply),
             then = std::move(then)](const Result<model::ClusterState>& cluster) mutable {
        cluster.ok() ? then(std::move(reply), *cluster) : std::move(reply).fail(cluster.status());
      });
}

/// What an answer holds of the kind that was asked for.
template <class Rows>
const Rows& rows_in(const model::Answer& answer) {
  static const Rows none;
  const auto* rows = std::get_if<Rows>(&answer.value());
  return rows == nullptr ? none : *rows;
}

/// What some answers have in their body beside the headers that say the same.
inline void write_query_meta(codec::JsonWriter& writer, const Meta& meta, std::string_view consistency) {
  writer.field("Index", std::max<Index>(meta.index, 1));
  writer.field("LastContact", std::int64_t{meta.last_contact.count()});
  writer.field("KnownLeader", meta.known_leader);
  writer.field("ConsistencyLevel", consistency);
  writer.field("NotModified", false);
  writer.field("Backend", 0);
  writer.field("ResultsFilteredByACLs", false);
}

/// Answers with a JSON text that is true at an index; `consistency` is told if there is one.
inline void send_json(Reply reply, const Meta& meta, std::string json, std::string_view consistency = {}) {
  http1::Response response = reply.response();
  add_meta(response.headers, meta);
  if (!consistency.empty()) response.headers.add("X-Consul-Effective-Consistency", consistency);
  response.headers.add("Content-Type", kJsonType);
  reply.end_json(json);
  response.body = std::move(json);
  std::move(reply).send(std::move(response));
}

/// Answers what failed, also with the headers of an answer.
inline void fail_with_meta(Reply reply, const Status& failure) {
  if (reply.drop_if_gone(failure)) return;
  http1::Response response = reply.response(http_status(failure));
  add_meta(response.headers, Meta{});
  set_text(response, std::string(failure.message()));
  std::move(reply).send(std::move(response));
}

}  // namespace discovery::http::v1
