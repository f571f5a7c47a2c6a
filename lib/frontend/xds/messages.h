#pragma once

/// \file
/// Requests and responses of envoy.service.discovery.v3. Decoded values point into the message. Pure.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/status.h>

#include "lib/frontend/xds/resource.h"

namespace discovery::xds {

enum class Protocol : std::uint8_t { kDelta, kStateOfTheWorld };

/// Per request, and per type of a stream.
inline constexpr std::size_t kMaxResourceNames = 65536;

/// A DeltaDiscoveryRequest or a DiscoveryRequest.
struct Request {
  std::optional<ResourceType> type{};         ///< nothing: one that is not served
  std::vector<std::string_view> subscribe{};  ///< in state of the world, all names
  std::vector<std::string_view> unsubscribe{};
  std::vector<std::pair<std::string_view, std::string_view>> initial_versions{};
  std::string_view nonce{};
  std::optional<std::string_view> error{};  ///< makes it a NACK; truncated if long
  std::optional<std::string_view> node{};   ///< still encoded, since only the first one counts
  std::string_view version{};               ///< in state of the world, of the last accepted response
};

/// How a client describes itself.
struct Node {
  std::string_view id{};
  std::string_view token{}, node_name{};                                   ///< from its metadata
  std::optional<std::pair<std::uint64_t, std::uint64_t>> envoy_version{};  ///< major and minor
};

struct Response {
  ResourceType type = kClusters;
  std::string nonce{};
  std::vector<ResourcePtr> resources{};
  std::vector<std::string> removed{};  ///< delta only
};

/// kInvalidArgument if it is malformed or has no type URL; kResourceExhausted for too many names.
Result<Request> decode_request(Protocol protocol, std::string_view message);
/// kInvalidArgument if it is malformed.
Result<Node> decode_node(std::string_view message);
std::string encode_response(Protocol protocol, const Response& response);
/// At least eight hexadecimal digits.
std::string format_nonce(std::uint64_t number);

}  // namespace discovery::xds
