#pragma once

/// \file
/// The parts of GrpcClient that do not depend on the stub. Include grpc.h instead.

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <functional>
#include <future>
#include <list>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <grpcpp/grpcpp.h>

#include <discovery/retry.h>
#include <discovery/status.h>

namespace discovery::inline v0::detail {

inline constexpr std::pair<::grpc::StatusCode, Code> kGrpcCodes[] = {
    {::grpc::CANCELLED, Code::kCancelled},
    {::grpc::INVALID_ARGUMENT, Code::kInvalidArgument},
    {::grpc::OUT_OF_RANGE, Code::kInvalidArgument},
    {::grpc::DEADLINE_EXCEEDED, Code::kDeadlineExceeded},
    {::grpc::NOT_FOUND, Code::kNotFound},
    {::grpc::ABORTED, Code::kConflict},
    {::grpc::ALREADY_EXISTS, Code::kConflict},
    {::grpc::PERMISSION_DENIED, Code::kPermissionDenied},
    {::grpc::UNAUTHENTICATED, Code::kUnauthenticated},
    {::grpc::RESOURCE_EXHAUSTED, Code::kResourceExhausted},
    {::grpc::FAILED_PRECONDITION, Code::kFailedPrecondition},
    {::grpc::UNIMPLEMENTED, Code::kFailedPrecondition},
    {::grpc::UNAVAILABLE, Code::kUnavailable},
    {::grpc::DATA_LOSS, Code::kDataLoss},
};

inline Status from_grpc(const ::grpc::Status& status) {
  if (status.ok()) return {};
  Code code = Code::kInternal;
  for (const auto& [theirs, ours] : kGrpcCodes)
    if (theirs == status.error_code()) code = ours;
  return {code, "gRPC status " + std::to_string(status.error_code()) + ": " + status.error_message()};
}

inline ::grpc::StatusCode to_grpc(Code code) {
  for (const auto& [theirs, ours] : kGrpcCodes)
    if (ours == code) return theirs;
  return ::grpc::INTERNAL;
}

/// Copies the status into the attempt, and translates it.
inline Status record_grpc(CallAttempt& attempt, const ::grpc::Status& status) {
  attempt.response_code = status.error_code();
  attempt.response = status;
  return from_grpc(status);
}

/// Leaves out invalid metadata, for which gRPC would abort the process.
inline void add_metadata(::grpc::ClientContext& context, const Labels& headers) {
  for (const auto& [name, value] : headers) {
    std::string key = name;
    for (char& c : key)
      if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    if (key.empty() || key.find_first_not_of("0123456789abcdefghijklmnopqrstuvwxyz_-.") != std::string::npos)
      continue;
    const bool binary = key.ends_with("-bin") && key != "-bin";
    if (binary || std::all_of(value.begin(), value.end(), [](char c) { return c >= ' ' && c <= '~'; }))
      context.AddMetadata(key, value);
  }
}

/// Waits for a channel to connect. gRPC has no callback for that, so a thread runs while anything waits.
/// Threads: safe.
class GrpcConnector {
 public:
  using Stops = std::array<std::stop_token, 2>;
  using Callback = std::function<void(grpc_connectivity_state)>;

  explicit GrpcConnector(std::shared_ptr<::grpc::Channel> channel) : channel_(std::move(channel)) {}

  /// Also starts connecting.
  grpc_connectivity_state state() const { return channel_->GetState(true); }
  static bool is_connecting(grpc_connectivity_state state) {
    return state == GRPC_CHANNEL_IDLE || state == GRPC_CHANNEL_CONNECTING;
  }

  /// Calls `then` once the channel has connected or failed, after `timeout` unless that is 0, or after a stop
  /// request. It may run inside this call, and must not throw or block.
  void await(Duration timeout, const Stops& stops, Callback then) {
    if (const auto now = state(); !is_connecting(now)) return then(now);
    const auto until = timeout > Duration::zero() ? Steady::now() + timeout : Steady::time_point::max();
    const std::lock_guard lock(mutex_);
    if (!running_) thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
    running_ = true;
    added_.push_back({until, stops, std::move(then)});
  }

 private:
  using Steady = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds kTick{10};  ///< the precision of timeouts and stop requests

  struct Waiter {
    Steady::time_point until;
    Stops stops;
    Callback then;
  };

  void run(const std::stop_token& stop) {
    std::list<Waiter> waiters;
    while (!stop.stop_requested()) {
      {
        const std::lock_guard lock(mutex_);
        waiters.splice(waiters.end(), added_);
        running_ = !waiters.empty();
        if (!running_) return;
      }
      const auto seen = state();
      waiters.remove_if([seen, now = Steady::now()](const Waiter& waiter) {
        if (is_connecting(seen) && now < waiter.until && !waiter.stops[0].stop_requested() &&
            !waiter.stops[1].stop_requested())
          return false;
        waiter.then(seen);
        return true;
      });
      if (!waiters.empty()) channel_->WaitForStateChange(seen, std::chrono::system_clock::now() + kTick);
    }
  }

  const std::shared_ptr<::grpc::Channel> channel_;
  std::mutex mutex_;  ///< guards all below
  std::list<Waiter> added_;
  bool running_ = false;
  std::jthread thread_;
};

/// Applies a CallAttempt to a context, and records the result in it. Threads: one at a time.
class GrpcAttempt {
 public:
  GrpcAttempt(GrpcConnector& connector, CallAttempt& attempt, std::unique_ptr<::grpc::ClientContext> context,
              GrpcConnector::Stops stops)
      : connector_(connector),
        attempt_(attempt),
        context_(context ? std::move(context) : std::make_unique<::grpc::ClientContext>()),
        stops_(std::move(stops)) {
    add_metadata(*context_, attempt.headers);
    if (attempt.timeout <= Duration::zero()) return;
    const auto timeout = std::chrono::ceil<std::chrono::system_clock::duration>(attempt.timeout);
    context_->set_deadline(std::min(context_->deadline(), std::chrono::system_clock::now() + timeout));
  }

  ::grpc::ClientContext& context() const { return *context_; }

  /// Calls `send` when the RPC should start, and cancels the context if the channel does not connect in time.
  /// gRPC does not tell whether a failed RPC was sent, so one that must not run twice waits for the
  /// connection.
  void start(std::function<void()> send) {
    if (attempt_.idempotent == false) {
      return connector_.await(connect_limit(), stops_, [this, send = std::move(send)](auto state) {
        unsent_ = state != GRPC_CHANNEL_READY;
        if (unsent_) unreachable_.request_stop();
        send();
      });
    }
    watched_ =
        attempt_.connect_timeout > Duration::zero() && GrpcConnector::is_connecting(connector_.state());
    if (watched_) {
      connector_.await(attempt_.connect_timeout, {}, [unreachable = unreachable_](auto state) mutable {
        if (GrpcConnector::is_connecting(state)) unreachable.request_stop();
      });
    }
    send();
  }

  /// The same, but blocks until the RPC should start. False if it is known to fail.
  bool start() {
    const auto may_send = std::make_shared<std::promise<void>>();
    const auto ready = may_send->get_future();
    start([may_send] { may_send->set_value(); });
    ready.wait();
    return !unsent_;
  }

  /// Records the RPC's status, which it replaces if start() cancelled the RPC.
  Status finish(::grpc::Status& status) {
    const bool stopped = stops_[0].stop_requested() || stops_[1].stop_requested();
    const bool cut_short =
        !stopped && status.error_code() == ::grpc::CANCELLED && unreachable_.stop_requested();
    if (began_late_ && (cut_short || status.error_code() == ::grpc::DEADLINE_EXCEEDED)) {
      status = {::grpc::DEADLINE_EXCEEDED, "the context's deadline passed before the attempt"};
      attempt_.outcome = AttemptOutcome::kNeutral;
    } else if (cut_short) {
      status = {::grpc::UNAVAILABLE, "cannot connect to " + attempt_.instance->address + ":" +
                                         std::to_string(attempt_.instance->port)};
      const bool unsent = unsent_ || connector_.state() == GRPC_CHANNEL_CONNECTING;
      attempt_.outcome = unsent ? AttemptOutcome::kNotExecuted : AttemptOutcome::kTransient;
    } else if (status.error_code() == ::grpc::DEADLINE_EXCEEDED) {
      if (unsent_) attempt_.outcome = AttemptOutcome::kNotExecuted;
      if (watched_ && attempt_.connect_timeout == attempt_.timeout &&
          GrpcConnector::is_connecting(connector_.state()))
        attempt_.outcome = AttemptOutcome::kTransient;
    }
    if (!status.ok()) read_pushback(status);
    if (!status.ok() && own_deadline_ <= std::chrono::system_clock::now())
      attempt_.retry_after = Duration(-1);
    return record_grpc(attempt_, status);
  }

 private:
  struct Cancel {
    ::grpc::ClientContext* context;
    void operator()() const { context->TryCancel(); }
  };

  Duration connect_limit() const {
    const Duration left = std::clamp<std::chrono::system_clock::duration>(
        context_->deadline() - std::chrono::system_clock::now(), std::chrono::microseconds(1),
        std::chrono::hours(24));
    return attempt_.connect_timeout > Duration::zero() ? std::min(attempt_.connect_timeout, left) : left;
  }

  /// gRPC's counterpart of Retry-After. A negative or malformed value forbids a retry.
  void read_pushback(const ::grpc::Status& status) {
    const auto& trailers = context_->GetServerTrailingMetadata();
    const auto found = trailers.find("grpc-retry-pushback-ms");
    if (found == trailers.end()) return;
    int ms = -1;
    if (std::from_chars(found->second.begin(), found->second.end(), ms).ptr != found->second.end()) ms = -1;
    attempt_.retry_after = std::chrono::milliseconds(ms);
    if (status.error_code() == ::grpc::RESOURCE_EXHAUSTED) attempt_.outcome = AttemptOutcome::kTransient;
  }

  GrpcConnector& connector_;
  CallAttempt& attempt_;
  const std::unique_ptr<::grpc::ClientContext> context_;
  const std::chrono::system_clock::time_point own_deadline_ = context_->deadline();
  const bool began_late_ = own_deadline_ <= std::chrono::system_clock::now();
  const GrpcConnector::Stops stops_;
  std::stop_source unreachable_;
  const std::stop_callback<Cancel> by_caller_{stops_[0], Cancel{context_.get()}};
  const std::stop_callback<Cancel> by_operation_{stops_[1], Cancel{context_.get()}};
  const std::stop_callback<Cancel> by_connector_{unreachable_.get_token(), Cancel{context_.get()}};
  bool watched_ = false;  ///< the RPC started while the channel was connecting
  bool unsent_ = false;   ///< the context was cancelled before the RPC started
};

}  // namespace discovery::inline v0::detail
