#include "lib/sdk/recipes/signal_wait.h"

#include <atomic>
#include <optional>
#include <utility>

#include "lib/foundation/base/stopped.h"
#include "lib/sdk/runtime/host_callback.h"
#include "lib/sdk/runtime/simulator.h"

namespace discovery::recipes {
namespace {

/// Owns itself until the first of its two callbacks runs.
struct SignalWaiter {
  struct Wake {
    SignalWaiter* waiter;
    bool cancelled;

    void operator()() const {
      if (waiter->woken.exchange(true)) return;
      const std::shared_ptr<SignalWaiter> self = std::move(waiter->self);
      const Result<Unit> outcome = cancelled ? Result<Unit>(base::call_cancelled()) : self->result();
      if (self->done.allows_any_thread()) return self->done(outcome);
      api::post_callback(*std::exchange(self->executor, nullptr), [self, outcome] { self->done(outcome); });
    }
  };

  std::shared_ptr<SignalWaiter> self;
  std::shared_ptr<Executor> executor;
  std::function<Result<Unit>()> result;
  Async<Unit>::Callback done;
  std::atomic<bool> woken = false;
  std::optional<std::stop_callback<Wake>> on_signal, on_cancel;
};

}  // namespace

Async<Unit> wait_for_signal(std::stop_token signal, const std::shared_ptr<Executor>& executor,
                            std::function<Result<Unit>()> result) {
  const std::stop_source cancel;
  auto start = [signal = std::move(signal), executor, result = std::move(result),
                cancel](Async<Unit>::Callback done) {
    const api::SimulatedWait wait(done);
    const auto waiter = std::make_shared<SignalWaiter>();
    waiter->self = waiter;
    waiter->executor = executor;
    waiter->result = result;
    waiter->done = std::move(done);
    waiter->on_signal.emplace(signal, SignalWaiter::Wake{waiter.get(), false});
    waiter->on_cancel.emplace(cancel.get_token(), SignalWaiter::Wake{waiter.get(), true});
  };
  return Async<Unit>::stoppable(std::move(start), cancel, executor);
}

}  // namespace discovery::recipes
