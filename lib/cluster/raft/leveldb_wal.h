#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

namespace discovery::raft {

/// Finds a torn write at the end of a LevelDB write-ahead log
/// (https://github.com/google/leveldb/blob/main/doc/log_format.md): a record with a bad checksum that has
/// only zeros from its payload's start, or from a sector boundary inside it, to the end of the file. Returns
/// the record's offset; nothing if the log is intact or damaged in another way. Pure.
std::optional<std::size_t> find_torn_record(std::string_view log);

/// One version of a key in a LevelDB.
struct LevelDbWrite {
  std::uint64_t sequence = 0;
  std::string_view key{};
  std::optional<std::string_view> value{};  ///< nothing: a deletion
};

/// Where such a log has bytes that belong to no intact batch.
struct WalDamage {
  bool inside = false;  ///< before an intact batch
  bool at_end = false;
};

/// Shows the writes of all intact batches in such a log. Unlike LevelDB's reader, it does not skip the rest
/// of a block after damage. Pure.
WalDamage read_leveldb_wal(std::string_view log, const std::function<void(const LevelDbWrite&)>& take);

/// The write that a table stores under an internal key; nothing if the key is malformed. Pure.
std::optional<LevelDbWrite> read_leveldb_row(std::string_view internal_key, std::string_view value);

}  // namespace discovery::raft
