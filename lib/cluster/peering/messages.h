#pragma once

/// \file
/// The messages of Consul's PeerStreamService. Decoders return kDataLoss for malformed input. Pure.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lib/model/mesh/peering.h"
#include "lib/model/query.h"

namespace discovery::peering {

inline constexpr std::string_view kStreamMethod =
    "/hashicorp.consul.internal.peerstream.PeerStreamService/StreamResources";
inline constexpr std::string_view kExchangeMethod =
    "/hashicorp.consul.internal.peerstream.PeerStreamService/ExchangeSecret";

inline constexpr std::size_t kMaxMessageBytes = std::size_t{8} << 20;
/// The mesh gateways that lead to an exported service are sent under its name with this suffix.
inline constexpr std::string_view kProxySuffix = "-sidecar-proxy";

enum class ResourceType : std::uint8_t { kService, kServiceList, kTrustBundle, kServerAddresses };

/// The complete current value of something that is replicated.
struct Resource {
  ResourceType type = ResourceType::kService;
  std::string id;
  std::string payload;
};

/// The dialer's first message.
struct Open {
  std::string peering_id;  ///< the acceptor's
  std::string secret;
  model::PeerPlace remote;
};
/// Subscribes to a type, or with a nonce acknowledges a Response.
struct Request {
  ResourceType type = ResourceType::kService;
  std::string peering_id{};
  std::string nonce{};
  std::optional<std::string> error{};  ///< the resource was rejected
};
struct Response {
  std::string nonce;
  Resource resource;
};
struct Terminated {};
struct Heartbeat {};
/// In the order of the field numbers.
using Message = std::variant<Open, Request, Response, Terminated, Heartbeat>;

std::string encode_message(const Message& message);
Result<Message> decode_message(std::string_view bytes);

/// \name Payloads
/// @{
std::string encode_instances(const model::CheckServiceNodes& rows);
/// Reads only the fields that a peer may export, and marks all records as `peer`'s.
Result<model::CheckServiceNodes> decode_instances(std::string_view bytes, std::string_view peer);
/// Service lists and server addresses.
std::string encode_names(const model::Names& names);
Result<model::Names> decode_names(std::string_view bytes);
std::string encode_bundle(const model::TrustBundle& bundle);
Result<model::TrustBundle> decode_bundle(std::string_view bytes);
/// @}

/// The request of ExchangeSecret. Its response has the form of a single name.
std::string encode_exchange(std::string_view peering_id, std::string_view secret);
Result<model::SecretStep> decode_exchange(std::string_view bytes);

}  // namespace discovery::peering
