#pragma once

/// \file
/// Pending lock delays in the replicated state. The end of a session adds a row of system metadata, and the
/// leader deletes the row when the delay is over. Consul and earlier releases add no such rows, but store and
/// delete those of a snapshot. No command's result depends on them. Deterministic. Threads: the writer's for
/// a Transaction, any for a Snapshot.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/cluster/state/store.h"

namespace discovery::state {

/// Of the rows' metadata keys. No row has the prefix alone as its key.
inline constexpr std::string_view kLockDelayPrefix = "discovery/lock-delay/";

struct DelayRecord {
  std::string row;  ///< the metadata key
  Duration delay{};
  std::vector<std::string> keys{};
};

/// Records that `session` has lost `keys` by its end.
void record_delay(Transaction& tx, std::string_view session, Duration delay,
                  const std::vector<std::string>& keys);

/// All records, or those that the entry at `index` added. A malformed row has the keys before its defect.
std::vector<DelayRecord> delay_records(const Snapshot& snapshot, std::optional<Index> index = {});

}  // namespace discovery::state
