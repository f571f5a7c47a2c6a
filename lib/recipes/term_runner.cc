#include "lib/recipes/term_runner.h"

#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "lib/foundation/base/signal_mask.h"
#include "lib/recipes/thrown.h"

namespace discovery::recipes {
namespace {

constexpr const char* kLeaderFunction = "the leader's function";

class ThreadRunner final : public TermRunner, public std::enable_shared_from_this<ThreadRunner> {
 public:
  explicit ThreadRunner(std::function<void(const Term&)> work) : work_(std::move(work)) {}

  void run(Term term, Returned returned) override {
    Status refusal;
    {
      const std::lock_guard lock(mutex_);
      try {
        if (!closed_) return spawn(std::move(term), returned);
      } catch (const std::system_error& error) {
        refusal = {Code::kResourceExhausted,
                   std::string("cannot start the leader's thread: ") + error.what()};
      }
    }
    returned(std::move(refusal));
  }

  void close(bool may_block) override {
    std::unique_lock lock(mutex_);
    closed_ = true;
    std::thread last = std::move(thread_);
    lock.unlock();
    if (last.joinable()) may_block ? last.join() : last.detach();
  }

  bool is_own_thread() override {
    const std::lock_guard lock(mutex_);
    return thread_.get_id() == std::this_thread::get_id();
  }

 private:
  /// The new thread joins the previous one, which has returned from the function but may not have exited.
  void spawn(Term term, const Returned& returned) {
    std::thread next = base::spawn_thread([self = shared_from_this(), term = std::move(term), returned] {
      std::unique_lock lock(self->mutex_);
      std::thread previous = std::move(self->previous_);
      lock.unlock();
      if (previous.joinable()) previous.join();
      Status status;
      try {
        if (term.alive()) self->work_(term);
      } catch (...) {
        status = thrown_by(kLeaderFunction);
      }
      returned(std::move(status));
    });
    previous_ = std::exchange(thread_, std::move(next));
  }

  const std::function<void(const Term&)> work_;
  std::mutex mutex_;  ///< guards all below
  std::thread thread_;
  std::thread previous_;
  bool closed_ = false;
};

class ExecutorRunner final : public TermRunner, public std::enable_shared_from_this<ExecutorRunner> {
 public:
  ExecutorRunner(std::shared_ptr<Executor> executor, std::function<Async<Unit>(const Term&)> work)
      : executor_(std::move(executor)), work_(std::move(work)) {}

  void run(Term term, Returned returned) override {
    executor_->post([self = shared_from_this(), term = std::move(term), returned = std::move(returned)] {
      const std::lock_guard lock(self->calling_);
      if (self->closed_ || !term.alive()) return returned({});
      try {
        self->work_(term).then([returned](const Result<Unit>& result) { returned(result.status()); });
      } catch (...) {
        returned(thrown_by(kLeaderFunction));
      }
    });
  }

  void close(bool /*may_block*/) override {
    const std::lock_guard lock(calling_);
    closed_ = true;
  }

  bool is_own_thread() override { return false; }

 private:
  const std::shared_ptr<Executor> executor_;
  const std::function<Async<Unit>(const Term&)> work_;
  std::recursive_mutex calling_;  ///< guards `closed_`; held while the function runs
  bool closed_ = false;
};

}  // namespace

std::shared_ptr<TermRunner> make_thread_runner(std::function<void(const Term&)> work) {
  return std::make_shared<ThreadRunner>(std::move(work));
}

std::shared_ptr<TermRunner> make_executor_runner(std::shared_ptr<Executor> executor,
                                                 std::function<Async<Unit>(const Term&)> work) {
  return std::make_shared<ExecutorRunner>(std::move(executor), std::move(work));
}

}  // namespace discovery::recipes
