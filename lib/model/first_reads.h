#pragma once

#include <cstdint>

namespace discovery::model {

/// The rule for one query that several callers watch: the first current result of each caller comes from a
/// read that begins after the caller was added. An earlier result may predate a pause, a partition or the
/// caller's own write. Errors and results that are marked as not live need not wait.
///
/// The owner restarts its read for a new caller if is_idle(), and after a result if is_due(). A first read is
/// thus never cancelled for another, so a steady flow of new callers still gets results. Pure.
class FirstReads {
 public:
  using Number = std::uint64_t;

  /// Whether no caller waits.
  bool is_idle() const noexcept { return !is_running_ && requested_ <= begun_; }
  /// Whether a caller waits for a read that can begin now.
  bool is_due() const noexcept { return !is_running_ && requested_ > begun_; }
  /// Whether a caller waits for the current read, which therefore must not block.
  bool is_running() const noexcept { return is_running_; }

  /// For a new caller: the number of the read to wait for.
  Number request() noexcept { return requested_ = begun_ + 1; }
  /// A read begins, and earlier ones deliver no more results. Returns its number.
  Number begin() noexcept {
    is_running_ = is_running_ || is_due();
    return ++begun_;
  }
  /// The current read has a result. Returns the highest number whose callers may get it.
  Number finish() noexcept {
    is_running_ = false;
    return begun_;
  }

 private:
  Number begun_ = 0;
  Number requested_ = 0;
  bool is_running_ = false;
};

}  // namespace discovery::model
