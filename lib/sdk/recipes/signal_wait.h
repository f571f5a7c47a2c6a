#pragma once

#include <functional>
#include <memory>
#include <stop_token>

#include <discovery/async.h>

namespace discovery::recipes {

/// A stoppable operation that completes with `result()` on `executor`, once `signal` has a stop request.
/// REQUIRES: it will get one.
Async<Unit> wait_for_signal(std::stop_token signal, const std::shared_ptr<Executor>& executor,
                            std::function<Result<Unit>()> result);

}  // namespace discovery::recipes
