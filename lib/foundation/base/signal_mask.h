#pragma once

/// \file
/// Keeps the host program's signals away from the library's threads.

#include <pthread.h>

#include <csignal>
#include <initializer_list>
#include <thread>
#include <utility>

namespace discovery::base {

/// Blocks all asynchronous signals on the calling thread until it is destroyed. Threads that start meanwhile
/// inherit that mask. Fault signals stay deliverable, so that crash handlers and sanitizers work.
class SignalsBlocked {
 public:
  SignalsBlocked() noexcept {
    sigset_t blocked;
    sigfillset(&blocked);
    for (const int fault : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP})
      sigdelset(&blocked, fault);
    pthread_sigmask(SIG_SETMASK, &blocked, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_{};
};

/// Starts a thread with asynchronous signals blocked. Takes and throws what std::thread's constructor does.
template <class... Arguments>
std::thread spawn_thread(Arguments&&... arguments) {
  const SignalsBlocked blocked;
  return std::thread(std::forward<Arguments>(arguments)...);
}

}  // namespace discovery::base
