#pragma once

#include <discovery/status.h>

#include "lib/net/grpc/framing.h"

namespace discovery::grpc {

/// The gRPC status of a failure. Timeouts and lost leaders become UNAVAILABLE, which clients retry. Pure.
inline StatusCode failure_status(Code code) {
  switch (code) {
    case Code::kInvalidArgument:
      return StatusCode::kInvalidArgument;
    case Code::kNotFound:
      return StatusCode::kNotFound;
    case Code::kPermissionDenied:
      return StatusCode::kPermissionDenied;
    case Code::kUnauthenticated:
      return StatusCode::kUnauthenticated;
    case Code::kResourceExhausted:
      return StatusCode::kResourceExhausted;
    case Code::kFailedPrecondition:
      return StatusCode::kFailedPrecondition;
    case Code::kInternal:
      return StatusCode::kInternal;
    default:
      return StatusCode::kUnavailable;
  }
}

}  // namespace discovery::grpc
