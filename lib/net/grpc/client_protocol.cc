#include "lib/net/grpc/client_protocol.h"

#include <algorithm>
#include <charconv>

#include "lib/foundation/base/encoding.h"

namespace discovery::grpc {

http2::Request request_for(const CallOptions& options) {
  http2::Request request{.method = "POST",
                         .scheme = options.secure ? "https" : "http",
                         .authority = options.authority,
                         .path = options.path,
                         .fields = {{"content-type", std::string(kContentType)}, {"te", "trailers"}}};
  request.fields.insert(request.fields.end(), options.metadata.begin(), options.metadata.end());
  return request;
}

http2::Limits limits_for(const CallOptions& options) {
  // Consul disconnects clients whose pings are less than 15 seconds apart.
  constexpr Duration kMinPingInterval = std::chrono::seconds(20);
  return {.max_body_bytes = options.max_message_bytes + Prefix::kBytes,
          .window_bytes = kWanWindowBytes,
          .keepalive_interval = std::max(options.keepalive_interval, kMinPingInterval),
          .keepalive_timeout = options.keepalive_timeout};
}

CallStatus status_of(const http2::Response& response) {
  const std::string* const code = response.field("grpc-status");
  if (code == nullptr) {
    return {response.status == 200 ? StatusCode::kInternal : StatusCode::kUnavailable,
            "the response has no gRPC status (HTTP status " + std::to_string(response.status) + ")"};
  }
  unsigned number = 0;
  const char* const end = code->data() + code->size();
  const auto parsed = std::from_chars(code->data(), end, number);
  const bool valid = parsed.ec == std::errc() && parsed.ptr == end &&
                     number <= static_cast<unsigned>(StatusCode::kUnauthenticated);
  const std::string* const message = response.field("grpc-message");
  return {valid ? static_cast<StatusCode>(number) : StatusCode::kUnknown,
          message == nullptr ? std::string() : base::percent_decode(*message)};
}

}  // namespace discovery::grpc
