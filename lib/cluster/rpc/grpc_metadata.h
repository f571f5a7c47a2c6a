#pragma once

/// \file
/// Query options, result metadata and errors as gRPC metadata on the server port. Pure.

#include <vector>

#include "lib/cluster/rpc/server_connection.h"
#include "lib/model/backend.h"
#include "lib/net/http2/client.h"

namespace discovery::rpc {

/// The token, the consistency mode and the blocking options.
std::vector<http2::Field> request_metadata(const model::Read& read);
/// The inverse, with a wait of at most ten minutes. kInvalidArgument.
Result<model::Read> parse_request_metadata(const std::vector<http2::Field>& fields);

/// The header section of a query's response.
std::vector<http2::Field> response_metadata(const Meta& meta);
/// The whole response to a call that failed.
std::vector<http2::Field> failure_metadata(const Status& failure);
/// The message, or the failure, in the response to a unary call.
Ending parse_grpc_response(const http2::Response& response);

}  // namespace discovery::rpc
