#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <new>
#include <optional>
#include <utility>
#include <vector>

#include <discovery/watch.h>

#include "lib/foundation/base/exiting.h"
#include "lib/foundation/base/fork_mark.h"
#include "lib/foundation/base/intrusive_list.h"
#include "lib/foundation/base/stopped.h"
#include "lib/sdk/runtime/host_callback.h"
#include "lib/sdk/runtime/simulator.h"

namespace discovery::inline v0::detail {

namespace {

constexpr std::uint64_t kIdle = ~std::uint64_t{0};

const Status& parents() {
  static const Status status(Code::kCancelled,
                             "the watch cannot be used after fork(): it belongs to the parent process");
  return status;
}

/// Registers a channel, so that its view stops being live in the child of a fork. Readers check nothing.
class StaleAfterFork {
 public:
  explicit StaleAfterFork(const Channel& channel) : link_(&channel) {
    const std::lock_guard lock(all().mutex);
    all().channels.push_back(link_);
  }
  ~StaleAfterFork() {
    const std::lock_guard lock(all().mutex);
    link_.unlink();
  }
  StaleAfterFork(const StaleAfterFork&) = delete;
  StaleAfterFork& operator=(const StaleAfterFork&) = delete;

 private:
  struct All {
    std::mutex mutex;  ///< held across fork()
    base::IntrusiveList<const Channel> channels;
  };

  /// Never destroyed, because global watches outlive other statics.
  static All& all() {
    static All* const instance = [] {
      if (pthread_atfork([] { all().mutex.lock(); }, [] { all().mutex.unlock(); }, in_child) != 0)
        throw std::bad_alloc();
      return new All;
    }();
    return *instance;
  }
  static void in_child() {
    all().channels.for_each([now = std::chrono::system_clock::now()](const Channel& channel) {
      if (channel.current() == nullptr) return;
      Meta& meta = channel.current()->meta_after_fork();
      if (std::exchange(meta.live, false)) meta.as_of = now;
    });
    all().mutex.unlock();
  }

  base::ListLink<const Channel> link_;
};

}  // namespace

/// What one reader may hold: the view `held`, and while it looks for another one all that was not taken out
/// before `epoch`. An idle reader keeps one view from being freed, however long it sleeps.
struct alignas(64) Channel::Slot {
  std::atomic<std::uint64_t> epoch{kIdle};
  std::atomic<const Published*> held{nullptr};
};

struct Channel::Impl {
  struct Retired {
    std::uint64_t epoch;  ///< readers that began to look at this or later don't find it
    View view;
  };

  struct FirstWaiter {
    Next done;
    std::stop_token stop;
  };

  /// In the child of a fork the source's thread may have left anything locked, or half done.
  const base::ForkMark process;
  std::shared_ptr<Executor> executor;
  std::atomic<std::uint64_t> epoch{1};

  std::mutex slots_mutex;  ///< guards the slots' list, what readers find and what was taken out
  std::vector<std::unique_ptr<Slot>> slots;
  View shown;
  std::vector<Retired> retired;

  std::mutex mutex;  ///< guards what is delivered, down to `cancelled`
  View newest;       ///< null: nothing has been published
  View delivered;
  bool has_news = false;
  std::optional<Status> trouble;
  Status lost;  ///< why nothing newer comes; ok: the source is reached
  std::optional<Status> closed;
  Next waiting;
  std::stop_token waiting_stop;
  std::vector<FirstWaiter> waiting_first;
  std::shared_ptr<const OnChange> callback;
  bool posted = false;
  bool cancelled = false;

  /// Held while a callback of on_change() runs: who cancels waits for it, unless it is the callback itself.
  std::recursive_mutex running;
  int deliveries = 0;                              ///< how often deliver() holds it
  std::optional<StaleAfterFork> stale_after_fork;  ///< destroyed before the views

  void show(View view, std::atomic<const Published*>& current);
  void free_unheld();
  Next take_waiting();
  bool wants_delivery() const { return !posted && !cancelled && (callback != nullptr || waiting); }
  Result<Delivery> take();
  void release_other_threads(const Status& cause);
};

/// Lets readers find `view`, and frees what none of them has any more.
void Channel::Impl::show(View view, std::atomic<const Published*>& current) {
  const std::lock_guard lock(slots_mutex);
  current.store(view.get(), std::memory_order_seq_cst);
  const std::uint64_t now = epoch.fetch_add(1, std::memory_order_seq_cst) + 1;
  retired.push_back({now, std::exchange(shown, std::move(view))});
  free_unheld();
}

void Channel::Impl::free_unheld() {
  std::erase_if(retired, [this](const Retired& old) {
    return std::none_of(slots.begin(), slots.end(), [&](const std::unique_ptr<Slot>& slot) {
      // In this order: who is idle has said before what it holds.
      return slot->epoch.load(std::memory_order_seq_cst) < old.epoch ||
             slot->held.load(std::memory_order_seq_cst) == old.view.get();
    });
  });
}

/// The news, which count as delivered then.
Result<Channel::Delivery> Channel::Impl::take() {
  if (closed) return *closed;
  if (trouble) {
    Status status = *std::move(trouble);
    trouble.reset();
    return status;
  }
  has_news = false;
  return Delivery{newest, std::exchange(delivered, newest)};
}

/// A callback has called exit(), so no delivery will begin or end. A global may join a thread that waits
/// here.
void Channel::Impl::release_other_threads(const Status& cause) {
  std::vector<Next> waiters;
  {
    const std::lock_guard lock(mutex);
    if (waiting) waiters.push_back(std::exchange(waiting, nullptr));
    for (FirstWaiter& waiter : std::exchange(waiting_first, {})) waiters.push_back(std::move(waiter.done));
  }
  for (Next& done : waiters) {
    if (done.allows_any_thread()) done(cause);
  }
  const std::unique_lock own(running, std::try_to_lock);
  for (; own.owns_lock() && deliveries > 0; --deliveries) running.unlock();
}

Channel::Channel(std::shared_ptr<Executor> executor, View first)
    : current_(first.get()), impl_(std::make_unique<Impl>()) {
  impl_->executor = std::move(executor);
  impl_->shown = std::move(first);
  impl_->stale_after_fork.emplace(*this);
}

Channel::~Channel() {
  const Status ended(Code::kCancelled, "the watch has ended");
  if (impl_->waiting) impl_->waiting(ended);
  for (Impl::FirstWaiter& waiter : impl_->waiting_first) waiter.done(ended);
}

const std::shared_ptr<Executor>& Channel::executor() const noexcept { return impl_->executor; }

Channel::Slot* Channel::add_reader() {
  if (impl_->process.inherited()) return std::make_unique<Slot>().release();  // nothing is freed any more
  const std::lock_guard lock(impl_->slots_mutex);
  impl_->slots.push_back(std::make_unique<Slot>());
  return impl_->slots.back().get();
}

void Channel::remove_reader(Slot* slot) noexcept {
  if (impl_->process.inherited()) return;
  const std::lock_guard lock(impl_->slots_mutex);
  std::erase_if(impl_->slots, [&](const auto& mine) { return mine.get() == slot; });
  impl_->free_unheld();
}

const Published* Channel::move_on(Slot& slot) noexcept {
  slot.epoch.store(impl_->epoch.load(std::memory_order_seq_cst), std::memory_order_seq_cst);
  const Published* latest = current_.load(std::memory_order_seq_cst);
  slot.held.store(latest, std::memory_order_seq_cst);
  slot.epoch.store(kIdle, std::memory_order_seq_cst);
  return latest;
}

Channel::View Channel::shared() const {
  if (impl_->process.inherited()) return {View(), current()};
  const std::lock_guard lock(impl_->slots_mutex);
  return impl_->shown;
}

void Channel::publish(View view) {
  impl_->show(view, current_);
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->newest = view;
    impl_->has_news = true;
    impl_->trouble.reset();
    impl_->lost = {};
  }
  post_delivery();
  answer_first(Delivery{std::move(view), nullptr});
}

void Channel::fail(Status status) {
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->trouble = status;
    impl_->lost = status;
  }
  post_delivery();
  answer_first(std::move(status));
}

void Channel::close(Status status, View last) {
  if (last) impl_->show(last, current_);
  {
    const std::lock_guard lock(impl_->mutex);
    if (impl_->closed) return;
    if (last && impl_->newest) impl_->newest = std::move(last);
    impl_->closed = status;
  }
  if (base::loop_is_exiting()) impl_->release_other_threads(status);
  post_delivery();
  answer_first(std::move(status));
}

/// Answers all who wait for the first view.
void Channel::answer_first(const Result<Delivery>& answer) {
  std::unique_lock lock(impl_->mutex);
  if (impl_->waiting_first.empty()) return;
  auto waiting = std::make_shared<std::vector<Impl::FirstWaiter>>(std::exchange(impl_->waiting_first, {}));
  lock.unlock();
  api::post_callback(*impl_->executor, [waiting, answer] {
    for (Impl::FirstWaiter& waiter : *waiting) waiter.done(answer);
  });
}

/// Lets a delivery come, if somebody waits for one. Without the mutex: it may come inside of this.
void Channel::post_delivery() {
  {
    const std::lock_guard lock(impl_->mutex);
    if (!impl_->wants_delivery() || !(impl_->has_news || impl_->trouble || impl_->closed)) return;
    impl_->posted = true;
  }
  api::post_callback(*impl_->executor, [channel = shared_from_this()] { channel->deliver(); });
}

void Channel::deliver() {
  const std::lock_guard running(impl_->running);
  struct Count {
    int& deliveries;
    ~Count() { --deliveries; }
  } const count{++impl_->deliveries};
  std::unique_lock lock(impl_->mutex);
  impl_->posted = false;
  if (!impl_->wants_delivery() || !(impl_->has_news || impl_->trouble || impl_->closed)) return;
  const Result<Delivery> delivery = impl_->take();
  Next waiting = std::move(impl_->waiting);
  impl_->waiting = nullptr;
  const std::shared_ptr<const OnChange> callback = impl_->callback;
  if (impl_->closed) impl_->callback.reset();
  lock.unlock();
  if (callback) {
    (*callback)(delivery);
  } else {
    waiting(delivery);
  }
  post_delivery();
}

/// The result must not be destroyed under the mutex: it waits for a running stop callback, which takes that.
Channel::Next Channel::until_stopped(Next done, const std::stop_token& stop) {
  auto cancel = [weak = weak_from_this()] {
    if (const auto channel = weak.lock()) channel->cancel_stopped();
  };
  return adapt_callback<Next>(
      std::move(done),
      [on_stop = std::make_unique<std::stop_callback<decltype(cancel)>>(stop, std::move(cancel))](
          Next& next, Result<Delivery> delivery) { next(std::move(delivery)); });
}

void Channel::cancel_stopped() {
  if (impl_->process.inherited()) return;
  const auto stopped = std::make_shared<std::vector<Next>>();
  {
    const std::lock_guard lock(impl_->mutex);
    if (impl_->waiting && impl_->waiting_stop.stop_requested())
      stopped->push_back(std::exchange(impl_->waiting, nullptr));
    for (Impl::FirstWaiter& waiter : impl_->waiting_first) {
      if (waiter.stop.stop_requested()) stopped->push_back(std::exchange(waiter.done, nullptr));
    }
    std::erase_if(impl_->waiting_first, [](const Impl::FirstWaiter& waiter) { return !waiter.done; });
  }
  // The executor's thread may be waiting for the thread that waits here.
  for (Next& done : *stopped) {
    if (done.allows_any_thread()) std::exchange(done, nullptr)(base::call_cancelled());
  }
  std::erase_if(*stopped, [](const Next& done) { return !done; });
  if (stopped->empty()) return;
  api::post_callback(*impl_->executor, [stopped] {
    for (Next& done : *stopped) done(base::call_cancelled());
  });
}

void Channel::first(Next done, const std::stop_token& stop) {
  const api::SimulatedWait wait(done);
  if (impl_->process.inherited()) return done(parents());
  done = until_stopped(std::move(done), stop);
  std::unique_lock lock(impl_->mutex);
  std::optional<Result<Delivery>> answer;
  if (stop.stop_requested()) {
    answer = base::call_cancelled();
  } else if (impl_->newest) {
    answer = Delivery{impl_->newest, nullptr};
  } else if (impl_->cancelled) {
    answer = Status(Code::kCancelled, "the watch has ended");
  } else if (impl_->closed) {
    answer = *impl_->closed;
  } else if (!impl_->lost.ok()) {
    answer = impl_->lost;
  } else {
    return impl_->waiting_first.push_back({std::move(done), stop});
  }
  lock.unlock();
  done(*std::move(answer));
}

void Channel::next(Next done, const std::stop_token& stop) {
  if (api::Simulator::awaiting() != nullptr) {
    // A wait that reaches the virtual time limit is withdrawn, or it would take the next update.
    std::stop_source withdraw;
    const std::stop_callback forward(stop, [&withdraw] { withdraw.request_stop(); });
    {
      const api::SimulatedWait wait(done);
      next(std::move(done), withdraw.get_token());
    }
    withdraw.request_stop();
    return;
  }
  if (impl_->process.inherited()) return done(parents());
  done = until_stopped(std::move(done), stop);
  std::unique_lock lock(impl_->mutex);
  Status refusal;
  if (stop.stop_requested()) {
    refusal = base::call_cancelled();
  } else if (impl_->cancelled) {
    refusal = Status(Code::kCancelled, "the watch has ended");
  } else if (impl_->closed) {
    refusal = *impl_->closed;  // at once: nobody may be left to bring it
  } else if (impl_->waiting || impl_->callback) {
    refusal = Status(Code::kFailedPrecondition,
                     "the watch already has a pending next() or an on_change() callback");
  } else {
    impl_->waiting = std::move(done);
    impl_->waiting_stop = stop;
  }
  lock.unlock();
  refusal.ok() ? post_delivery() : done(std::move(refusal));  // NOLINT(bugprone-use-after-move): or refused
}

void Channel::on_change(OnChange callback) {
  if (impl_->process.inherited()) return;
  {
    const std::lock_guard lock(impl_->mutex);
    if (impl_->cancelled) return;
    impl_->callback = std::make_shared<const OnChange>(std::move(callback));
    impl_->has_news = impl_->newest != nullptr;  // what is there is news to this one
  }
  post_delivery();
}

void Channel::cancel() noexcept {
  if (impl_->process.inherited()) return;
  std::unique_lock lock(impl_->mutex);
  impl_->cancelled = true;
  Next waiting = std::move(impl_->waiting);
  impl_->waiting = nullptr;
  auto callback = std::exchange(impl_->callback, nullptr);
  lock.unlock();
  const Status ended(Code::kCancelled, "the watch has ended");
  if (waiting) {
    auto done = std::make_shared<Next>(std::move(waiting));
    api::post_callback(*impl_->executor, [done, ended] { (*done)(ended); });
  }
  answer_first(ended);
  const std::lock_guard running(impl_->running);
}

}  // namespace discovery::inline v0::detail
