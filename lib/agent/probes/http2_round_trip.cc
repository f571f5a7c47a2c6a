#include "lib/agent/probes/http2_round_trip.h"

#include <string>
#include <utility>

#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/net/http1/header_fields.h"
#include "lib/net/http2/client.h"

namespace discovery::health {
namespace {

http2::Request to_http2(const http1::ClientRequest& from) {
  http2::Request request{from.method, "https", from.host, from.target, {}, from.body};
  http1::for_each_field(from.headers, [&](std::string_view given, std::string_view value) {
    std::string name = base::to_lower(given);
    // Connection-specific fields are forbidden (RFC 9113, section 8.2.2).
    if (name == "keep-alive" || name == "proxy-connection" || name == "upgrade" || name == "te") return;
    request.fields.push_back({std::move(name), std::string(value)});
  });
  if (!from.body.empty() || (from.method != "GET" && from.method != "HEAD"))
    request.fields.push_back({"content-length", std::to_string(from.body.size())});
  return request;
}

Result<http1::ClientResponse> to_http1(const Result<http2::Response>& from) {
  if (!from.ok()) return from.status();
  http1::ClientResponse response{
      .status = from->status, .reason = std::string(http1::reason_phrase(from->status)), .body = from->body};
  for (const http2::Field& field : from->fields) response.headers.emplace_back(field.name, field.value);
  return response;
}

struct Http2Fetch final : http1::Fetch {
  std::unique_ptr<http2::ClientConnection> connection;
  std::unique_ptr<env::Timer> timer;
};

}  // namespace

std::unique_ptr<http1::Fetch> http2_round_trip(env::Env& env, std::unique_ptr<env::Stream> stream,
                                               const http1::ClientRequest& request,
                                               const http1::ClientLimits& limits,
                                               http1::ClientConnection::Done done) {
  auto fetch = std::make_unique<Http2Fetch>();
  fetch->timer = env.make_timer();
  auto opened = http2::ClientConnection::open(
      env, std::move(stream), {limits.max_header_bytes, limits.max_body_bytes, limits.best_effort_body});
  if (!opened.ok()) {
    fetch->timer->start(Duration::zero(),
                        [done = std::move(done), why = opened.status()]() mutable { done(why); });
    return fetch;
  }
  fetch->connection = *std::move(opened);
  fetch->timer->start(limits.timeout, [&connection = *fetch->connection] {
    connection.fail(base::failure(Code::kDeadlineExceeded, base::Reason::kNoResponse,
                                  "timed out waiting for the response"));
  });
  fetch->connection->ask(to_http2(request),
                         [done = std::move(done)](const Result<http2::Response>& response) mutable {
                           done(to_http1(response));
                         });
  return fetch;
}

}  // namespace discovery::health
