#pragma once

/// \file
/// Connections that follow a watch: one object per instance, such as a channel or a pool of sockets.

#include <cstddef>
#include <functional>
#include <memory>
#include <stop_token>
#include <type_traits>
#include <utility>

#include <discovery/export.h>
#include <discovery/instance.h>
#include <discovery/resolver.h>
#include <discovery/status.h>

namespace discovery::inline v0 {

namespace detail {

/// Connections<T> without the type.
class DISCOVERY_EXPORT ConnectionTable {
 public:
  using Open = std::function<Result<std::shared_ptr<void>>(const Instance&)>;

  ConnectionTable(Resolver resolver, Open open);
  Result<std::shared_ptr<void>> get(const Instance& instance) const;
  std::size_t size() const;
  Resolver& resolver() const noexcept { return *resolver_; }

 private:
  struct State;
  std::shared_ptr<State> state_;
  std::shared_ptr<Resolver> resolver_;
};

}  // namespace detail

/// Keeps one T for each instance of a Resolver's sources. A T is created on first use. When its instance
/// leaves or changes its address or port, it is destroyed as soon as no call uses it. A failed call does not
/// discard it, so a T must reconnect by itself, as after its instance has restarted at the same address.
///
/// If the resolver owns its watch, this takes over Watch::on_change() and notices a departure at once. An
/// idle T is then destroyed on the agent's executor, so its destructor must not block. Departures from other
/// sources are noticed by the next get() or size().
///
/// Threads: safe. Copies share the objects and the resolver. Concurrent calls share a T.
template <class T>
class Connections {
 public:
  /// Creates the object for an instance. It runs on the attempt's thread without a lock. It may block in
  /// call() and get(), but must not in call_async() and call_hedged(), where it would hold back hedges and
  /// results. If calls race to create one, the first result is kept and the others are destroyed unused.
  using Open = std::function<Result<std::shared_ptr<T>>(const Instance&)>;

  Connections(Resolver resolver, Open open) : table_(std::move(resolver), erased(std::move(open))) {}

  /// The object for an instance; hold it for the duration of the call. An instance that has already left gets
  /// an object that is not kept. Fails with the error of `open`, which is not remembered, or with kInternal
  /// if `open` throws or returns null.
  Result<std::shared_ptr<T>> get(const Instance& instance) const {
    auto found = table_.get(instance);
    if (!found.ok()) return found.status();
    return std::static_pointer_cast<T>(*std::move(found));
  }

  /// As Resolver::call(), with a `T&` in place of the instance. A failure of `open` is the result of
  /// that attempt; kUnavailable is then retried even if the call is not idempotent.
  template <class Function>
  auto call(Function&& function, const Routing& routing = {}) const {
    return resolver().call(
        [&](const Instance&, CallAttempt& attempt) -> detail::AttemptResult<Function, T> {
          const auto connection = get_for(attempt);
          if (!connection.ok()) return connection.status();
          return detail::invoke_attempt(function, **connection, attempt);
        },
        routing);
  }

  /// As Resolver::call_async(), for the same parameters. The T lives until the attempt's Async completes.
  template <class Function>
  auto call_async(Function function, Routing routing = {}) const {
    return resolver().call_async(attempts(std::move(function)), std::move(routing));
  }

  /// As Resolver::call_hedged(), with the function of call_async().
  template <class Function>
  auto call_hedged(Function function, Duration delay, Routing routing = {}) const {
    return resolver().call_hedged(attempts(std::move(function)), delay, std::move(routing));
  }

  /// The number of objects that are kept.
  std::size_t size() const { return table_.size(); }
  Resolver& resolver() const noexcept { return table_.resolver(); }

 private:
  static detail::ConnectionTable::Open erased(Open open) {
    if (!open) return nullptr;
    return [open = std::move(open)](const Instance& instance) -> Result<std::shared_ptr<void>> {
      auto made = open(instance);
      if (!made.ok()) return made.status();
      return std::shared_ptr<void>(*std::move(made));
    };
  }

  Result<std::shared_ptr<T>> get_for(CallAttempt& attempt) const {
    auto connection = get(*attempt.instance);
    if (connection.status().code() == Code::kUnavailable) attempt.outcome = AttemptOutcome::kNotExecuted;
    return connection;
  }

  template <class Function>
  auto attempts(Function function) const {
    using Operation = detail::AttemptResult<Function, T>;
    return [self = *this, function = std::move(function)](const Instance&,
                                                          CallAttempt& attempt) mutable -> Operation {
      auto connection = self.get_for(attempt);
      if (!connection.ok()) return connection.status();
      Operation operation = detail::invoke_attempt(function, **connection, attempt);
      const std::stop_source stop = operation.stop_source();
      return Operation::stoppable(
          [operation = std::move(operation), held = *std::move(connection)](auto done) mutable {
            operation.then([held, done = std::move(done)](auto result) mutable {
              const auto until_return = std::move(held);
              done(std::move(result));
            });
          },
          stop);
    };
  }

  detail::ConnectionTable table_;
};

}  // namespace discovery::inline v0
