#pragma once

// Blocking on asynchronous operations, with the timeout and cancellation of a discovery_call.

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include <discovery/async.h>
#include <discovery/c.h>
#include <discovery/types.h>

#include "lib/sdk/c_api/boundary.h"

struct discovery_call {  // NOLINT(readability-identifier-naming): a C type
  discovery::Duration timeout;
  std::stop_source stop{};
};

namespace discovery::c_api {

inline constexpr Duration kDefaultCallTimeout = std::chrono::seconds(10);

/// The limits of `call`, which may be null. Throws if it is cancelled or this thread must not block, so call
/// it before creating an operation.
Call begin_call(const discovery_call* call);

/// A flag that one thread sets and another waits for. Threads: safe.
class Signal {
 public:
  void set();
  /// Waits until the flag is set, or returns kCancelled or kDeadlineExceeded by the limits of `call`.
  Status wait(const Call& call);

 private:
  std::mutex mutex_;  ///< guards set_
  std::condition_variable_any changed_;
  bool set_ = false;
};

/// The result of a started operation, which may be read once `done` is set.
template <class T>
struct Pending {
  Signal done;
  std::optional<Result<T>> result;

  static std::shared_ptr<Pending> start(Async<T> operation) {
    auto pending = std::make_shared<Pending>();
    operation.then([pending](Result<T> outcome) {
      pending->result.emplace(std::move(outcome));
      pending->done.set();
    });
    return pending;
  }
};

/// Waits for an operation that was given a Call and enforces its limits itself. Throws its failure.
template <class T>
T await(Async<T> operation) {
  const auto pending = Pending<T>::start(std::move(operation));
  check(pending->done.wait({}));
  return value_of(std::move(*pending->result));
}

/// Waits for a read that takes no Call, and stops it at the limits of `call`. A result that arrives in the
/// meantime is returned, so that a watch loses no view.
template <class T>
T await_read(Async<T> operation, const Call& call) {
  std::stop_source stop = operation.stop_source();
  const auto pending = Pending<T>::start(std::move(operation));
  if (const Status waited = pending->done.wait(call); !waited.ok()) {
    stop.request_stop();
    check(pending->done.wait({}));
    if (pending->result->status().code() == Code::kCancelled) check(waited);
  }
  return value_of(std::move(*pending->result));
}

/// Waits for a write that takes no Call. At the limits of `call` it throws kUnknownOutcome, and the write
/// continues.
void await_write(Async<Unit> operation, const Call& call);

}  // namespace discovery::c_api
