#pragma once

/// \file
/// Async, an asynchronous operation whose result is delivered to a callback, a future or `co_await`.

// Ahead of <coroutine>, because it checks the language version.
// clang-format off
#include <discovery/export.h>
// clang-format on

#include <coroutine>
#include <cstddef>
#include <functional>
#include <future>
#include <memory>
#include <new>
#include <optional>
#include <stop_token>
#include <type_traits>
#include <utility>

#include <discovery/env.h>
#include <discovery/status.h>

namespace discovery::inline v0 {

namespace detail {

/// A callback that runs none of the host's code, so it need not wait for the executor.
template <class F>
struct AnyThread : F {};
template <class F>
AnyThread(F) -> AnyThread<F>;

template <class F>
inline constexpr bool kIsAnyThread = false;
template <class F>
inline constexpr bool kIsAnyThread<AnyThread<F>> = true;

/// Marks the coroutine whose operation this thread is starting.
struct Suspension {
  explicit Suspension(std::coroutine_handle<> coroutine)
      : waiter(coroutine), outer(std::exchange(current(), this)) {}
  ~Suspension() { current() = outer; }
  Suspension(const Suspension&) = delete;
  Suspension& operator=(const Suspension&) = delete;

  static Suspension*& current() noexcept {
    thread_local Suspension* innermost = nullptr;
    return innermost;
  }

  const std::coroutine_handle<> waiter;
  Suspension* const outer;
  bool completed = false;
};

}  // namespace detail

template <class Signature>
class UniqueFunction;

/// A move-only `std::function`. Targets of up to six pointers need no allocation. Calling an empty one is
/// undefined. Threads: different objects may be used from different threads.
template <class R, class... Args>
class UniqueFunction<R(Args...)> {
 public:
  UniqueFunction() noexcept = default;
  UniqueFunction(std::nullptr_t) noexcept {}  // NOLINT: implicit by design

  template <class F, class = std::enable_if_t<!std::is_same_v<std::decay_t<F>, UniqueFunction> &&
                                              std::is_invocable_r_v<R, std::decay_t<F>&, Args...>>>
  UniqueFunction(F&& target) {  // NOLINT: implicit by design
    using Target = std::decay_t<F>;
    if constexpr (fits<Target>()) {
      ::new (static_cast<void*>(storage_)) Target(std::forward<F>(target));
      ops_ = &Inline<Target>::kOps;
    } else {
      ::new (static_cast<void*>(storage_)) Target*(new Target(std::forward<F>(target)));
      ops_ = &OnHeap<Target>::kOps;
    }
  }

  UniqueFunction(UniqueFunction&& other) noexcept { take(other); }
  UniqueFunction& operator=(UniqueFunction&& other) noexcept {
    if (this != &other) {
      reset();
      take(other);
    }
    return *this;
  }
  ~UniqueFunction() { reset(); }

  explicit operator bool() const noexcept { return ops_ != nullptr; }
  R operator()(Args... args) { return ops_->call(storage_, std::forward<Args>(args)...); }
  /// For the library: whether the target is a detail::AnyThread.
  bool allows_any_thread() const noexcept { return ops_ != nullptr && ops_->any_thread; }

 private:
  static constexpr std::size_t kCapacity = 6 * sizeof(void*);
  struct Ops {
    R (*call)(void*, Args&&...);
    void (*relocate)(void* to, void* from) noexcept;
    void (*destroy)(void*) noexcept;
    bool any_thread;
  };

  template <class F>
  static constexpr bool fits() {
    return sizeof(F) <= kCapacity && alignof(F) <= alignof(std::max_align_t) &&
           std::is_nothrow_move_constructible_v<F>;
  }
  template <class F>
  struct Inline {
    static R call(void* at, Args&&... args) { return (*static_cast<F*>(at))(std::forward<Args>(args)...); }
    static void relocate(void* to, void* from) noexcept {
      ::new (to) F(std::move(*static_cast<F*>(from)));
      destroy(from);
    }
    static void destroy(void* at) noexcept { static_cast<F*>(at)->~F(); }
    static constexpr Ops kOps = {&call, &relocate, &destroy, detail::kIsAnyThread<F>};
  };
  template <class F>
  struct OnHeap {
    static R call(void* at, Args&&... args) { return (**static_cast<F**>(at))(std::forward<Args>(args)...); }
    static void relocate(void* to, void* from) noexcept { ::new (to) F*(*static_cast<F**>(from)); }
    static void destroy(void* at) noexcept { delete *static_cast<F**>(at); }
    static constexpr Ops kOps = {&call, &relocate, &destroy, detail::kIsAnyThread<F>};
  };

  void take(UniqueFunction& other) noexcept {
    if (other.ops_ == nullptr) return;
    other.ops_->relocate(storage_, other.storage_);
    ops_ = std::exchange(other.ops_, nullptr);
  }
  void reset() noexcept {
    if (ops_ != nullptr) std::exchange(ops_, nullptr)->destroy(storage_);
  }

  alignas(std::max_align_t) std::byte storage_[kCapacity];
  const Ops* ops_ = nullptr;
};

namespace detail {

/// A `Callback` that calls `adapt(done, result)`, on any thread if `done` allows that.
template <class Callback, class Done, class Adapt>
Callback adapt_callback(Done done, Adapt adapt) {
  const bool any_thread = done.allows_any_thread();
  auto call = [done = std::move(done), adapt = std::move(adapt)](auto result) mutable {
    adapt(done, std::move(result));
  };
  if (any_thread) return AnyThread<decltype(call)>{std::move(call)};
  return Callback(std::move(call));
}

}  // namespace detail

/// An operation and its result. It starts when it is consumed by then(), future(), get() or `co_await`, and
/// completes exactly once, on the instance's executor. If the result is available immediately, it completes
/// on the consuming thread. An Async that is destroyed without being consumed never runs.
///
/// Threads: any thread may consume it, once. A second attempt fails with kFailedPrecondition.
template <class T>
class [[nodiscard]] Async {
 public:
  using Callback = UniqueFunction<void(Result<T>)>;
  using Start = UniqueFunction<void(Callback)>;

  /// An operation that has already completed.
  Async(Result<T> result) : ready_(std::move(result)) {}          // NOLINT: implicit by design
  Async(T value) : ready_(Result<T>(std::move(value))) {}         // NOLINT: implicit by design
  Async(Status status) : ready_(Result<T>(std::move(status))) {}  // NOLINT: implicit by design
  /// An operation that begins by calling `start`, which must call its argument exactly once, on `executor` if
  /// that is set.
  static Async pending(Start start, std::shared_ptr<Executor> executor = {}) {
    return Async(Pending{}, std::move(start), std::move(executor));
  }
  /// The same for an operation that ends early when a stop is requested on `stop`.
  static Async stoppable(Start start, const std::stop_source& stop, std::shared_ptr<Executor> executor = {}) {
    Async operation(Pending{}, std::move(start), std::move(executor));
    operation.stop_ = stop;
    return operation;
  }

  Async(Async&&) noexcept = default;
  Async& operator=(Async&&) noexcept = default;

  /// Whether the result is available without waiting.
  bool ready() const noexcept { return ready_.has_value(); }

  /// The executor that will deliver the result; null if it is delivered on the consuming thread, or not
  /// known.
  const std::shared_ptr<Executor>& executor() const noexcept { return executor_; }

  /// A stop request on this source has the effect of Call::stop. It has no stop state if the operation cannot
  /// be stopped. Take a copy before consuming the operation.
  std::stop_source stop_source() const noexcept { return stop_; }

  /// Consumes the operation and passes its result to `callback`. Never blocks.
  void then(Callback callback) {
    if (ready_) {
      std::optional<Result<T>> ready = std::exchange(ready_, std::nullopt);
      callback(std::move(*ready));
    } else if (start_) {
      Start start = std::move(start_);
      start(std::move(callback));
    } else {
      callback(Status(Code::kFailedPrecondition, "the operation was already consumed"));
    }
  }

  /// Consumes the operation and returns a future of its result. Never blocks.
  std::future<Result<T>> future() {
    auto promise = std::make_shared<std::promise<Result<T>>>();
    auto result = promise->get_future();
    then(detail::AnyThread{[promise](Result<T> value) { promise->set_value(std::move(value)); }});
    return result;
  }

  /// Consumes the operation and blocks until it completes. Fails with kFailedPrecondition, without starting
  /// the operation, if waiting would deadlock: on a thread of the instance's executor, or while the host's
  /// event loop is not running.
  Result<T> get() {
    if (!ready_ && executor_) {
      if (Status status = executor_->may_wait(); !status.ok()) return status;
    }
    return future().get();
  }

  /// Supports `co_await`. The coroutine resumes on the thread that completes the operation.
  class Awaiter {
   public:
    explicit Awaiter(Async operation) : operation_(std::move(operation)) {}
    bool await_ready() const noexcept { return operation_.ready(); }
    bool await_suspend(std::coroutine_handle<> waiter) {
      detail::Suspension suspension(waiter);
      operation_.then([this, waiter](Result<T> result) {
        result_.emplace(std::move(result));
        // Resuming inside await_suspend() would grow the stack with each operation of a loop.
        detail::Suspension* const starting = detail::Suspension::current();
        if (starting == nullptr || starting->waiter != waiter) return waiter.resume();
        starting->completed = true;
      });
      return !suspension.completed;
    }
    Result<T> await_resume() { return result_ ? std::move(*result_) : std::move(*operation_.ready_); }

   private:
    Async operation_;
    std::optional<Result<T>> result_;
  };
  Awaiter operator co_await() { return Awaiter(std::move(*this)); }

 private:
  struct Pending {};
  Async(Pending, Start start, std::shared_ptr<Executor> executor)
      : start_(std::move(start)), executor_(std::move(executor)) {}

  std::optional<Result<T>> ready_;
  Start start_;
  std::shared_ptr<Executor> executor_;
  std::stop_source stop_{std::nostopstate};
};

}  // namespace discovery::inline v0
