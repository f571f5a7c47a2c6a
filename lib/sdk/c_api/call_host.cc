#include <csetjmp>
#include <exception>

#include "lib/sdk/c_api/boundary.h"

namespace discovery::c_api {
namespace {

/// pthread_exit() unwinds the stack without a C++ exception, and a handler that catches it aborts the
/// process. glibc's own cleanup handlers for C leave that unwinding by a long jump too.
struct ThreadExitGuard {
  std::jmp_buf* target;
  const int exceptions = std::uncaught_exceptions();

  ~ThreadExitGuard() {
    if (target != nullptr && std::uncaught_exceptions() == exceptions) std::longjmp(*target, 1);
  }
};

[[gnu::noinline]] void call_guarded(const std::function<void()>& callback, std::jmp_buf& target) {
  ThreadExitGuard guard{&target};
  callback();
  guard.target = nullptr;
}

}  // namespace

void call_host(const std::function<void()>& callback) {
  const CallbackScope scope;
  call_host_blocking(callback);
}

void call_host_blocking(const std::function<void()>& callback) {
  std::jmp_buf target;
  if (setjmp(target) == 0) call_guarded(callback, target);
}

}  // namespace discovery::c_api
