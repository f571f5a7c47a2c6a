#pragma once

// The boundary between C and C++: argument checks, and the translation of failures into codes. Within this
// module a failure is thrown, and guarded() catches it before it reaches the caller.

#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include <discovery/c.h>
#include <discovery/status.h>

namespace discovery::c_api {

/// Throws `status` unless it is ok.
void check(const Status& status);
/// Throws a failure.
[[noreturn]] void fail(Code code, std::string message);

/// Stores the message for discovery_last_error(), and returns the code.
discovery_code report(const Status& failure) noexcept;
/// The same for the exception that is being handled.
discovery_code report_exception() noexcept;

/// Runs the body of a C function.
template <class Body>
discovery_code guarded(Body body) noexcept {
  try {
    body();
    return DISCOVERY_OK;
  } catch (...) {
    return report_exception();
  }
}

/// The value of `result`; throws its failure.
template <class T>
T value_of(Result<T> result) {
  check(result.status());
  return *std::move(result);
}

/// Returns `pointer`; throws kInvalidArgument with the parameter's `name` if it is null.
template <class T>
T* required(T* pointer, const char* name) {
  if (pointer == nullptr) fail(Code::kInvalidArgument, std::string(name) + " must not be null");
  return pointer;
}

/// Runs the body of a C function that returns a new handle in `*out`.
template <class Handle, class Make>
discovery_code create(Handle** out, Make make) noexcept {
  return guarded([&] {
    *required(out, "out") = nullptr;
    *out = make();
  });
}

/// Copies a binary argument, which may be null only if it is empty.
std::string bytes(const void* data, std::size_t size, const char* name);
/// Copies an optional string argument.
inline std::string optional_text(const char* text) { return text == nullptr ? "" : text; }

/// Marks the current thread as running a callback of the host, which must not wait for the library.
class CallbackScope {
 public:
  CallbackScope() noexcept;
  ~CallbackScope();
  CallbackScope(const CallbackScope&) = delete;
  CallbackScope& operator=(const CallbackScope&) = delete;

  static bool active() noexcept;
};

/// Runs a callback of the host in a CallbackScope. It also returns if the callback calls pthread_exit(), as
/// Python does while it shuts down: the agent needs its thread to deregister services and to stop.
void call_host(const std::function<void()>& callback);
/// The same without a CallbackScope, on a thread that may block.
void call_host_blocking(const std::function<void()>& callback);

}  // namespace discovery::c_api
