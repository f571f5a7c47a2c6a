#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include <discovery/status.h>

#include "lib/cluster/rpc/methods.h"
#include "lib/model/answer.h"

namespace discovery::rpc {

/// Whether encoding a reply with this answer would take too long for the event loop. Bounded time.
bool is_large_reply(const model::SharedAnswer& answer);

/// Encodes a large reply in pieces of about kReplyPieceBytes. Their concatenation is what the method's
/// write_reply appends. A long list never exists whole. Pure. Threads: one at a time.
class ReplyEncoder {
 public:
  struct Source {
    model::Answer answer;
    /// The method's write_reply.
    std::function<void(std::string& out, const model::Answer& answer)> write;
    const ListReply* list = nullptr;
    bool summarises = false;         ///< see QueryMethod
    bool reports_filtering = true;   ///< whether the caller may learn that ACLs have hidden rows
    std::size_t max_list_bytes = 0;  ///< the limit if the reply is a list; 0: none
  };

  explicit ReplyEncoder(Source source) : source_(std::move(source)) {}

  /// The next piece. kResourceExhausted: an allocation failed; or, from the first call only, the reply would
  /// exceed its limit. REQUIRES: !done(), and no earlier error.
  Result<std::string> next();
  bool done() const noexcept { return done_; }
  /// After the first piece: the memory that the reply holds beside the state and its cached forms.
  std::size_t held_bytes() const noexcept { return held_bytes_; }

 private:
  Status begin(std::string& piece);
  Status begin_whole();
  void fill(std::string& piece);

  Source source_;
  model::SharedAnswer::Bytes encoded_;  ///< null: rows are encoded as they are sent
  std::string after_;
  std::size_t position_ = 0;  ///< the next byte of `encoded_`, or the next row
  std::size_t held_bytes_ = 0;
  bool begun_ = false, done_ = false;
};

}  // namespace discovery::rpc
