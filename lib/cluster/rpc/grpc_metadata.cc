#include "lib/cluster/rpc/grpc_metadata.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "lib/foundation/base/go_time.h"
#include "lib/model/errors.h"
#include "lib/net/grpc/client_protocol.h"

namespace discovery::rpc {
namespace {

/// An extension that carries the exact Code, as ResponseHead::code does.
constexpr const char* kCodeField = "x-discovery-code";

/// Consul's agents act on these; any other failure is UNKNOWN.
constexpr std::pair<Code, grpc::StatusCode> kGrpcCodes[] = {
    {Code::kPermissionDenied, grpc::StatusCode::kPermissionDenied},
    {Code::kFailedPrecondition, grpc::StatusCode::kFailedPrecondition},
    {Code::kInvalidArgument, grpc::StatusCode::kInvalidArgument},
    {Code::kResourceExhausted, grpc::StatusCode::kResourceExhausted}};

/// Go's usual format may contain a micro sign, and metadata must be ASCII.
std::string ascii_duration(std::chrono::nanoseconds duration) {
  return std::to_string(duration.count()) + "ns";
}

std::optional<std::uint64_t> metadata_number(const std::string* text) {
  if (text == nullptr) return std::nullopt;
  std::uint64_t number = 0;
  const char* const end = text->data() + text->size();
  const auto parsed = std::from_chars(text->data(), end, number);
  return parsed.ec == std::errc() && parsed.ptr == end ? std::optional(number) : std::nullopt;
}

std::optional<Code> failure_code(const http2::Response& response, grpc::StatusCode status) {
  const std::uint64_t exact = metadata_number(response.field(kCodeField)).value_or(0);
  if (exact > 0 && exact <= static_cast<std::uint64_t>(Code::kInternal)) return static_cast<Code>(exact);
  for (const auto& [code, grpc_code] : kGrpcCodes)
    if (grpc_code == status) return code;
  return std::nullopt;
}

}  // namespace

std::vector<http2::Field> request_metadata(const model::Read& read) {
  std::vector<http2::Field> fields;
  if (!read.call.token.empty()) fields.push_back({"x-consul-token", read.call.token});
  if (read.consistency == Consistency::kStale) fields.push_back({"allow-stale", "true"});
  if (read.consistency == Consistency::kConsistent) fields.push_back({"require-consistent", "true"});
  if (read.min_index > 0) {
    fields.push_back({"min-query-index", std::to_string(read.min_index)});
    fields.push_back({"max-query-time", ascii_duration(read.wait)});
  }
  return fields;
}

Result<model::Read> parse_request_metadata(const std::vector<http2::Field>& fields) {
  model::Read read;
  for (const auto& [name, value] : fields) {
    if (name == "x-consul-token") {
      read.call.token = value;
    } else if (name == "require-consistent" && value == "true") {
      read.consistency = Consistency::kConsistent;
    } else if (name == "allow-stale" && value == "true" && read.consistency != Consistency::kConsistent) {
      read.consistency = Consistency::kStale;
    } else if (name == "min-query-index") {
      const std::optional<Index> index = metadata_number(&value);
      if (!index) return invalid_argument("min-query-index is not a number");
      read.min_index = *index;
    } else if (name == "max-query-time") {
      const auto wait = base::parse_go_duration(value);
      if (!wait.ok()) return invalid_argument("max-query-time is not a duration");
      read.wait = std::clamp<Duration>(*wait, Duration::zero(), std::chrono::minutes(10));
    }
  }
  return read;
}

void add_query_metadata(grpc::ServerCall& call, const Meta& meta) {
  call.add_response_metadata({"index", std::to_string(std::max<Index>(meta.index, 1))});
  call.add_response_metadata({"knownleader", meta.known_leader ? "true" : "false"});
  call.add_response_metadata({"lastcontact", ascii_duration(meta.last_contact)});
}

void finish_with_failure(grpc::ServerCall& call, const Status& failure) {
  grpc::StatusCode status = grpc::StatusCode::kUnknown;
  for (const auto& [code, grpc_code] : kGrpcCodes)
    if (code == failure.code()) status = grpc_code;
  call.add_response_metadata({kCodeField, std::to_string(static_cast<int>(failure.code()))});
  call.finish(status, failure.message());
}

Ending parse_grpc_response(const http2::Response& response) {
  if (const grpc::CallStatus status = grpc::status_of(response); status.code != grpc::StatusCode::kOk) {
    const std::optional<Code> code = failure_code(response, status.code);
    return {.reply = model::parse_failure(status.message, code.value_or(Code::kInternal)),
            .sent = true,
            .answered = true,
            .has_code = code.has_value()};
  }
  const std::optional<std::string_view> message = grpc::only_message(response.body);
  if (!message)
    return {.reply = Status(Code::kUnavailable, "the gRPC response does not contain exactly one message"),
            .sent = true};
  Ending ending{.reply = std::string(*message), .sent = true, .answered = true};
  ending.meta.index = std::max<Index>(metadata_number(response.field("index")).value_or(0), 1);
  if (const std::string* const known = response.field("knownleader"))
    ending.meta.known_leader = *known == "true";
  if (const std::string* const contact = response.field("lastcontact")) {
    if (const auto since = base::parse_go_duration(*contact); since.ok()) ending.meta.last_contact = *since;
  }
  return ending;
}

}  // namespace discovery::rpc
