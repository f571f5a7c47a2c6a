#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <discovery/async.h>

namespace discovery::base {

/// One operation after another: `next(value)` gives a T, a Status or an Async<T>. A failure of the first is
/// that of both. Threads: `next` runs where the first one completes.
template <class T, class First, class Next>
Async<T> and_then(Async<First> first, Next next) {
  auto both = std::make_unique<std::pair<Async<First>, Next>>(std::move(first), std::move(next));
  return Async<T>::pending([both = std::move(both)](typename Async<T>::Callback done) mutable {
    Async<First> begun = std::move(both->first);
    begun.then([both = std::move(both), done = std::move(done)](Result<First> result) mutable {
      if (!result.ok()) return done(result.status());
      Async<T>(both->second(*std::move(result))).then(std::move(done));
    });
  });
}

/// The same, but `next` runs inside this call where the first is complete.
template <class T, class First, class Next>
Async<T> and_then_at_once(Async<First> first, Next next) {
  if (!first.ready()) return and_then<T>(std::move(first), std::move(next));
  std::optional<Result<First>> result;
  first.then([&result](Result<First> complete) { result = std::move(complete); });
  if (!result->ok()) return result->status();
  return next(**std::move(result));
}

/// Observes an operation with one allocation. `begin()` runs when it starts, and returns a function that runs
/// when it completes, before its callback. Threads: where the operation starts and completes.
template <class T, class Begin>
Async<T> observed(Async<T> operation, Begin begin) {
  struct Parts {
    Async<T> operation;
    typename Async<T>::Callback done{};
  };
  return Async<T>::pending(
      [begin = std::move(begin), parts = std::make_unique<Parts>(Parts{std::move(operation)})](
          typename Async<T>::Callback done) mutable {
        Async<T> begun = std::move(parts->operation);
        parts->done = std::move(done);
        begun.then([end = begin(), parts = std::move(parts)](Result<T> result) mutable {
          end();
          parts->done(std::move(result));
        });
      });
}

/// Several operations side by side, and their lists as one. The first failure is that of all. Threads: they
/// complete on one. REQUIRES: there is one at least.
template <class List>
Async<List> concatenate(std::vector<Async<List>> parts) {
  struct Whole {
    std::size_t left;
    typename Async<List>::Callback done;
    List list{};
  };
  return Async<List>::pending([parts = std::move(parts)](typename Async<List>::Callback done) mutable {
    const auto whole = std::make_shared<Whole>(Whole{parts.size(), std::move(done)});
    for (Async<List>& part : parts) {
      part.then([whole](const Result<List>& list) {
        if (!whole->done) return;
        if (!list.ok()) return std::exchange(whole->done, nullptr)(list);
        whole->list.insert(whole->list.end(), list->begin(), list->end());
        if (--whole->left == 0) whole->done(std::move(whole->list));
      });
    }
  });
}

}  // namespace discovery::base
