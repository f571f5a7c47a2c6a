#pragma once

/// \file
/// How an agent's ports share its file descriptors. Pure.

#include <algorithm>
#include <cstddef>

#include "lib/agent/local/config.h"

namespace discovery::agent {

/// Whether the limits of all ports together must fit the open file limit, so that callers without a token
/// cannot exhaust it. Under default allow they are trusted, and one port may use nearly all of it.
inline bool divides_open_files(const Config& config) {
  return config.acl.enabled && config.acl.default_policy == "deny";
}

struct ConnectionLimits {
  std::size_t grpc, server, dns;
  std::size_t handshakes;  ///< of HTTPS and gRPC
};

/// The limits of the other ports follow from that of HTTP.
inline ConnectionLimits connection_limits(const Config& config) {
  constexpr std::size_t kMaxLongLived = 16'384, kMaxShortLived = 1024;
  const std::size_t http = config.limits.http_max_conns;
  const std::size_t long_lived = std::min(http, kMaxLongLived);
  if (!divides_open_files(config)) return {long_lived, kMaxLongLived, kMaxShortLived, kMaxShortLived};
  const std::size_t short_lived = std::min(http / 4, kMaxShortLived);
  return {long_lived, long_lived, short_lived, short_lived};
}

}  // namespace discovery::agent
