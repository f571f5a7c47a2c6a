#include "lib/sdk/api/process_exit.h"

#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <functional>
#include <future>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include <discovery/agent.h>

#include "lib/foundation/base/exiting.h"
#include "lib/foundation/base/fork_mark.h"
#include "lib/foundation/os/threads.h"
#include "lib/net/tls/cleanup.h"
#include "lib/sdk/api/mode_stack.h"

namespace discovery::api {
namespace {

struct LiveAgents {
  struct Entry {
    std::shared_ptr<AgentCore> core;
    std::shared_ptr<ObserverQueue> changes;  ///< null without an observer
    std::mutex mutex;                        ///< held while `stop` runs
    std::function<void()> stop;              ///< null once the agent is being destroyed
  };
  const base::ForkMark process{};
  std::mutex mutex{};  ///< guards `entries`
  std::vector<std::shared_ptr<Entry>> entries{};

  /// A copy, because the callbacks of one agent may start or destroy another.
  std::vector<std::shared_ptr<Entry>> list() {
    if (os::other_threads_were_killed()) return {};
    const std::lock_guard lock(mutex);
    return entries;
  }
};

/// Never destroyed, because global agents outlive other statics. A forked child gets its own.
LiveAgents& live_agents() {
  static constinit std::atomic<LiveAgents*> current = nullptr;
  LiveAgents* found = current.load();
  if (found != nullptr && !found->process.inherited()) return *found;
  auto fresh = std::make_unique<LiveAgents>();
  return current.compare_exchange_strong(found, fresh.get()) ? *fresh.release() : *found;
}

/// Whether `task` has called or dropped its argument by the deadline. A callback may be blocking the loop.
bool run_on_loop(AgentCore& core, std::chrono::steady_clock::time_point deadline,
                 void (*task)(AgentCore&, UniqueFunction<void()>)) {
  if (core.on_loop()) return false;
  std::promise<void> done;
  const std::future<void> result = done.get_future();
  (void)core.post([&core, task, done = std::move(done)]() mutable {
    task(core, [done = std::move(done)]() mutable { done.set_value(); });
  });
  return result.wait_until(deadline) == std::future_status::ready;
}

/// An observer may use globals that are destroyed before its agent.
void close_observers() {
  for (const auto& entry : live_agents().list())
    if (entry->changes) entry->changes->close(Agent::kStopGrace);
}

void flush_live_agents() {
  close_observers();
  const auto deadline = std::chrono::steady_clock::now() + Agent::kStopGrace;
  for (const auto& entry : live_agents().list()) {
    const auto flush = [](AgentCore& core, UniqueFunction<void()> done) {
      ModeStack::of(core.parts()).flush(std::move(done));
    };
    if (!run_on_loop(*entry->core, deadline, flush)) continue;
    while (entry->core->is_writing() && std::chrono::steady_clock::now() < deadline)
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

void stop_live_agents() {
  const auto deregister = [](AgentCore& core, UniqueFunction<void()> done) {
    core.owners().deregister_all();
    done();
  };
  for (const auto& entry : live_agents().list()) {
    if (!run_on_loop(*entry->core, std::chrono::steady_clock::now() + Agent::kStopGrace, deregister))
      continue;
    const std::lock_guard lock(entry->mutex);
    if (entry->stop) entry->stop();
  }
}

/// The exit hook of the agent's thread.
void exit_on_loop(const std::weak_ptr<AgentCore>& agent, node::StackThread& thread) {
  const std::shared_ptr<AgentCore> core = agent.lock();
  if (!core || !core->on_loop()) return;  // the thread ends in order
  // A log sink or stop callback can run while an entry is being applied, which a nested loop would repeat.
  if (core->in_process() && !core->in_callback()) return;
  base::loop_is_exiting() = true;
  // The destructors of registrations come too late for this loop.
  (void)core->post([core = core.get()] { core->owners().deregister_all(); });
  thread.stop_nested();
  base::loop_is_exiting() = false;
}

}  // namespace

void add_exit_handling(std::shared_ptr<AgentCore> core, node::StackThread& thread,
                       std::shared_ptr<ObserverQueue> changes) {
  [[maybe_unused]] static const int registered = std::atexit(flush_live_agents);
  tls::call_before_cleanup(stop_live_agents);
  // Unlike an atexit() function, this also precedes the globals that were constructed after the first agent.
  if (changes && os::is_main_thread()) os::set_exit_hook(close_observers);
  (void)core->post([agent = std::weak_ptr(core), &thread] {
    os::set_exit_hook([agent, &thread] { exit_on_loop(agent, thread); });
    if (const auto running = agent.lock(); running->in_process()) running->defer_completions();
  });
  const auto entry = std::make_shared<LiveAgents::Entry>();
  entry->core = std::move(core);
  entry->changes = std::move(changes);
  entry->stop = [&thread] { thread.join(); };
  const std::lock_guard lock(live_agents().mutex);
  live_agents().entries.push_back(entry);
}

void remove_exit_handling(const AgentCore& core) {
  for (const auto& entry : live_agents().list()) {
    if (entry->core.get() != &core) continue;
    const std::scoped_lock lock(entry->mutex, live_agents().mutex);
    entry->stop = nullptr;
    std::erase(live_agents().entries, entry);
  }
}

}  // namespace discovery::api
