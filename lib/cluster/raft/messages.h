#pragma once

/// \file
/// What servers say to each other: the messages of hashicorp/raft (https://github.com/hashicorp/raft), and
/// four for what followers are asked: where they may read, and commands.
///
/// Each request is answered exactly once, but TimeoutNow, which is not: by its receiver, or, where there is
/// no answer and none will come any more, by whoever was to deliver it, with an answer that says so.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <discovery/types.h>

#include "lib/cluster/raft/cluster_id.h"
#include "lib/cluster/raft/log.h"
#include "lib/cluster/raft/log_store.h"
#include "lib/foundation/base/blob.h"
#include "lib/foundation/base/text.h"

namespace discovery::raft {

/// A moment on a server's own clock, which never goes back.
using Time = Duration;
inline constexpr Time kNever = Time::max();

/// What whoever asks wants to see again with the answer. It need not be sent: a connection remembers it.
struct Ticket {
  Index previous = 0;       ///< the entry before those that were sent
  Index last = 0;           ///< the last one that was sent, or `previous`; 0 in a heartbeat
  Time sent{};              ///< by the clock of whoever asks
  std::uint64_t round = 0;  ///< of reads, see Core::read()
};

/// The echo of a leader that has had no reply yet.
inline constexpr std::uint64_t kNoStamp = 1;

/// Entries for a follower, or a heartbeat, which has nothing in it. The receiver knows from it who leads.
struct AppendRequest {
  Position previous{};  ///< what `entries` follow
  Index commit = 0;     ///< what is committed, as far as the leader knows
  std::vector<Entry> entries{};
  /// In a heartbeat: a state that includes this entry is current. 0 from Consul and releases before 0.4.
  Index current = 0;
  /// The recipient's latest AppendReply::stamp, or kNoStamp. 0 from Consul and releases before 0.4.
  std::uint64_t echo = 0;

  bool heartbeat() const noexcept { return previous.index == 0 && entries.empty(); }
};
struct AppendReply {
  enum class Outcome : std::uint8_t {
    kAccepted,  ///< all that the request has named is on the disk
    kMismatch,  ///< what was to come before is not there
    kRefused,   ///< the sender does not lead (any more)
    kLost       ///< there is no answer
  };
  Outcome outcome = Outcome::kAccepted;
  Index last = 0;           ///< behind it there is nothing in this log that the leader's has too
  bool restoring = false;   ///< the sender has a snapshot that its state machine has not finished loading
  std::uint64_t stamp = 0;  ///< the sender's time; a request that repeats it was sent later
};

struct VoteRequest {
  Position last{};        ///< the last entry of the candidate
  bool pre_vote = false;  ///< whether it would get a vote; the term is the one that it would stand in
  bool transfer = false;  ///< the leader itself wants it to stand
};
struct VoteReply {
  bool pre_vote = false;
  bool granted = false;
};

/// A state in the place of entries that the leader has no more. Who delivers it adds the state.
struct SnapshotRequest {
  /// Where a part belongs in a state of `total` bytes.
  struct Piece {
    std::uint64_t offset = 0, total = 0;
    bool restarts = false;  ///< discards earlier pieces; set by StateSplitter, never sent
  };
  SnapshotMark mark{};
  std::shared_ptr<const std::string> state{};
  std::optional<Piece> piece{};  ///< `state` is only that; the core sees none, see snapshot_transfer.h
  /// Replaces `state` within a server. A Transport streams it in one request, or reports the request as lost.
  std::shared_ptr<const base::Blob> stored{};
  /// Set by a receiver whose cluster never replaces its state: the snapshot is installed without staging.
  bool committed = false;
  std::optional<std::uint64_t>
      checksum{};  ///< the CRC-32 of `state`; absent from Consul and releases before 0.4
  /// Tells apart two snapshots at one index, whose bytes may differ. Only pieces carry it.
  std::uint64_t edition = 0;

  /// Shares ownership of the bytes.
  base::Blob content() const {
    if (!stored) return base::Blob::owning(state);
    return {stored->size(), [owner = stored] { return owner->open(); }};
  }
};
struct SnapshotReply {
  AppendReply::Outcome outcome = AppendReply::Outcome::kAccepted;
  std::optional<std::uint64_t> received{};  ///< to a piece that is not the last: how many bytes are there
};

/// A snapshot that is not known to be committed, with the entries that follow it. Together they are the
/// server's log for elections and replication, but the previous log and snapshot stay on disk.
struct StagedLog {
  SnapshotRequest snapshot{};
  std::vector<Entry> entries{};
};

/// The leader wants the receiver to stand for election at once.
struct TimeoutNow {};

/// A follower asks the leader from which entry on it may answer reads that came before.
struct ReadRequest {
  std::uint64_t id = 0;
};
struct ReadReply {
  std::uint64_t id = 0;
  Index index = 0;  ///< 0: it does not lead, or there is no answer
};

/// A command that a follower was given. The core knows nothing of it, see lib/cluster/raft/router.h.
struct CommandRequest {
  enum class Kind : std::uint8_t {
    kCommand,  ///< for the state machine
    kChange,   ///< of the membership; see membership.h
    kStatus    ///< a query that any server answers; likewise
  };
  base::Text command{};
  Kind kind = Kind::kCommand;
  bool resent = false;
  std::uint64_t session = 0;   ///< identifies one run of the sender; 0 from version 0.1.0
  std::uint64_t sequence = 0;  ///< identifies the request within the session
  std::uint64_t floor = 0;     ///< the sender awaits no reply to lower sequence numbers
};
struct CommandReply {
  enum class Outcome : std::uint8_t {
    kApplied,    ///< `text` is what that gave
    kNotLeader,  ///< it was not accepted, and another server may take it
    kRefused,    ///< the same, and `text` says why
    kUnknown     ///< there is no answer, or the leader does not know either
  };
  Outcome outcome = Outcome::kUnknown;
  std::string text{};
  bool recorded = false;  ///< every copy of the request has this outcome
};

struct Message {
  std::string from{}, to{};  ///< ids
  std::uint64_t term = 0;    ///< the sender's; of a VoteRequest for a pre-vote: the next one
  Ticket ticket{};           ///< an answer has that of its request
  std::variant<AppendRequest, AppendReply, VoteRequest, VoteReply, SnapshotRequest, SnapshotReply, TimeoutNow,
               ReadRequest, ReadReply, CommandRequest, CommandReply>
      body{};
  ClusterClaim cluster{};
};

/// The answer to a request that gets none: for whoever was to deliver it. Nothing for what is not answered.
inline std::optional<Message> lost_answer(const Message& request) {
  Message answer{request.to, request.from, 0, request.ticket, {}};
  if (std::holds_alternative<AppendRequest>(request.body)) {
    answer.body = AppendReply{AppendReply::Outcome::kLost};
  } else if (std::holds_alternative<SnapshotRequest>(request.body)) {
    answer.body = SnapshotReply{AppendReply::Outcome::kLost};
  } else if (const auto* vote = std::get_if<VoteRequest>(&request.body)) {
    answer.body = VoteReply{vote->pre_vote, false};
  } else if (const auto* read = std::get_if<ReadRequest>(&request.body)) {
    answer.body = ReadReply{read->id, 0};
  } else if (std::holds_alternative<CommandRequest>(request.body)) {
    answer.body = CommandReply{};
  } else {
    return std::nullopt;
  }
  return answer;
}

/// Whether a message is the answer to a request.
inline bool is_answer(const Message& message) {
  return std::holds_alternative<AppendReply>(message.body) ||
         std::holds_alternative<VoteReply>(message.body) ||
         std::holds_alternative<SnapshotReply>(message.body) ||
         std::holds_alternative<ReadReply>(message.body) ||
         std::holds_alternative<CommandReply>(message.body);
}

}  // namespace discovery::raft
