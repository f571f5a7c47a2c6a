#pragma once

/// \file
/// Where the entries of the replicated log are kept, and what a server must remember of its votes. The log is
/// behind an interface: what it needs of a store is little, and a host may have one already.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/text.h"
#include "lib/foundation/env/env.h"

namespace discovery::raft {

/// What an entry is for. The numbers are those of hashicorp/raft, which has two more for what it wrote once.
enum class EntryType : std::uint8_t { kCommand = 0, kNoop = 1, kBarrier = 4, kConfiguration = 5 };

/// An entry of the log. Copies share the data, which are made once and then go to the disk and to all others.
struct Entry {
  Index index = 0;
  std::uint64_t term = 0;
  EntryType type = EntryType::kCommand;
  base::Text data{};
  base::Text extensions{};  ///< hashicorp/raft's, of a command that comes in pieces

  friend bool operator==(const Entry&, const Entry&) = default;
};

/// Entries without a gap between the first and the last. Whatever a call says it has done is done for good.
///
/// kResourceExhausted (no space): nothing was done, and the call may be made again. After any other failure
/// of a write nobody knows what the disk has: all further writes fail with the same status.
/// Threads: one at a time, but for chores. Blocking: all calls that are not noexcept.
class LogStore {
 public:
  virtual ~LogStore() = default;

  /// 0 if there are no entries, as last_index().
  virtual Index first_index() const noexcept = 0;
  virtual Index last_index() const noexcept = 0;

  /// Adds entries behind the last one; the first ones of an empty log may have any index.
  virtual Status append(std::span<const Entry> entries) = 0;
  /// Shows the entries from one index to another, both included, until `take` returns false. kDataLoss: one
  /// of them is damaged or missing.
  virtual Status read(Index from, Index to, const std::function<bool(Entry)>& take) = 0;
  /// Forgets entries up to an index, or fewer of them if that is cheaper.
  virtual Status drop_until(Index index) = 0;
  /// Takes back the entries behind an index.
  virtual Status cut_behind(Index index) = 0;

  /// Work for which no append should wait, such as giving back the space of what was dropped. The store is
  /// right whether it is done or not. Threads: one may do it, and any may ask, beside all other calls.
  virtual bool has_chores() const noexcept { return false; }
  virtual void do_chores() {}
};

/// A store with what was noticed when it was opened and somebody should know; empty if nothing was.
struct OpenedLog {
  std::unique_ptr<LogStore> store;
  std::string notice;
};

/// What can still be read of a damaged log.
struct Salvage {
  std::map<Index, Entry> entries{};  ///< the intact ones, with gaps
  Index last = 0;                    ///< the log reached at least this far
  bool end_unknown = false;          ///< damage may hide entries after `last`
  /// Entries whose predecessor may be one that was truncated, with a replacement that is now unreadable.
  std::vector<Index> unlinked{};
};

/// A kind of LogStore. `directory` exists, and nobody else uses it. `files` outlives the store.
/// Threads: one at a time. Blocking: all calls.
class LogBackend {
 public:
  virtual ~LogBackend() = default;

  /// Discards a write that a crash has interrupted, unless that would lose an entry up to `durable`.
  /// kDataLoss: the log is damaged; damage may also show only when entries are read.
  virtual Result<OpenedLog> open(env::Files& files, const std::string& directory, Index durable) const = 0;
  /// Reads the entries from the index `from` on, and changes nothing. REQUIRES: the store is not open.
  virtual Result<Salvage> salvage(env::Files& files, const std::string& directory, Index from) const = 0;
  /// Moves the whole log into the directory `target`, and leaves an empty one. May be repeated after a crash.
  virtual Status set_aside(env::Files& files, const std::string& directory, const std::string& target) const;
};

/// The log in files of its own, which only grow at their ends: one synced write a call of append().
std::shared_ptr<const LogBackend> file_log_backend();
/// The log in a LevelDB (https://github.com/google/leveldb). REQUIRES: `files` are the operating system's.
std::shared_ptr<const LogBackend> leveldb_log_backend();

}  // namespace discovery::raft
