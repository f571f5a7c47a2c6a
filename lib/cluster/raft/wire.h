#pragma once

/// \file
/// The core's messages in the bytes of hashicorp/raft's network transport, as Consul's servers speak it on
/// their port behind a first byte 1. A request is a byte for its kind and a MessagePack map; an answer is a
/// text, empty but for errors, and a map. Nothing frames them: one value ends where the next begins. Terms
/// and ids of a message's sender go in each; a Ticket does not, so whoever asks keeps it.
///
/// Pure. Input is trusted in nothing. Threads: safe for distinct objects.

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/raft/messages.h"

namespace discovery::raft {

/// The kind of a request. Consul 1.16 knows those up to kTimeoutNow, and closes the connection at others.
enum class Rpc : std::uint8_t {
  kAppendEntries = 0,
  kRequestVote = 1,
  kInstallSnapshot = 2,  ///< the state follows the message
  kTimeoutNow = 3,
  kRequestPreVote = 4,
  kReadIndex = 64,  ///< ours, as those behind it
  kCommand = 65,
  kSnapshotPiece = 66,  ///< as kInstallSnapshot, with a part of the state
  kRouted = 67          ///< a CommandRequest that version 0.1.0 must not execute: resent, or of another kind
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
