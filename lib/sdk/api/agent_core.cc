#include "lib/sdk/api/agent_core.h"

#include <exception>
#include <string>

#include "lib/agent/remote/answer_files.h"
#include "lib/sdk/api/direct_backend.h"
#include "lib/sdk/api/mode_stack.h"

namespace discovery::api {
namespace {

/// The loop of an agent, as an executor.
class LoopExecutor final : public Executor {
 public:
  explicit LoopExecutor(std::weak_ptr<AgentCore> core) : core_(std::move(core)) {}

  void post(std::function<void()> task) override {
    const auto core = core_.lock();
    core ? core->call_back(std::move(task)) : task();
  }
  bool running_in_this_thread() const noexcept override {
    const auto core = core_.lock();
    return core && core->on_loop();
  }
  Status may_wait() override {
    const auto core = core_.lock();
    const auto simulator = core ? core->simulator() : nullptr;
    if (!simulator || !simulator->allows_blocking()) return Executor::may_wait();
    Simulator::awaiting() = simulator.get();
    return {};
  }

 private:
  const std::weak_ptr<AgentCore> core_;
};

}  // namespace

Status check_only_limits(const Call& call, const Call& scope) {
  if ((call.token.empty() || call.token == scope.token) &&
      (call.datacenter.empty() || call.datacenter == scope.datacenter))
    return {};
  return invalid_argument(
      "this call uses the token and datacenter of its object; set only Call::timeout and Call::stop");
}

void count_writes(const AgentCore& core, int change) noexcept { core.writes_ += change; }

bool defers_completions(const AgentCore& core) {
  return core.in_process_ && core.on_loop() && core.defers_completions_;
}

void defer_completion(const AgentCore& core, UniqueFunction<void()> completion) {
  const std::lock_guard lock(core.mutex_);
  core.queue_callback(std::move(completion));
}

void report_thrown(const AgentCore* core) noexcept {
  if (core == nullptr || !core->on_loop()) return;
  LogSink& log = core->parts().env->log();
  try {
    throw;
  } catch (const std::exception& thrown) {
    log.write(Level::kError, "api", std::string("a callback threw an exception: ") + thrown.what());
  } catch (...) {
    log.write(Level::kError, "api", "a callback threw an exception of an unknown type");
  }
}

AgentCore::AgentCore(std::shared_ptr<Executor> host) : host_(std::move(host)) {}

AgentCore::~AgentCore() = default;

std::shared_ptr<AgentCore> AgentCore::create(std::shared_ptr<Executor> host,
                                             std::shared_ptr<Observer> observer) {
  std::shared_ptr<AgentCore> core(new AgentCore(host));
  core->executor_ = host ? std::move(host) : std::make_shared<LoopExecutor>(core);
  core->observer_ = std::move(observer);
  return core;
}

bool AgentCore::forked() const noexcept { return process_.inherited(); }

void AgentCore::attach(Parts parts, bool has_own_thread) {
  has_own_thread_ = has_own_thread;
  parts_ = parts;
  in_process_ = parts.in_process;
  if (!parts.ends_with_process) budget_.emplace();
  if (budget_ && in_process_) {
    const auto post_task = [this](UniqueFunction<void()> task) { (void)post(std::move(task)); };
    read_gate_ = std::make_unique<CallGate>(post_task);
    write_gate_ = std::make_unique<CallGate>(post_task);
  }
  direct_ = dynamic_cast<DirectBackend*>(parts.stack);
  delayed_.emplace(*parts.env);
  is_attached_ = true;
  const std::lock_guard lock(mutex_);
  env_ = parts.env;
}

FunctionChecks& AgentCore::function_checks() {
  if (!function_checks_)
    function_checks_ = std::make_unique<FunctionChecks>(*parts_.env, ModeStack::of(parts_).owned_checks());
  return *function_checks_;
}

Views* AgentCore::cluster_views() {
  if (!cluster_views_) cluster_views_ = ModeStack::of(parts_).make_views();
  return cluster_views_.get();
}

remote::AnswerFiles* AgentCore::saved_configs() {
  if (saved_configs_) return saved_configs_.get();
  if (const std::string views = ModeStack::of(parts_).views_directory(); !views.empty())
    saved_configs_ = std::make_unique<remote::AnswerFiles>(*parts_.env, views + "/configs", remote::Limits());
  return saved_configs_.get();
}

/// A task's turn may come after the stop's, because the loop does not order posts of different threads.
void AgentCore::run_queued() {
  if (std::exchange(defers_completions_, false)) {
    std::unique_lock lock(mutex_);
    std::size_t queued = callbacks_.size();
    lock.unlock();
    while (queued-- > 0) run_next_callback();
  }
  constexpr int kRounds = 4;  // a callback may queue further calls without end
  for (int round = 0; round < kRounds; ++round) {
    std::unique_lock lock(mutex_);
    std::size_t queued = tasks_.size();
    lock.unlock();
    while (queued-- > 0) run_next();
  }
}

void AgentCore::detach() {
  const bool loop_has_failed = has_own_thread_ && !on_loop();
  run_queued();
  if (write_gate_) write_gate_->flush();
  if (read_gate_) read_gate_->flush();
  owners_.stop();
  function_checks_.reset();
  while (!attached_.empty()) {
    Attached* attached = *attached_.begin();
    attached_.erase(attached_.begin());
    attached->end();
  }
  delayed_.reset();  // a task may be the last owner of an attached object
  cluster_views_.reset();
  saved_configs_.reset();
  std::deque<Task> dropped;  // not under the lock: who waits is told, and may ask again
  {
    const std::lock_guard lock(mutex_);
    env_ = nullptr;
    dropped.swap(tasks_);
  }
  for (Task& task : dropped) {
    if (task.essential) task.run();
  }
  is_attached_ = false;
  while (loop_has_failed && run_next_callback()) {
  }
}

bool AgentCore::enqueue(Task task) {
  if (forked()) {
    // What it holds is of the parent's loop, and would reach there even by its end.
    (void)new Task(std::move(task));
    return false;
  }
  {
    const std::lock_guard lock(mutex_);
    if (env_ != nullptr) {
      tasks_.push_back(std::move(task));
      env_->post([core = shared_from_this()] { core->run_next(); });
      return true;
    }
  }
  task.run = nullptr;  // not under the lock: it may answer somebody who asks again
  return false;
}

void AgentCore::run_next() {
  UniqueFunction<void()> task;
  {
    const std::lock_guard lock(mutex_);
    if (tasks_.empty()) return;  // the agent has gone
    task = std::move(tasks_.front().run);
    tasks_.pop_front();
  }
  task();
}

void AgentCore::call_back(std::function<void()> callback) {
  if (forked()) return;  // it is the parent that is called back
  auto guarded = [callback = std::move(callback), weak = weak_from_this()] {
    if (base::loop_is_exiting()) return;
    try {
      callback();
    } catch (...) {
      report_thrown(weak.lock().get());
    }
  };
  {
    const std::lock_guard lock(mutex_);
    if (env_ != nullptr && !has_own_thread_) return env_->post(std::move(guarded));
    if (env_ != nullptr) return queue_callback(std::move(guarded));
  }
  guarded();
}

/// REQUIRES: the mutex is held, and there is a loop.
void AgentCore::queue_callback(UniqueFunction<void()> callback) const {
  callbacks_.push_back(std::move(callback));
  env_->post([core = shared_from_this()] {
    core->in_callback_ = true;
    core->run_next_callback();
    core->in_callback_ = false;
  });
}

bool AgentCore::run_next_callback() const {
  std::unique_lock lock(mutex_);
  if (callbacks_.empty()) return false;
  UniqueFunction<void()> callback = std::move(callbacks_.front());
  callbacks_.pop_front();
  lock.unlock();
  callback();
  return true;
}

bool AgentCore::on_loop() const {
  if (forked()) return false;
  const std::lock_guard lock(mutex_);
  return env_ != nullptr && env_->on_loop();
}

std::optional<Duration> AgentCore::monotonic() const {
  if (forked()) return std::nullopt;
  const std::lock_guard lock(mutex_);
  if (env_ == nullptr) return std::nullopt;
  return env_->clock().monotonic();
}

}  // namespace discovery::api
