#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

namespace discovery::raft {

/// Finds a torn write at the end of a LevelDB write-ahead log
/// (https://github.com/google/leveldb/blob/main/doc/log_format.md): a record with a bad checksum that has
/// only zeros from its payload's start, or from a sector boundary inside it, to the end of the file. Returns
/// the record's offset; nothing if the log is intact or damaged in another way. Pure.
std::optional<std::size_t> find_torn_record(std::string_view log);

}  // namespace discovery::raft
