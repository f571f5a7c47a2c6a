#pragma once

/// \file
/// How an agent's connections share its file descriptors. Pure.

#include <algorithm>
#include <cstdint>

#include "lib/agent/local/config.h"

namespace discovery::config {

/// Whether connections without a valid token give way to others. Under default allow their callers are
/// trusted.
inline bool ranks_connections(const agent::Config& config) {
  return config.acl.enabled && config.acl.default_policy == "deny";
}

/// The part of an open file limit that is left for Raft, gossip, checks and logs.
constexpr std::uint64_t reserved_files(std::uint64_t limit) {
  return std::min<std::uint64_t>(limit / 8, 2048);
}

}  // namespace discovery::config
