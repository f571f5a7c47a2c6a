#pragma once

/// \file
/// Error handling. `Status` reports success or failure, and `Result<T>` holds a value or a failure. No
/// function of this library throws across its interface.

#include <cassert>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include <discovery/export.h>

namespace discovery::inline v0 {

/// The cause of a failure. Each code calls for a different response from the caller.
enum class Code : std::uint8_t {
  kOk,                  ///< success
  kCancelled,           ///< the caller requested a stop, or the instance is stopping
  kInvalidArgument,     ///< the request is invalid; retrying will not help
  kDeadlineExceeded,    ///< timed out; nothing was changed
  kNotFound,            ///< the requested item does not exist
  kConflict,            ///< a compare-and-set failed; read again before retrying
  kPermissionDenied,    ///< the token lacks a permission
  kUnauthenticated,     ///< the token does not exist
  kResourceExhausted,   ///< a documented limit was reached; the message names it
  kFailedPrecondition,  ///< the system is not in the state that the call needs
  kUnavailable,         ///< temporarily unavailable; retry
  kNotLeader,           ///< send it to the leader, which the message names if it is known
  kUnknownOutcome,      ///< the write may still commit; read before retrying it
  kDataLoss,            ///< stored data is corrupt
  kInternal,            ///< a broken invariant: a bug in this library
};

/// The code's name in lower case with underscores, e.g. "invalid_argument".
DISCOVERY_EXPORT std::string_view to_string(Code code) noexcept;

namespace detail {
struct StatusAccess;
}  // namespace detail

/// The outcome of a call: a code and, for a failure, a readable message. Success needs no allocation.
/// Threads: different objects may be used from different threads.
class [[nodiscard]] Status {
 public:
  /// Success.
  Status() noexcept = default;
  /// A failure with a message; `code` must not be kOk.
  [[gnu::cold]] DISCOVERY_EXPORT Status(Code code, std::string message);
  [[gnu::cold]] DISCOVERY_EXPORT Status(Code code, const char* message);  ///< The same.

  bool ok() const noexcept { return failure_ == nullptr; }
  Code code() const noexcept { return failure_ ? failure_->code : Code::kOk; }
  /// Empty on success. Valid as long as a copy of this status lives.
  DISCOVERY_EXPORT const std::string& message() const noexcept;
  /// "ok", or "code: message", for logs.
  DISCOVERY_EXPORT std::string to_string() const;

  friend bool operator==(const Status& a, const Status& b) noexcept {
    return a.code() == b.code() && a.message() == b.message();
  }

 private:
  friend struct detail::StatusAccess;
  struct Failure {
    Code code;
    std::string message;
    std::uint8_t reason = 0;
  };
  std::shared_ptr<const Failure> failure_;
};

/// Returns a kInvalidArgument status.
[[gnu::cold]] DISCOVERY_EXPORT Status invalid_argument(std::string message);
[[gnu::cold]] DISCOVERY_EXPORT Status invalid_argument(const char* message);  ///< The same.

namespace detail {

/// Prints the failure of a Result whose value was accessed to stderr, and aborts.
[[noreturn]] DISCOVERY_EXPORT void no_value(const Status& failure) noexcept;

}  // namespace detail

/// A value, or the Status that explains its absence. Threads: different objects may be used from different
/// threads.
template <class T>
class [[nodiscard]] Result {
 public:
  /// A success.
  Result(T value) : value_(std::move(value)) {}  // NOLINT: implicit by design
  /// A failure; `status` must not be ok.
  Result(Status status) : failure_(std::move(status)), failed_(true) {  // NOLINT: implicit by design
    assert(!failure_.ok());
  }

  // clang-format off
  Result(const Result& other) requires std::is_copy_constructible_v<T> { construct(other); }
  Result(Result&& other) noexcept(std::is_nothrow_move_constructible_v<T>) { construct(std::move(other)); }
  Result& operator=(const Result& other)
      requires(std::is_copy_constructible_v<T> && std::is_copy_assignable_v<T>) {
    if (this != &other) assign(Result(other));
    return *this;
  }
  Result& operator=(Result&& other)
      noexcept(std::is_nothrow_move_constructible_v<T> && std::is_nothrow_move_assignable_v<T>)
      requires std::is_move_assignable_v<T> {
    assign(std::move(other));
    return *this;
  }
  // clang-format on
  ~Result() {
    if (failed_) {
      failure_.~Status();
    } else {
      value_.~T();
    }
  }

  bool ok() const noexcept { return !failed_; }
  explicit operator bool() const noexcept { return ok(); }
  /// The failure, or an ok status.
  Status status() const { return failed_ ? failure_ : Status(); }

  /// The value. REQUIRES: ok(); otherwise the process aborts and prints the failure.
  const T& operator*() const& { return *value(*this); }
  T& operator*() & { return *value(*this); }
  T&& operator*() && { return std::move(*value(*this)); }
  const T* operator->() const { return value(*this); }
  T* operator->() { return value(*this); }

 private:
  template <class Self>
  static auto value(Self& self) {
    if (self.failed_) [[unlikely]]
      detail::no_value(self.failure_);
    return std::addressof(self.value_);
  }

  /// Starts the lifetime of one member of the union.
  template <class Other>
  void construct(Other&& other) {
    if (other.failed_) {
      ::new (&failure_) Status(std::forward<Other>(other).failure_);
    } else {
      ::new (static_cast<void*>(std::addressof(value_))) T(std::forward<Other>(other).value_);
    }
    failed_ = other.failed_;
  }

  /// Puts the failure back if T's constructor throws while replacing it.
  struct Rollback {
    Result& result;
    Status failure;
    ~Rollback() {
      if (result.failed_) ::new (&result.failure_) Status(std::move(failure));
    }
  };
  void assign(Result&& other) {
    if (failed_ && other.failed_) {
      failure_ = std::move(other.failure_);
    } else if (failed_) {
      const Rollback rollback{*this, std::move(failure_)};
      failure_.~Status();
      construct(std::move(other));
    } else if (other.failed_) {
      value_.~T();
      construct(std::move(other));
    } else {
      value_ = std::move(other.value_);
    }
  }

  // The layout of std::variant<T, Status>, without the dozens of functions that it instantiates for each T.
  // NOLINTBEGIN(readability-identifier-naming): these are private members
  union {
    std::remove_const_t<T> value_;
    Status failure_;
  };
  // NOLINTEND(readability-identifier-naming)
  bool failed_ = false;
};

/// The value of an operation that returns no data.
using Unit = std::monostate;

}  // namespace discovery::inline v0
