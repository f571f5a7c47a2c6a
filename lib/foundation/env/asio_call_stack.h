#pragma once

/// \file
/// Lets the library's private copy of Asio work on a host's io_context. A scheduler finds the state of the
/// thread that runs it through a thread-local stack, and the reactor dereferences the result unchecked. The
/// host's run() fills only the host's stack, so a lookup that fails here continues there.
///
/// The specialisation must precede Asio's other headers; cmake/DiscoveryIsolation.cmake includes it first.

#include <atomic>
#include <exception>  // Asio 1.22 uses it without including it

#include <asio/detail/call_stack.hpp>

#include <discovery/export.h>

namespace discovery::inline v0::detail {

/// Set by run_on(). Process-wide, like the stack that it searches.
/// Exported, so that the shared client and Raft libraries of a process use one copy.
DISCOVERY_EXPORT extern std::atomic<void* (*)(void*)> find_host_scheduler_thread;

}  // namespace discovery::inline v0::detail

namespace asio::detail {

class thread_context;    // NOLINT(readability-identifier-naming)
class thread_info_base;  // NOLINT(readability-identifier-naming)

// Always inlined: where symbols are not renamed, an emitted copy could replace the host's and call itself.
template <>
[[gnu::always_inline]] inline thread_info_base* call_stack<thread_context, thread_info_base>::contains(
    thread_context* k) {
  for (context* frame = top_; frame != nullptr; frame = frame->next_)
    if (frame->key_ == k) return frame->value_;
  const auto find = discovery::v0::detail::find_host_scheduler_thread.load(std::memory_order_relaxed);
  return find != nullptr ? static_cast<thread_info_base*>(find(k)) : nullptr;
}

}  // namespace asio::detail
