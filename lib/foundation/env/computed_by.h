#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include <discovery/async.h>

#include "lib/foundation/env/env.h"

namespace discovery::env {

// With -O2, GCC 16 loses track of which member of the Result's union is active once it inlines the callback.
#pragma GCC diagnostic push
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif

/// Runs `work` on one of `workers` and completes on the loop with its result, or with their refusal.
template <class T>
Async<T> computed_by(Workers& workers, std::function<Result<T>()> work) {
  return Async<T>::pending([&workers, work = std::move(work)](typename Async<T>::Callback done) mutable {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    const auto waiter = std::make_shared<typename Async<T>::Callback>(std::move(done));
    const Status begun = workers.run([result, work = std::move(work)] { *result = work(); },
                                     [result, waiter] { (*waiter)(std::move(**result)); });
    if (!begun.ok()) (*waiter)(begun);
  });
}

#pragma GCC diagnostic pop

}  // namespace discovery::env
