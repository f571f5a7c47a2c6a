#pragma once

/// \file
/// The error policy of long-lived objects: registrations, sessions, locks, candidates and watches.
///
/// A refusal before the first success is a mistake, and ends the operation. Every other failure is retried
/// with backoff, and each cause is reported once until the next success.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/base/backoff.h"

namespace discovery::base {

inline constexpr Backoff kRetryBackoff{std::chrono::milliseconds(100), std::chrono::seconds(5), 0.5};

/// Whether the servers gave no verdict on the request.
bool is_outage(const Status& failure) noexcept;
/// Whether they judged the request or its caller to be wrong. Overload and internal errors are neither.
bool is_rejection(const Status& failure) noexcept;

/// The retry state of one object. Pure.
class RetryState {
 public:
  explicit RetryState(Backoff backoff = kRetryBackoff) : backoff_(backoff) {}

  /// Returns whether the cause is new, and so must be reported.
  bool note_failure(const Status& failure);
  /// Returns whether this ends a series of failures.
  bool note_success();
  /// Whether `failure` should end the operation.
  bool is_mistake(const Status& failure) const noexcept { return !has_succeeded_ && is_rejection(failure); }
  bool is_failing() const noexcept { return !causes_.empty(); }

  /// The pause before the next attempt. It grows with each call until note_success().
  template <class Random>
  Duration next_delay(Random& random) {
    return backoff_.jittered(retries_++, random);
  }

 private:
  Backoff backoff_;
  std::uint64_t retries_ = 0;
  bool has_succeeded_ = false;
  std::vector<std::size_t> causes_;  ///< hashes, the oldest first
};

}  // namespace discovery::base
