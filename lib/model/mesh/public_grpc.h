#pragma once

/// \file
/// The writes of Consul's public gRPC services, and what its reads share with them. Writes arrive at the gRPC
/// ports, and at the server port when a Consul server forwards them. Threads: the loop's. Blocks: never.

#include <cstddef>
#include <string>
#include <string_view>

#include "lib/foundation/codec/protobuf.h"
#include "lib/model/backend.h"

namespace discovery::model::public_grpc {

inline constexpr std::string_view kLogin = "/hashicorp.consul.acl.ACLService/Login";
inline constexpr std::string_view kLogout = "/hashicorp.consul.acl.ACLService/Logout";
inline constexpr std::string_view kSign = "/hashicorp.consul.connectca.ConnectCAService/Sign";
inline constexpr std::size_t kMaxFields = 256;  ///< of a request

inline bool is_write(std::string_view path) { return path == kLogin || path == kLogout || path == kSign; }
/// Returns the response message. REQUIRES: is_write(path).
Async<std::string> apply_write(Backend& backend, std::string_view path, std::string_view message,
                               std::string token);

/// The code that these services report for a failure.
Code failure_code(const Status& failure);
/// The failure of a request that cannot be decoded.
Status malformed();
/// Refuses a malformed request, and a namespace or partition (fields 4 and 5) other than the default.
/// Call it after reading all other fields.
Status check_tenancy(codec::ProtobufReader& reader);

}  // namespace discovery::model::public_grpc
