#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include <discovery/types.h>

#include "lib/foundation/base/text.h"
#include "lib/model/kv/kv_entry.h"

namespace discovery::model {

/// A time that the leader wrote to the log, since the Unix epoch; 0: unknown.
using LogTime = std::chrono::seconds;

/// The state of a key from one change to the next. It shares the entry that the KV table held.
struct KeyVersion {
  KvEntryRef entry;  ///< never null; of a deleted key it has only the name and the index
  bool deleted = false;
  LogTime time{};
  Index replaced_index = 0;  ///< 0: this is the current state
  LogTime replaced_time{};
  base::Text author{};       ///< the accessor ID of the caller who made it; empty: unknown
  base::Text replaced_by{};  ///< the author of the next version

  /// Of the write or deletion; 0: the key has been absent for as long as the history reaches.
  Index index() const { return entry->modify_index(); }
};

/// \name RFC 3339; an unknown time is empty
/// @{
std::string format_log_time(LogTime time);
LogTime parse_log_time(std::string_view text);
/// @}

}  // namespace discovery::model
