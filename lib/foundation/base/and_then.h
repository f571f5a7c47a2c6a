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
