#include "lib/agent/probes/grpc_health.h"

#include <array>
#include <charconv>
#include <cstdint>
#include <optional>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/net/grpc/framing.h"
#include "lib/net/http1/message.h"

namespace discovery::health {
namespace {

/// The field `status` of a HealthCheckResponse. As in Go, a field of the wrong type counts as absent.
std::optional<std::uint64_t> read_serving_status(std::string_view message) {
  codec::ProtobufReader reader(message);
  if (!reader.ok()) return std::nullopt;
  std::uint64_t status = 0;
  reader.field(1, status);
  return status;
}

std::string serving_word(std::uint64_t status) {
  constexpr std::array<std::string_view, 4> kWords = {"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"};
  if (status < kWords.size()) return std::string(kWords[status]);
  return std::to_string(static_cast<std::int32_t>(status));
}

std::string code_name(std::uint32_t code) {
  constexpr std::array<std::string_view, 17> kNames = {
      "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
      "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
      "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
      "DataLoss", "Unauthenticated"};
  return code < kNames.size() ? std::string(kNames[code]) : "Code(" + std::to_string(code) + ")";
}

/// What an answer that is not gRPC's counts as.
std::string_view code_of_http(int status) {
  switch (status) {
    case 400:
      return "Internal";
    case 401:
      return "Unauthenticated";
    case 403:
      return "PermissionDenied";
    case 404:
      return "Unimplemented";
    case 429:
    case 502:
    case 503:
    case 504:
      return "Unavailable";
    default:
      return "Unknown";
  }
}

/// What is wrong with an answer's head; empty: it is gRPC's.
std::string wrong_head(const http2::Response& response) {
  std::string wrong;
  if (response.status != 200) {
    wrong = "unexpected HTTP status code received from server: " + std::to_string(response.status) + " (" +
            std::string(http1::reason_phrase(response.status)) + ")";
  }
  const std::string* const type = response.field("content-type");
  if (type != nullptr && type->starts_with("application/grpc")) return wrong;
  if (!wrong.empty()) wrong += "; ";
  return wrong + (type == nullptr ? "malformed header: missing HTTP content-type"
                                  : "transport: received unexpected content-type " + base::go_quote(*type));
}

Status failure(std::string_view code, std::string_view description) {
  return {Code::kUnavailable, grpc_error(code, description)};
}

/// The status in the trailers, as an error unless it is OK.
Status call_status(const http2::Response& response) {
  constexpr std::uint32_t kUnknown = 2;
  const std::string* const text = response.field("grpc-status");
  std::uint32_t code = kUnknown;
  if (text != nullptr) {
    const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), code);
    if (error != std::errc() || end != text->data() + text->size())
      return failure("Internal", "transport: malformed grpc-status: " + base::go_quote(*text));
  }
  if (code == 0) return {};
  const std::string* const message = response.field("grpc-message");
  return failure(code_name(code), message == nullptr ? std::string() : base::percent_decode(*message));
}

}  // namespace

std::string grpc_error(std::string_view code, std::string_view description) {
  return "rpc error: code = " + std::string(code) + " desc = " + std::string(description);
}

http2::Request grpc_health_request(std::string_view service) {
  std::string message;
  if (!service.empty()) codec::ProtobufWriter(message).bytes(1, service);
  http2::Request request;
  request.method = "POST";
  request.path = "/grpc.health.v1.Health/Check";
  request.fields = {
      {"content-type", "application/grpc"}, {"user-agent", "Consul Health Check"}, {"te", "trailers"}};
  request.body = grpc::frame(message);
  return request;
}

Result<std::string> grpc_serving_status(const http2::Response& response) {
  if (const std::string wrong = wrong_head(response); !wrong.empty())
    return failure(code_of_http(response.status), wrong);
  if (Status status = call_status(response); !status.ok()) return status;
  const std::string_view body = response.body;
  const std::optional<grpc::Prefix> prefix = grpc::read_prefix(body);
  if (!prefix) return failure("Internal", "unexpected EOF");
  if (prefix->compressed)
    return failure("Internal", "grpc: compressed flag set with identity or empty encoding");
  const std::size_t size = prefix->message_bytes;
  if (size > body.size() - grpc::Prefix::kBytes) return failure("Internal", "unexpected EOF");
  const auto status = read_serving_status(body.substr(grpc::Prefix::kBytes, size));
  if (!status) return failure("Internal", "grpc: failed to unmarshal the received message");
  return serving_word(*status);
}

}  // namespace discovery::health
