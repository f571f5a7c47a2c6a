#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include <discovery/async.h>
#include <discovery/env.h>
#include <discovery/status.h>

#include "lib/foundation/env/asio_env.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/agent/event.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/backend.h"

namespace discovery::node {

/// What can be asked of an agent, whatever its kind. Used on its loop only.
struct Parts {
  env::Env* env = nullptr;
  model::Backend* backend = nullptr;
  model::LocalAgent* local = nullptr;
  model::EventBus* events = nullptr;
  metrics::Registry* metrics = nullptr;
  bool in_process = true;         ///< whether the state is in this process
  bool ends_with_process = true;  ///< whether the state does, and all that somebody here holds in it
  /// What the state takes in one go; a remote agent says it itself.
  std::size_t max_value_size = SIZE_MAX;
  std::size_t max_operations = SIZE_MAX;
};

/// One agent's objects on one env, whatever its kind. Threads: the loop's.
class Stack {
 public:
  virtual ~Stack() = default;
  /// Takes up its duties. The message of a failure says what to do.
  virtual Status start() = 0;
  /// Lets what is being answered be answered for at most `grace`, then calls `done`.
  virtual void shutdown(Duration grace, UniqueFunction<void()> done) = 0;
  virtual Parts parts() = 0;
  /// Where HTTP and DNS are served, after start(); empty: they are not.
  virtual std::string http_address() const = 0;
  virtual std::string dns_address() const = 0;
};

/// Makes a stack on an env. Threads: the loop's.
using MakeStack = UniqueFunction<Result<std::unique_ptr<Stack>>(env::Env& env)>;

// --- stack thread ------------------------------------------------------------------------------------------

/// A thread with the loop of one agent: it makes the stack, runs it and takes it down.
/// Threads: any; start and destruction one after the other. Owns: the thread, the env and the stack.
class StackThread {
 public:
  /// What else is done on the loop.
  struct Hooks {
    UniqueFunction<void(env::Env& env, Stack& stack)> begin{};  ///< it serves; before start() returns
    UniqueFunction<void()> end{};                               ///< it goes: let go of everything
  };

  /// Returns when the stack serves. Blocks: until then. After a failure nothing is left behind.
  static Result<std::unique_ptr<StackThread>> start(const Environment& environment, MakeStack make,
                                                    Hooks hooks);
  /// Stops in order. Blocks: at most kStopGrace and some milliseconds.
  ~StackThread();
  StackThread(const StackThread&) = delete;
  StackThread& operator=(const StackThread&) = delete;

  /// Runs `task` with the stack, if it is still there. Threads: any.
  void post(UniqueFunction<void(Stack&)> task);

  /// How long requests that are being answered may take when it stops.
  static constexpr Duration kStopGrace = std::chrono::seconds(1);

 private:
  StackThread(std::unique_ptr<env::AsioEnv> env, Hooks hooks)
      : env_(std::move(env)), hooks_(std::move(hooks)) {}
  /// The thread's: runs the loop, and takes down what is on it. An exception that comes out of it is a bug:
  /// then this instance is over, and not the process.
  void run(const std::function<void(Status)>& on_fatal);
  Status build(MakeStack& make);
  void stop();

  const std::unique_ptr<env::AsioEnv> env_;
  Hooks hooks_;
  std::unique_ptr<Stack> stack_;  // the loop's
  std::thread thread_;
};

}  // namespace discovery::node
