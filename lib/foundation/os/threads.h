#pragma once

/// \file
/// Names, priorities and scheduling of threads.

#include <chrono>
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
