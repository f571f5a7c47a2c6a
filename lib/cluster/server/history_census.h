#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <discovery/kv_history.h>

#include "lib/cluster/state/store.h"

namespace discovery::server {

/// Finds the history policies whose MaxBytes could not hold the deletion of their prefix. Threads: one at a
/// time.
class HistoryCensus {
 public:
  /// Reads about `max_keys` more keys, and returns the policies that were too small in their last complete
  /// pass.
  std::vector<KvHistoryPolicy> advance(const state::Snapshot& snapshot, std::size_t max_keys);

 private:
  struct Count {
    std::string next_key;     ///< of the pass in progress
    std::uint64_t bytes = 0;  ///< before that key
    std::uint64_t total = 0;  ///< of the last pass, which stops above MaxBytes
  };

  std::map<std::string, Count> counts_;  ///< by prefix
};

}  // namespace discovery::server
