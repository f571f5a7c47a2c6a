#pragma once

#include <functional>
#include <memory>
#include <thread>

#include <discovery/async.h>
#include <discovery/env.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/stack/stack.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/foundation/env/env.h"

namespace discovery::node {

/// A thread with the loop of one agent: it makes the stack, runs it and takes it down.
/// Threads: any; start and destruction one after the other. Owns: the thread, the env and the stack.
class StackThread {
 public:
  /// What else is done on the loop.
  struct Hooks {
    UniqueFunction<void(env::Env& env, Stack& stack)> begin{};  ///< it serves; before start() returns
    UniqueFunction<void()> end{};                               ///< it goes: let go of everything
    std::function<bool()> is_busy{};  ///< after `end`: delays the shutdown, by kBusyGrace at most
  };

  /// Returns when the stack serves. Blocks: until then. After a failure nothing is left behind.
  static Result<std::unique_ptr<StackThread>> start(const Environment& environment, MakeStack make,
                                                    Hooks hooks);
  /// Stops in order. Blocks: at most kBusyGrace, kStopGrace and some milliseconds.
  ~StackThread();
  /// Stops as the destructor does.
  void join();
  /// Stops likewise, from a callback on its own thread that will never return.
  void stop_nested();
  StackThread(const StackThread&) = delete;
  StackThread& operator=(const StackThread&) = delete;

  /// Runs `task` with the stack, if it is still there. Threads: any.
  void post(UniqueFunction<void(Stack&)> task);

  /// How long requests that are being answered may take when it stops.
  static constexpr Duration kStopGrace = std::chrono::seconds(1);
  static constexpr Duration kBusyGrace = std::chrono::milliseconds(750);

 private:
  StackThread(std::unique_ptr<env::AsioEnv> env, Hooks hooks)
      : env_(std::move(env)), hooks_(std::move(hooks)) {}
  /// The thread's: runs the loop, and takes down what is on it. An exception that comes out of it is a bug:
  /// then this instance is over, and not the process.
  void run(const std::function<void(Status)>& on_fatal);
  Status build(MakeStack& make);
  void stop();
  void shut_down_by(std::chrono::steady_clock::time_point deadline);

  const std::unique_ptr<env::AsioEnv> env_;
  Hooks hooks_;
  std::unique_ptr<Stack> stack_;  // the loop's
  std::unique_ptr<env::Timer> busy_timer_;
  bool stopping_ = false, has_shut_down_ = false;  // the loop's
  std::thread thread_;
};

}  // namespace discovery::node
