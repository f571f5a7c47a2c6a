#pragma once

/// \file
/// The attempts of a balanced call, and the policy that limits and repeats them.

#include <any>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include <discovery/instance.h>
#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::inline v0 {

/// What the end of an attempt means. The last three count against the instance.
enum class AttemptOutcome : std::uint8_t {
  kUnset,        ///< the resolver derives it from the status
  kSuccess,      ///< the only outcome that can lower the instance's latency estimate
  kNeutral,      ///< not the instance's fault, such as status 404 or a cancellation
  kFailure,      ///< not retried
  kTransient,    ///< retried, unless `idempotent` is false
  kNotExecuted,  ///< retried in any case, because the request had no effect
};

/// One attempt of a call. It passes from Observer::attempt_started() to the call's function or adapter, to
/// RetryPolicy::classify and to Observer::attempt_ended(). Threads: a value.
struct CallAttempt {
  /// \name Set before the attempt
  /// @{
  std::shared_ptr<const Instance> instance{};
  unsigned number = 0;               ///< from 1
  bool hedge = false;                ///< whether the delay of call_hedged() started it
  Duration timeout{};                ///< for the function to enforce; 0: none
  Duration connect_timeout{};        ///< the same for connecting, within `timeout`; 0: no separate limit
  std::optional<bool> idempotent{};  ///< the policy's; the function may set it
  std::any context{};                ///< a copy of Routing::context; an observer may replace it with its span
  Labels headers{};                  ///< from the observer; the adapters send them as headers or metadata
  /// @}

  /// \name Set by the function, if it knows more than its status tells
  /// @{
  AttemptOutcome outcome = AttemptOutcome::kUnset;
  /// The call does not return to this instance any sooner. Negative: the call makes no further attempt.
  Duration retry_after{};
  int response_code = 0;  ///< the HTTP status or gRPC code
  /// A `grpc::Status`, or a `const httplib::Response*` that is valid until attempt_ended() returns.
  std::any response{};
  /// @}

  /// \name Set after the attempt
  /// @{
  Status status{};
  Duration latency{};
  /// @}
};

/// How a call is retried. A member that Routing::retry leaves unset comes from ResolverOptions::retry, or
/// else has the default given here. An invalid member fails the call with kInvalidArgument and its name.
struct RetryPolicy {
  std::optional<unsigned> attempts{};  ///< 1 to 16; default: ResolverOptions::attempts
  /// 0: no separate limit. Default: half of the attempt's time, but at most 1 s, as long as the call has
  /// another attempt and another instance. A call that it fails suspends this default for a minute.
  std::optional<Duration> connect_timeout{};
  /// Limits each attempt, within the call's time. An idempotent call then retries timeouts. Default: 0, none.
  std::optional<Duration> attempt_timeout{};
  /// The pause before the first retry. It doubles with each, and jitter takes off up to half. Default: 0.
  std::optional<Duration> backoff{};
  /// The longest pause. A call ends if it would have to wait longer for CallAttempt::retry_after. Default:
  /// 1 s or `backoff`, whichever is longer.
  std::optional<Duration> max_backoff{};
  /// False: only AttemptOutcome::kNotExecuted is retried. True: kUnknownOutcome and kResourceExhausted are
  /// retried as well as kUnavailable. Default: HttpClient decides by the method; others retry kUnavailable.
  std::optional<bool> idempotent{};
  /// Returns an attempt's outcome, given the default in CallAttempt::outcome. kUnset or an exception keeps
  /// the default. It runs on the attempt's thread without a lock, and not after the call has completed.
  std::function<AttemptOutcome(const CallAttempt&)> classify{};
};

}  // namespace discovery::inline v0
