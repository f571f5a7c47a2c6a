// The calls of Agent that go through the HTTP API: raw requests and snapshots.

#include <algorithm>
#include <stop_token>
#include <string>
#include <utility>

#include <discovery/agent.h>

#include "lib/agent/remote/answers.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/sdk/api/mode_stack.h"
#include "lib/sdk/api/running_agent.h"

namespace discovery::inline v0 {
namespace {

Status check_request(const ApiRequest& request) {
  const auto consists_of = [](const std::string& text, char first, char last) {
    return std::all_of(text.begin(), text.end(), [=](char c) { return c >= first && c <= last; });
  };
  if (request.method.empty() || !consists_of(request.method, 'A', 'Z'))
    return invalid_argument("ApiRequest::method must be an HTTP method in upper case");
  if (!request.path.starts_with("/v1/") || !consists_of(request.path, '!', '~'))
    return invalid_argument("ApiRequest::path must start with /v1/ and be percent-encoded");
  return {};
}

template <class T>
Async<T> call_http_api(api::AgentCore& core, ApiRequest request, const Call& call,
                       Result<T> (*convert)(http1::ClientResponse&)) {
  if (Status status = check_request(request); !status.ok()) return status;
  if (!call.datacenter.empty()) {
    request.path += request.path.find('?') == std::string::npos ? "?dc=" : "&dc=";
    request.path += base::percent_encode(call.datacenter);
  }
  const api::CallKind kind = request.method == "GET" ? api::CallKind::kRead : api::CallKind::kWrite;
  // Those without a body include renewals and blocking queries.
  const std::size_t cost = request.body.empty() ? 0 : api::CallBudget::kOverhead + request.body.size();
  auto send = [request = std::move(request), call, convert](const node::Parts& parts,
                                                            api::Completion<T> done) mutable {
    std::stop_source given_up;
    done.on_given_up([given_up]() mutable { given_up.request_stop(); });
    const Duration timeout = call.timeout - done.waited();
    api::ModeStack::of(parts).request(
        {.method = request.method, .target = request.path, .body = std::move(request.body)},
        {.token = call.token, .timeout = timeout, .stop = given_up.get_token()},
        [convert, done = std::move(done)](Result<http1::ClientResponse> response) mutable {
          response.ok() ? done(convert(*response)) : done(response.status());
        });
  };
  return core.ask<T>(call, kind, std::move(send), cost);
}

Result<ApiResponse> to_api_response(http1::ClientResponse& response) {
  ApiResponse result{.status = response.status, .body = std::move(response.body)};
  for (auto& [name, value] : response.headers) result.headers.emplace(base::to_lower(name), std::move(value));
  return result;
}

Result<std::string> to_saved_archive(http1::ClientResponse& response) {
  if (Status status = remote::failure_of(response, false); !status.ok()) return status;
  return std::move(response.body);
}

Result<Unit> to_restore_result(http1::ClientResponse& response) {
  if (Status status = remote::failure_of(response, true); !status.ok()) return status;
  return Unit{};
}

}  // namespace

Async<ApiResponse> Agent::request(ApiRequest request, const Call& call) const {
  return call_http_api(*running_->core(), std::move(request), call, to_api_response);
}

Async<std::string> Agent::save_snapshot(const Call& call) const {
  return call_http_api(*running_->core(), {"GET", "/v1/snapshot"}, call, to_saved_archive);
}

Async<Unit> Agent::restore_snapshot(std::string archive, const Call& call) const {
  return call_http_api(*running_->core(), {"PUT", "/v1/snapshot", std::move(archive)}, call,
                       to_restore_result);
}

}  // namespace discovery::inline v0
