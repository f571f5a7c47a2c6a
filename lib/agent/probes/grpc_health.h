#pragma once

/// \file
/// The bytes of grpc.health.v1.Health/Check (https://github.com/grpc/grpc/blob/master/doc/health-checking.md)
/// above HTTP/2 (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md). Pure.

#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/net/http2/client.h"

namespace discovery::health {

/// The call that asks how `service` is; empty: all of the server. The authority is the caller's affair.
http2::Request grpc_health_request(std::string_view service);

/// What a server says of a service: "SERVING", "NOT_SERVING" ... Errors have the texts of Go's client: "rpc
/// error: code = Unimplemented desc = unknown service grpc.health.v1.Health".
Result<std::string> grpc_serving_status(const http2::Response& response);

/// An error of a call, by its code's name, as Go's client writes it.
std::string grpc_error(std::string_view code, std::string_view description);

}  // namespace discovery::health
