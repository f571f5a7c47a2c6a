#pragma once

/// \file
/// The frame of a call: Go's net/rpc with MessagePack, as Consul has it. A request is its head and its
/// arguments, a response its head and its reply: two values each, with nothing between them.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/raft/wire.h"

namespace discovery::rpc {

/// The limit of a reply that is encoded and decoded whole, and of any reply to version 0.2 or older.
inline constexpr std::size_t kMaxWholeReplyBytes = raft::kMaxMessageBytes;
/// Larger replies are encoded and decoded on worker threads, in pieces of about this size.
inline constexpr std::size_t kReplyPieceBytes = std::size_t{256} << 10;

/// kResourceExhausted. Callers do not retry these on another server.
Status reply_too_large(std::size_t limit);
Status no_memory_for_reply();

/// \name Ours, since 0.3: see health_versions.h
/// @{
struct ListRequest {
  std::string base{};          ///< the version that the caller has; empty: none
  std::uint8_t condition = 0;  ///< 1: only passing instances; 2: no critical ones
};
struct ListResponse {
  std::string version{};
  std::uint64_t rows = 0;              ///< of that version
  std::string base{};                  ///< the version that is edited; empty: the reply is the whole list
  std::vector<std::uint64_t> edits{};  ///< the three numbers of each model::ListEdit
};
/// @}

/// Who calls what.
struct RequestHead {
  std::string method{};
  std::uint64_t number = 0;
  bool wants_details = false;  ///< ours: the caller knows what ResponseHead::code and index are
  /// Ours, of a blocking query: the caller will most likely ask it again beyond the index of its answer. The
  /// server may then do so for him, and answers once more for each time that it does.
  bool repeats = false;
  bool wants_leader = false;          ///< ours, of a query: see ResponseHead::leader
  std::uint64_t max_reply_bytes = 0;  ///< ours, since 0.3: the caller's limit for a list of rows
  std::optional<ListRequest> list{};
  raft::ClusterId cluster = 0;  ///< ours, since 0.4: a server with another ID refuses the call
};

struct ResponseHead {
  std::string error{};  ///< empty: it worked
  std::string method{};
  std::uint64_t number = 0;
  /// \name Ours, and only for those who want them
  /// @{
  Code code = Code::kOk;  ///< of the error
  Index index = 0;        ///< of the log entry that made a change
  Index again = 0;        ///< the query was asked again, beyond this index
  std::string leader{};   ///< his address, as far as the server knows it
  std::optional<ListResponse> list{};
  /// @}
};

/// Appends a head; what the value behind it is follows from the method.
void append(std::string& out, const RequestHead& head);
void append(std::string& out, const ResponseHead& head);

/// Takes a head away from the beginning of `message`. kInvalidArgument.
Status take(std::string_view& message, RequestHead& head);
Status take(std::string_view& message, ResponseHead& head);

/// Finds whole messages in what a stream brings.
class MessageReader {
 public:
  explicit MessageReader(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  /// Room for what comes next; valid until filled(), which says how much of it has, whatever next() takes
  /// meanwhile.
  std::span<char> room();
  void filled(std::size_t bytes);
  /// The next message; none while it is not whole. kInvalidArgument: this is no message, or too long.
  Result<std::optional<std::string>> next();
  /// What is there and was not taken.
  std::size_t size() const noexcept { return end_ - begin_; }
  /// Takes all of that, although it is no whole message. Invalidates room().
  std::string take_all();

 private:
  static constexpr std::uint64_t kValues = 2;

  const std::size_t max_bytes_;
  std::string bytes_;  ///< what was taken, what was not, and the room
  std::size_t begin_ = 0, end_ = 0;
  std::size_t missing_ = 0;
  raft::ValueScanner scanner_{kValues};
};

}  // namespace discovery::rpc
