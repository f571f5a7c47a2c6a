#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "lib/net/http1/handler.h"

namespace discovery::http1 {

/// The part of a streamed request body that the handler has not read yet. Threads: the loop's.
class Upload {
 public:
  static constexpr std::size_t kPieceBytes = std::size_t{512} << 10;

  static Status too_large() { return {Code::kResourceExhausted, "the request body is too large"}; }
  static Status interrupted() { return {Code::kUnavailable, "the client did not send the whole body"}; }

  /// The connection appends to it.
  std::string& bytes() noexcept { return bytes_; }
  /// Only the first call counts.
  void end(Status outcome) {
    if (!end_) end_ = std::move(outcome);
  }
  bool ended() const noexcept { return end_.has_value(); }
  bool wants_more() const noexcept { return !end_ && bytes_.size() < kPieceBytes; }

  void set_reader(BodyCallback reader) { reader_ = std::move(reader); }
  /// The reader may own the Responder, so destroying it may destroy the connection.
  [[nodiscard]] BodyCallback take_reader() { return std::exchange(reader_, nullptr); }

  /// Takes the next piece, if it is complete and awaited. The returned function delivers it, which may
  /// destroy the connection.
  [[nodiscard]] UniqueFunction<void()> take_delivery() {
    if (!reader_ || wants_more()) return nullptr;
    Result<std::string> piece = std::exchange(bytes_, {});
    if (end_ && !end_->ok()) piece = *end_;
    return [reader = take_reader(), piece = std::move(piece)]() mutable { reader(std::move(piece)); };
  }

 private:
  std::string bytes_;
  std::optional<Status> end_;
  BodyCallback reader_;
};

}  // namespace discovery::http1
