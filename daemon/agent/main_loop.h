#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/os/events.h"

namespace discovery {

/// What the main thread of the agent's process does: it waits for signals and for tasks of other threads.
/// Threads: post() and stop() from any; everything else on one.
class MainLoop {
 public:
  /// Blocks SIGINT, SIGTERM, SIGHUP and SIGUSR1 in this thread, and so in all that it makes afterwards, to
  /// take them here. kUnavailable, kResourceExhausted.
  static Result<std::unique_ptr<MainLoop>> create();
  MainLoop(const MainLoop&) = delete;
  MainLoop& operator=(const MainLoop&) = delete;

  /// Runs `task` on the loop, soon.
  void post(std::function<void()> task);
  /// Makes run() return `code`; the first call counts.
  void stop(int code);
  /// Runs `task` on the loop again and again, about so long after its last run. Before run().
  void every(Duration interval, std::function<void()> task);
  /// Runs tasks, and `on_signal` with each signal, until stop(). Blocks: yes.
  int run(const std::function<void(int signal)>& on_signal);
  /// Ignores the signals that end a process by default but that Consul survives. Before create().
  static void ignore_stray_signals();
  /// From now on SIGINT and SIGTERM end the process at once, with exit code 1. After run(); in the thread
  /// that made this.
  void end_at_next_signal();

 private:
  struct Repeated {
    Duration interval;
    std::function<void()> task;
    std::chrono::steady_clock::time_point due;
  };

  MainLoop() = default;
  void run_tasks();
  /// Milliseconds until a task of every() is due, as poll() takes them.
  int until_due() const;
  void run_if_due();

  std::unique_ptr<os::SignalReceiver> signals_;
  std::unique_ptr<os::Event> wakeups_;
  std::vector<Repeated> repeated_;
  std::mutex mutex_;  // guards what follows
  std::vector<std::function<void()>> tasks_;
  std::optional<int> code_;
};

}  // namespace discovery
