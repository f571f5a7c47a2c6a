#pragma once

#include <memory>
#include <utility>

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

}  // namespace discovery::base
