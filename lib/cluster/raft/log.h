#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <absl/container/inlined_vector.h>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/raft/log_store.h"
#include "lib/foundation/codec/describe.h"

namespace discovery::raft {

// --- configuration -----------------------------------------------------------------------------------------
// Who belongs to a cluster, and who of them has a vote. Voters are told from others here, and nowhere else.

/// A member of a cluster. The numbers are those of hashicorp/raft.
struct Server {
  static constexpr std::int64_t kVoter = 0, kNonVoter = 1;

  std::int64_t suffrage = kVoter;  ///< whatever is not kVoter has no vote
  std::string id;
  std::string address;  ///< where others reach it

  bool votes() const noexcept { return suffrage == kVoter; }
  friend bool operator==(const Server&, const Server&) = default;
};
template <class Archive, codec::Described<Server> R>
void describe(Archive& archive, R& server) {
  archive.field("Suffrage", server.suffrage);
  archive.field("ID", server.id);
  archive.field("Address", server.address);
}

/// The members of a cluster. Threads: a value.
struct Configuration {
  std::vector<Server> servers{};

  /// Null if nobody has this id.
  const Server* find(std::string_view id) const noexcept;
  bool votes(std::string_view id) const noexcept;
  std::size_t voters() const noexcept;
  /// The greatest value that more than half of the voters have reached. `value_of(server)` is what one has.
  template <class ValueOf>
  auto quorum(ValueOf&& value_of) const {
    using Value = std::decay_t<decltype(value_of(std::declval<const Server&>()))>;
    absl::InlinedVector<Value, 8> values;
    for (const Server& server : servers)
      if (server.votes()) values.push_back(value_of(server));
    if (values.empty()) return Value{};
    const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
    std::nth_element(values.begin(), middle, values.end(), std::greater<>());
    return *middle;
  }
  friend bool operator==(const Configuration&, const Configuration&) = default;

  /// More members are refused.
  static constexpr std::size_t kMaxServers = 64;
};
template <class Archive, codec::Described<Configuration> R>
void describe(Archive& archive, R& configuration) {
  archive.field("Servers", configuration.servers);
}

/// A step from one configuration to the next. Each changes one server, so that the majorities of both have
/// somebody in common.
struct Change {
  enum class Kind : std::uint8_t {
    kAddNonVoter,  ///< somebody new, who has the log first; or another address for somebody who is there
    kAddVoter,     ///< somebody new, or a vote for somebody who is there
    kDemote,       ///< takes a vote away
    kRemove,
    kMove  ///< changes a member's address; a member listed at the new one gets the old one in exchange
  };
  Kind kind = Kind::kAddNonVoter;
  std::string id{};
  std::string address{};  ///< for the first two and kMove
};
/// The configuration behind a change. kNotFound, kInvalidArgument (no id or address, an address that somebody
/// else has), kFailedPrecondition (nobody would vote any more), kResourceExhausted.
Result<Configuration> changed(Configuration from, const Change& change);

/// A configuration as an entry of the log has it.
std::string encode(const Configuration& configuration);
/// kInvalidArgument: it is none, or one that no cluster can have.
Result<Configuration> decode_configuration(std::string_view data);

// --- log ---------------------------------------------------------------------------------------------------

/// Where an entry stands. Of two logs the one whose last entry is the greater is the more up to date.
struct Position {
  std::uint64_t term = 0;
  Index index = 0;
  friend auto operator<=>(const Position&, const Position&) = default;  // NOLINT(modernize-use-nullptr)
};

/// What a snapshot says of the log whose place it takes.
struct SnapshotMark {
  Position last{};  ///< the last entry that is in it
  Configuration configuration{};
  Index configuration_index = 0;
};

/// The log as the core sees it, without asking a disk: the terms of all entries, the latest entries
/// themselves, and who belongs to the cluster by them. A configuration counts from the moment when its entry
/// is in the log, and no longer when that is taken back. Pure. Threads: not shared.
class Log {
 public:
  /// A log whose first entry will follow those of a snapshot.
  explicit Log(SnapshotMark base = {});

  /// The last entry that is gone, though its term is known.
  const Position& base() const noexcept { return terms_.front(); }
  const Position& last() const noexcept { return last_; }
  /// Nothing if there is no such entry, or if it was before base().
  std::optional<std::uint64_t> term(Index index) const noexcept;
  /// The last entry up to `index` whose term is not beyond `term`.
  Index last_up_to(Index index, std::uint64_t term) const noexcept;

  /// Whether append() can take an entry: a configuration must be readable.
  static bool readable(const Entry& entry);
  /// REQUIRES: it is readable(), and follows the last one.
  void append(Entry entry);
  /// Takes back the entries behind one that is not before base().
  void cut_behind(Index index);
  /// The disk has the entries up to here no more.
  void drop_until(Index index);
  /// Entries up to here are safe on the disk and were applied: they may go from memory, but for the latest
  /// `keep` bytes.
  void release(Index index, std::size_t keep);

  /// The entries from one index to another, as far as they fit into `bytes`, but one at least. Nothing if the
  /// first one is not in memory any more.
  std::vector<Entry> copy(Index from, Index to, std::size_t bytes) const;
  /// What the entries behind an index take; of those that are in memory.
  std::uint64_t bytes_behind(Index index) const noexcept;

  /// Who belongs to the cluster, and the entry that says so.
  const Configuration& configuration() const noexcept { return configurations_.back().members; }
  Index configuration_index() const noexcept { return configurations_.back().index; }
  /// Whether a server has a vote, or may have it again: a configuration behind `commit` can be taken back.
  bool may_vote(std::string_view id, Index commit) const noexcept;
  /// What a snapshot up to `index` has to say. REQUIRES: base() <= `index` <= last(), and nothing behind it
  /// was released.
  SnapshotMark mark(Index index) const;

  /// What an entry takes beside its data.
  static constexpr std::size_t kEntryOverhead = 64;

 private:
  struct Kept {
    Entry entry;
    std::uint64_t end = 0;  ///< the bytes of all entries so far, this one among them
  };
  struct Members {
    Index index = 0;
    Configuration members{};
  };

  Index first_kept() const noexcept { return last_.index + 1 - kept_.size(); }

  std::vector<Position> terms_;  ///< base(), and each entry whose term is not that of the one before
  Position last_;
  std::deque<Kept> kept_;
  std::uint64_t written_ = 0;  ///< the end of the last entry
  std::vector<Members> configurations_;
};

/// The log of a server that starts, from what its disk has. Entries that the latest snapshot has replaced are
/// dropped there. kDataLoss, with what to do; and what the store says. Blocking.
Result<Log> recover_log(const SnapshotMark& snapshot, LogStore& store);

}  // namespace discovery::raft
