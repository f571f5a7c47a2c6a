#include "lib/agent/stack/stack_thread.h"

#include <exception>
#include <future>
#include <string>
#include <system_error>
#include <utility>

#include "lib/agent/stack/stack.h"
#include "lib/foundation/base/signal_mask.h"

namespace discovery::node {

Result<std::unique_ptr<StackThread>> StackThread::start(const Environment& environment, MakeStack make,
                                                        Hooks hooks) {
  auto env = env::AsioEnv::create(environment);
  if (!env.ok()) return env.status();
  std::unique_ptr<StackThread> self(new StackThread(*std::move(env), std::move(hooks)));
  std::promise<Status> started;
  self->env_->post([&, raw = self.get()] {
    Status status = raw->build(make);
    if (!status.ok()) raw->env_->stop();
    started.set_value(std::move(status));
  });
  try {
    self->thread_ =
        base::spawn_thread([raw = self.get(), on_fatal = environment.on_fatal] { raw->run(on_fatal); });
  } catch (const std::system_error& error) {
    return Status(Code::kResourceExhausted, std::string("failed to start a thread: ") + error.what());
  }
  if (Status status = started.get_future().get(); !status.ok()) return status;
  return self;
}

void StackThread::run(const std::function<void(Status)>& on_fatal) {
  Status broken;
  try {
    env_->run();
  } catch (const std::exception& thrown) {
    broken =
        Status(Code::kInternal, std::string("the agent stopped after an internal error: ") + thrown.what());
  } catch (...) {
    broken = Status(Code::kInternal, "the agent stopped after an internal error");
  }
  if (!broken.ok()) {
    env_->log().write(Level::kError, "api", broken.message());
    if (stack_ && hooks_.end) hooks_.end();
  }
  busy_timer_.reset();
  stack_.reset();
  if (!broken.ok() && on_fatal) on_fatal(std::move(broken));
}

Status StackThread::build(MakeStack& make) {
  auto stack = make(*env_);
  if (!stack.ok()) return stack.status();
  stack_ = *std::move(stack);
  if (Status status = stack_->start(); !status.ok()) return status;
  if (hooks_.begin) hooks_.begin(*env_, *stack_);
  return {};
}

StackThread::~StackThread() { join(); }

void StackThread::join() {
  if (!thread_.joinable()) return;
  if (thread_.get_id() == std::this_thread::get_id()) return thread_.detach();  // after stop_nested()
  env_->post([this] { stop(); });
  thread_.join();
}

void StackThread::stop_nested() {
  auto deadline = std::chrono::steady_clock::time_point::max();
  env_->post([&] {
    stop();
    deadline = std::chrono::steady_clock::now() + kBusyGrace + kStopGrace;
  });
  env_->run_nested([&] { return has_shut_down_ || std::chrono::steady_clock::now() >= deadline; });
  busy_timer_.reset();
  stack_.reset();
}

void StackThread::stop() {
  if (std::exchange(stopping_, true)) return;
  if (!stack_) return env_->stop();
  if (hooks_.end) hooks_.end();
  shut_down_by(std::chrono::steady_clock::now() + kBusyGrace);
}

void StackThread::shut_down_by(std::chrono::steady_clock::time_point deadline) {
  if (hooks_.is_busy && hooks_.is_busy() && std::chrono::steady_clock::now() < deadline) {
    if (!busy_timer_) busy_timer_ = env_->make_timer();
    return busy_timer_->start(std::chrono::milliseconds(1), [this, deadline] { shut_down_by(deadline); });
  }
  // Stopped in a turn of its own: what was posted before, such as somebody's last words, is still run.
  stack_->shutdown(kStopGrace, [this] {
    env_->post([this] {
      has_shut_down_ = true;
      env_->stop();
    });
  });
}

void StackThread::post(UniqueFunction<void(Stack&)> task) {
  env_->post([this, task = std::move(task)]() mutable {
    if (stack_) task(*stack_);
  });
}

}  // namespace discovery::node
