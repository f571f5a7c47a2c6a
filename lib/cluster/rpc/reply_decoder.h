#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include <discovery/status.h>

#include "lib/cluster/rpc/message.h"
#include "lib/cluster/rpc/methods.h"

namespace discovery::rpc {

/// The reply to a query or a command, or the bytes of another.
using DecodedReply = std::variant<std::string, model::Answer, model::Outcome>;

/// The rows of a reply; null if it has none.
std::shared_ptr<const model::SharedAnswer>* rows_in(DecodedReply& reply);

/// Finds a key in the local state; null if there is none. Threads: any.
using FindKey = std::function<model::KvEntryRef(std::string_view key)>;

/// Decodes one response as its bytes arrive. The bytes of a list are dropped as soon as their rows are
/// decoded. Pure. Threads: one at a time.
class ReplyDecoder {
 public:
  struct Format {
    /// The method's read_reply; null: the reply stays encoded.
    std::function<Result<DecodedReply>(std::string_view bytes)> read{};
    const ListReply* list = nullptr;  ///< requires `read`
    std::size_t max_bytes = kMaxWholeReplyBytes;
    /// If set, entries that equal the local ones share their memory.
    FindKey find_key{};
  };

  explicit ReplyDecoder(Format format) : format_(std::move(format)) {}

  /// Returns whether the response is complete. kResourceExhausted: it exceeds its limit or the free memory;
  /// kUnavailable: it is malformed. REQUIRES: it was not complete, and no earlier error.
  Result<bool> add(std::string_view bytes);

  /// \name Of a complete response
  /// @{
  ResponseHead& head() noexcept { return head_; }
  /// Answer::reply_bytes excludes what is shared with the local state.
  DecodedReply& reply() noexcept { return reply_; }
  bool has_trailing_bytes() const noexcept { return !buffer_.empty(); }
  /// @}

 private:
  enum class Expects : std::uint8_t { kHead, kMap, kWhole, kName, kList, kValue, kRow, kNothing };

  Status consume();
  /// False: more bytes are needed.
  Result<bool> step();
  bool open_container();
  Status take_value(std::string_view value);
  Status next_member();
  Status decode_batch();
  Status finish(std::string_view bytes);
  void add_rows(model::Value rows);
  void share_key(model::KvEntryRef& entry);

  const Format format_;
  Expects expects_ = Expects::kHead;
  std::string buffer_;
  std::size_t position_ = 0;  ///< in `buffer_`, of what is expected
  raft::ValueScanner scanner_{1};
  std::size_t received_ = 0, shared_bytes_ = 0;
  std::uint64_t members_left_ = 0, rows_left_ = 0;
  std::string batch_;  ///< rows that are not decoded yet
  std::size_t batch_rows_ = 0;
  std::string name_;    ///< of the current member, encoded
  std::string others_;  ///< the members beside the list, encoded
  std::size_t other_members_ = 0;
  std::optional<model::Value> rows_;
  ResponseHead head_;
  DecodedReply reply_;
};

}  // namespace discovery::rpc
