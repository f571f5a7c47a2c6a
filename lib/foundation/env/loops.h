#pragma once

/// \file
/// Event loops that serve connections beside a main loop. In a simulation they share the main loop's Env.

#include <cstddef>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "lib/foundation/env/channel.h"

namespace discovery::env {

class AsioEnv;

/// The most serving loops that can be configured.
inline constexpr int kMaxLoops = 256;
/// One loop per usable processor, up to 32.
std::size_t default_loop_count();

/// One event loop, and the channels between it and the main loop. The main loop runs its own tasks at once.
class Loop {
 public:
  using Task = Channel::Task;

  ~Loop();
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  Env& env() const { return *env_; }
  Env& main_env() const { return main_; }
  /// 0 for the main loop.
  std::size_t number() const { return number_; }
  bool is_main() const { return number_ == 0; }

  /// Runs `task` on this loop. Threads: the main loop's.
  void send(Task task) { is_main() ? task() : inbound_->send(std::move(task)); }
  /// Runs `task` on the main loop. Threads: this loop's.
  void send_to_main(Task task) { is_main() ? task() : outbound_->send(std::move(task)); }
  /// Runs `task` on this loop while the main loop waits, so it may read the main loop's data. Only for setup
  /// and reloads. Threads: the main loop's.
  void run_and_wait(Task task);
  /// Moves a stream here from the main loop, and calls `take` unless that fails. REQUIRES: the stream comes
  /// straight from Env::listen().
  void adopt(std::unique_ptr<Stream> stream, UniqueFunction<void(std::unique_ptr<Stream>)> take);

 private:
  friend class Loops;
  /// Throws std::system_error if there is no thread or file descriptor.
  Loop(Env& main, std::size_t number);
  void run();

  Env& main_;
  const std::size_t number_;
  Env* env_ = &main_;
  std::unique_ptr<AsioEnv> own_env_;
  std::shared_ptr<Channel> inbound_, outbound_;
  std::thread thread_;
};

/// A main loop and its serving loops, which start on demand. Call stop() before destroying what lives on
/// them, and destroy this last. Threads: the main loop's.
class Loops {
 public:
  /// With a `count` of 1, the main loop serves alone.
  Loops(Env& main, std::size_t count);
  ~Loops() { stop(); }
  Loops(const Loops&) = delete;
  Loops& operator=(const Loops&) = delete;

  std::size_t count() const { return count_; }
  /// Calls `setup` for the main loop now, and by Loop::run_and_wait() for each loop that starts later.
  void set_up_each(std::function<void(Loop&)> setup);
  /// Joins the threads and drops the tasks between loops. From then on everything belongs to the caller.
  void stop();

 private:
  friend class Dealer;
  /// Null if no further loop can start.
  Loop* start_another();

  const std::size_t count_;
  std::function<void(Loop&)> setup_;
  std::vector<std::unique_ptr<Loop>> started_;  // by number
  Duration retry_at_{};
};

/// Gives each connection of one kind to the loop that has the fewest. Threads: the main loop's.
class Dealer {
 public:
  /// Counts as one connection until it is destroyed, which may happen on any thread.
  using Seat = std::shared_ptr<Loop>;

  explicit Dealer(Loops& loops) : loops_(loops) {}

  Seat assign();
  /// How many seats are taken.
  std::size_t seated() const;
  /// As Loop::adopt(), with a seat for the life of the stream.
  void deal(std::unique_ptr<Stream> stream, UniqueFunction<void(Loop&, std::unique_ptr<Stream>)> take);

 private:
  const Seat& seat_at(std::size_t number);

  Loops& loops_;
  std::vector<Seat> seats_;  // by loop number; the use count is the load
};

}  // namespace discovery::env
