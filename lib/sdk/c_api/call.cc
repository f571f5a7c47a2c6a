#include "lib/sdk/c_api/call.h"

#include <chrono>

#include "lib/foundation/base/stopped.h"

namespace discovery::c_api {

Call begin_call(const discovery_call* call) {
  if (CallbackScope::active())
    fail(Code::kFailedPrecondition, "a blocking function cannot be called from a callback of the library");
  if (call == nullptr) return {.timeout = kDefaultCallTimeout};
  if (call->stop.stop_requested()) fail(Code::kCancelled, "the call was cancelled");
  return {.timeout = call->timeout, .stop = call->stop.get_token()};
}

void Signal::set() {
  const std::lock_guard lock(mutex_);
  set_ = true;
  changed_.notify_all();
}

Status Signal::wait(const Call& call) {
  std::unique_lock lock(mutex_);
  const auto is_set = [this] { return set_; };
  if (call.timeout == Duration::zero() ? changed_.wait(lock, call.stop, is_set)
                                       : changed_.wait_for(lock, call.stop, call.timeout, is_set))
    return {};
  if (call.stop.stop_requested()) return base::call_cancelled();
  return {Code::kDeadlineExceeded, "deadline exceeded"};
}

void await_write(Async<Unit> operation, const Call& call) {
  const auto pending = Pending<Unit>::start(std::move(operation));
  if (const Status waited = pending->done.wait(call); !waited.ok())
    fail(Code::kUnknownOutcome, waited.message() + "; the operation continues in the background");
  check(pending->result->status());
}

}  // namespace discovery::c_api

// Inside a namespace, the C functions would lose the visibility that c.h gives them.
// NOLINTNEXTLINE(google-build-using-namespace,google-global-names-in-headers)
using namespace discovery::c_api;

discovery_code discovery_call_new(uint32_t timeout_ms, discovery_call** out) {
  return create(out, [&] { return new discovery_call{std::chrono::milliseconds(timeout_ms)}; });
}

void discovery_call_cancel(discovery_call* call) {
  // A copy, because the thread that this wakes may free the call.
  if (call != nullptr) std::stop_source(call->stop).request_stop();
}

void discovery_call_free(discovery_call* call) { delete call; }
