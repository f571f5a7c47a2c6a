#pragma once

#include <string>
#include <vector>

#include <discovery/types.h>

namespace discovery::node {

/// A write that succeeded because its session held a lock at some time between `began` and `ended`.
struct GuardedWrite {
  std::string session;
  Duration lock_delay{};
  Index lock_index = 0;  ///< the key's LockIndex
  Index index = 0;       ///< the Raft index of the write
  Duration began{}, ended{};
};

/// Why a lock that changes hands only when a session ends could not have these writes; empty if it could.
std::string find_lock_violation(std::vector<GuardedWrite> writes);

}  // namespace discovery::node
