#pragma once

/// \file
/// Messages and statuses of gRPC on HTTP/2 (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
/// Pure.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/net/http2/nghttp2.h"

namespace discovery::grpc {

inline constexpr std::string_view kContentType = "application/grpc";

/// A flow-control window for connections with a long round trip.
inline constexpr std::int32_t kWanWindowBytes = 4 << 20;
/// A call is not writable once it has queued this much.
inline constexpr std::size_t kWritableBelowBytes = std::size_t{64} << 10;

/// https://grpc.io/docs/guides/status-codes/
enum class StatusCode : std::uint8_t {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kUnauthenticated = 16,
};

/// What precedes each message.
struct Prefix {
  static constexpr std::size_t kBytes = 5;
  bool compressed = false;
  std::size_t message_bytes = 0;
};

/// The prefix at the start of `bytes`; nothing if they are too few.
std::optional<Prefix> read_prefix(std::string_view bytes);
/// An uncompressed message with its prefix.
std::string frame(std::string_view message);
/// The message of a body that consists of exactly one, uncompressed.
std::optional<std::string_view> only_message(std::string_view body);

/// The header section of a response with messages.
std::vector<http2::Field> response_head();
/// The trailers that end it. A long `message` is truncated, because clients limit metadata.
std::vector<http2::Field> trailers(StatusCode code, std::string_view message = {});
/// Both in one, for a response without messages.
std::vector<http2::Field> trailers_only(StatusCode code, std::string_view message);

}  // namespace discovery::grpc
