#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/raft/log.h"
#include "lib/cluster/raft/log_store.h"
#include "lib/foundation/base/text.h"

namespace discovery::raft {

// --- messages ----------------------------------------------------------------------------------------------
// What servers say to each other: the messages of hashicorp/raft (https://github.com/hashicorp/raft), and
// four for what followers are asked: where they may read, and commands.
//
// Each request is answered exactly once, but TimeoutNow, which is not: by its receiver, or, where there is
// no answer and none will come any more, by whoever was to deliver it, with an answer that says so.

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

/// Entries for a follower, or a heartbeat, which has nothing in it. The receiver knows from it who leads.
struct AppendRequest {
  Position previous{};  ///< what `entries` follow
  Index commit = 0;     ///< what is committed, as far as the leader knows
  std::vector<Entry> entries{};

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
  Index last = 0;  ///< behind it there is nothing in this log that the leader's has too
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
  };
  SnapshotMark mark{};
  std::shared_ptr<const std::string> state{};
  std::optional<Piece> piece{};  ///< `state` is only that; the core sees none, see snapshot_transfer.h
};
struct SnapshotReply {
  AppendReply::Outcome outcome = AppendReply::Outcome::kAccepted;
  std::optional<std::uint64_t> received{};  ///< to a piece that is not the last: how many bytes are there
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
  base::Text command{};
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
};

struct Message {
  std::string from{}, to{};  ///< ids
  std::uint64_t term = 0;    ///< the sender's; of a VoteRequest for a pre-vote: the next one
  Ticket ticket{};           ///< an answer has that of its request
  std::variant<AppendRequest, AppendReply, VoteRequest, VoteReply, SnapshotRequest, SnapshotReply, TimeoutNow,
               ReadRequest, ReadReply, CommandRequest, CommandReply>
      body{};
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

// --- wire --------------------------------------------------------------------------------------------------
// The core's messages in the bytes of hashicorp/raft's network transport, as Consul's servers speak it on
// their port behind a first byte 1. A request is a byte for its kind and a MessagePack map; an answer is a
// text, empty but for errors, and a map. Nothing frames them: one value ends where the next begins. Terms
// and ids of a message's sender go in each; a Ticket does not, so whoever asks keeps it.
//
// Pure. Input is trusted in nothing. Threads: safe for distinct objects.

/// The kind of a request. Consul 1.16 knows those up to kTimeoutNow, and closes the connection at others.
enum class Rpc : std::uint8_t {
  kAppendEntries = 0,
  kRequestVote = 1,
  kInstallSnapshot = 2,  ///< the state follows the message
  kTimeoutNow = 3,
  kRequestPreVote = 4,
  kReadIndex = 64,  ///< ours, as those behind it
  kCommand = 65,
  kSnapshotPiece = 66  ///< as kInstallSnapshot, with a part of the state

};

/// The longest message that is taken; what follows a kInstallSnapshot does not count.
inline constexpr std::size_t kMaxMessageBytes = std::size_t{64} << 20;

/// Finds the end of the next values in a stream while it comes in, without looking at anything twice.
class ValueScanner {
 public:
  explicit ValueScanner(std::uint64_t values) : left_(values) {}

  /// `stream` is all that has come so far, from the first value on. Returns how much more is needed at least;
  /// 0 if all is there, and size() says how long it is. kInvalidArgument: it is no MessagePack, or too long.
  Result<std::size_t> scan(std::string_view stream);
  std::size_t size() const noexcept { return at_; }

 private:
  std::size_t at_ = 0;
  std::uint64_t left_;
};

/// A request as bytes, with its kind. `address` is the sender's own; `state_bytes` is what will follow a
/// SnapshotRequest.
std::string encode_request(const Message& request, std::string_view address, std::uint64_t state_bytes = 0);
/// An answer as bytes. One to TimeoutNow has that as its body.
std::string encode_answer(const Message& answer, std::string_view address);
/// The answer to a request that was not understood.
std::string encode_error(std::string_view error);

struct ReceivedRequest {
  Message message{};  ///< `to` and `ticket` are empty
  std::string address{};
  std::uint64_t state_bytes = 0;
};
/// kInvalidArgument with the text for the sender.
Result<ReceivedRequest> decode_request(Rpc kind, std::string_view body);
/// Fills in an answer, which is to come as lost_answer() has made it of the request. kUnavailable: the other
/// side has answered with an error, which is the message. kInvalidArgument.
/// An answer whose sender is one of `members`, but not the addressee, stays lost (kUnavailable): after an
/// address change it would count twice towards a quorum.
Status decode_answer(std::string_view bytes, Message& answer, const std::set<std::string>& members = {});

}  // namespace discovery::raft
