#include "lib/agent/cloud/lookup.h"

#include <algorithm>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/user_text.h"

namespace discovery::cloud {
namespace {

constexpr std::size_t kMaxMessageBytes = 1000;

bool should_retry(const Request& request, const Response& response) {
  if (!response.ok())
    return response.status().code() == Code::kUnavailable ||
           response.status().code() == Code::kDeadlineExceeded;
  const int status = response->status;
  if (status == 408 || status == 429 || status == 500 || (status >= 502 && status <= 504)) return true;
  return request.is_transient != nullptr && request.is_transient(*response);
}

Duration retry_after(const Response& response) {
  const Result<std::uint64_t> seconds =
      base::parse_go_uint(response.ok() ? response->header("Retry-After") : "");
  return std::chrono::seconds(seconds.ok() ? std::min(*seconds, kMaxRetryAfterSeconds) : 0);
}

Status lookup_limit(std::size_t limit, const char* unit) {
  return {Code::kResourceExhausted, "more than " + std::to_string(limit) + " " + unit};
}

}  // namespace

Step Lookup::send(const Request& request, const Step::Next& next, int attempt) {
  if (++requests_ > kMaxRequests) return lookup_limit(kMaxRequests, "requests in one lookup");
  const auto on_response = [this, request, next, attempt](const Response& response) {
    if (response.ok() && response->truncated)
      return next(lookup_limit(request.target.max_answer, "bytes in the response"));
    const bool invited = attempt < request.max_invited_attempts && retry_after(response) > Duration::zero();
    if ((attempt >= request.max_attempts && !invited) || !should_retry(request, response))
      return next(response);
    Step retry = send(request, next, attempt + 1);
    retry.delay = retry_after(response);
    retry.jitter = kBackoff.delay(static_cast<std::uint64_t>(attempt - 1));
    return retry;
  };
  return {request, on_response};
}

bool Lookup::add_address(const std::string& ip, std::uint16_t port) {
  const auto parsed = env::Endpoint::parse(ip, port != 0 ? port : port_number(entry["port"]));
  if (parsed && addresses.size() <= kMaxAddresses)
    addresses.insert(parsed->port == 0 ? parsed->address : parsed->to_string());
  return parsed.has_value();
}

std::string Lookup::secret(std::string value) {
  if (!value.empty()) secrets_.insert({value, base::percent_encode(value)});
  return value;
}

Result<std::string> Lookup::read_token(const std::string& path) {
  const Result<std::string> token = base::decode_token_file(path, files.read(path, kMaxCredentialBytes));
  if (!token.ok()) return token.status();
  if (token->empty()) return invalid_argument(path + " is empty");
  return secret(*token);
}

Result<Addresses> Lookup::result(const Status& outcome) const {
  if (!outcome.ok()) {
    // Servers quote requests: AWS explains a wrong signature with the session token in it.
    std::string message = hide_credentials(outcome.message());
    std::vector<std::string> longest_first(secrets_.begin(), secrets_.end());
    std::sort(longest_first.begin(), longest_first.end(),
              [](const std::string& a, const std::string& b) { return a.size() > b.size(); });
    for (const std::string& value : longest_first) {
      for (auto at = message.find(value); at != std::string::npos; at = message.find(value, at + 3))
        message.replace(at, value.size(), "***");
    }
    return Status(outcome.code(), one_line(std::move(message)));
  }
  if (addresses.size() > kMaxAddresses) return lookup_limit(kMaxAddresses, "addresses match");
  if (!addresses.empty()) return Addresses(addresses.begin(), addresses.end());
  if (skipped == 0) return Status(Code::kNotFound, "No servers to join: nothing matches");
  return Status(Code::kNotFound, "No servers to join: all matches (" + std::to_string(skipped) +
                                     ") are unready, or lack the address or port");
}

Request make_request(const char* method, const health::Url& url, std::size_t max_response_bytes) {
  Request request;
  request.target = {
      .url = url, .method = method, .timeout = kRequestTimeout, .max_answer = max_response_bytes};
  return request;
}

Status advance_page(std::string& token, const std::string& next) {
  if (!next.empty() && next == token) return {Code::kUnavailable, "the server repeats its paging token"};
  token = next;
  return {};
}

Status request_error(std::string_view operation, const Response& response, const std::string& detail) {
  if (!response.ok()) return prefixed(operation, response.status());
  const bool denied = response->status == 401 || response->status == 403;
  return prefixed(operation,
                  {denied ? Code::kPermissionDenied : Code::kUnavailable,
                   "HTTP " + std::to_string(response->status) + (detail.empty() ? "" : ": " + detail)});
}

Status prefixed(std::string_view context, const Status& error) {
  return {error.code(), std::string(context) + ": " + error.message()};
}

std::string one_line(std::string message) {
  if (message.size() > kMaxMessageBytes) message = message.substr(0, kMaxMessageBytes) + "...";
  std::replace_if(
      message.begin(), message.end(), [](unsigned char c) { return c < ' ' || c == 0x7F; }, ' ');
  return message;
}

}  // namespace discovery::cloud
