#pragma once

#include <functional>

#include "lib/model/backend.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::model {

/// A server's own knowledge, for front ends that check permissions themselves. Empty on a client agent.
/// Threads: the loop's.
struct ServerView {
  /// A stale read without ACL filtering; it may block.
  std::function<Async<Answer>(Query, Read)> read{};
  /// Returns null if the server is alone.
  std::function<const ClusterState*()> cluster{};
};

}  // namespace discovery::model
