#pragma once

#include <cstdint>

#include <discovery/status.h>

#include "lib/net/grpc/client_protocol.h"

namespace discovery::backends::etcd {

/// What a failed call means for its request.
enum class Effect : std::uint8_t {
  kRefused,       ///< nothing was changed, and repeating does not help
  kStaleToken,    ///< nothing was changed; authenticate again
  kWrongMember,   ///< nothing was changed; another member may take it
  kMaybeApplied,  ///< a write may still commit
};

struct Failure {
  Effect effect;
  Status status;
};

/// Interprets a failed transport, or a gRPC status other than OK by the errors of etcd's package rpctypes.
/// Pure.
Failure classify(const Result<http2::Response>& response);

}  // namespace discovery::backends::etcd
