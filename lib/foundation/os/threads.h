#pragma once

/// \file
/// Names, priorities and scheduling of threads.

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>

namespace discovery::os {

/// Names the calling thread for debuggers, in at most 15 bytes.
void set_thread_name(const char* name);
/// Whether the caller is the thread that runs main().
bool is_main_thread();
/// A hint that the calling thread matters less than the others of the process.
void lower_thread_priority();
/// Like lower_thread_priority(), and a hint that threads which wake up should preempt this one at once.
void make_background_thread();

/// Calls `hook` if this thread calls exit(), and possibly when the thread ends. Only a thread's first hook
/// counts. It precedes the destructors of all globals; on Windows, of those that existed when it was set.
void set_exit_hook(std::function<void()> hook);
/// Whether the system has killed all other threads, as Windows does before it runs a DLL's exit handlers.
bool other_threads_were_killed() noexcept;

/// How many processors the calling thread may run on; at least 1.
unsigned allowed_processors();
/// The processor time of each thread of this process, by "NAME/ID". Blocks: briefly.
std::map<std::string, std::chrono::nanoseconds> thread_times();

/// A counting semaphore that starts at 0. Unlike libstdc++'s it does not spin. A waiter may destroy it as
/// soon as wait() returns. Threads: any.
class Semaphore {
 public:
  Semaphore();
  ~Semaphore();

  void wait() noexcept;
  void post() noexcept;

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace discovery::os
