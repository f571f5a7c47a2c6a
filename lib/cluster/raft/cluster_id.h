#pragma once

/// \file
/// The identity of a cluster. A leader proposes it in a no-op entry, which Consul and earlier releases
/// replicate without reading it. Once that entry is committed, every message carries the ID.

#include <cstdint>
#include <string>
#include <string_view>

namespace discovery::raft {

/// A random number; 0: none.
using ClusterId = std::uint64_t;

/// The cluster of a message's sender.
struct ClusterClaim {
  ClusterId id = 0;
  bool committed = false;  ///< otherwise the sender is a leader that has only proposed it

  bool conflicts_with(const ClusterClaim& other) const noexcept {
    return id != 0 && other.id != 0 && id != other.id;
  }
};

/// 16 hexadecimal digits; empty for 0.
std::string format_cluster_id(ClusterId id);
/// 0 if `text` is not an ID.
ClusterId parse_cluster_id(std::string_view text) noexcept;

/// A recovery forks the history, so it raises the ID by slightly more than 2^28. `salt` tells two recoveries
/// of one cluster apart.
ClusterId recovered_cluster_id(ClusterId previous, std::uint32_t salt) noexcept;
/// Whether the cluster with the formatted ID `later` came from `earlier` by one or more recoveries.
bool descends_from(std::string_view later, std::string_view earlier) noexcept;

}  // namespace discovery::raft
