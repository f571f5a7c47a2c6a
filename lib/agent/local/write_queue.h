#pragma once

#include <functional>
#include <list>
#include <optional>
#include <utility>

#include <discovery/async.h>

#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::agent {

/// Starts writes in their order of arrival, although their verifications run concurrently. Otherwise one that
/// has waited could undo a later one. Threads: the loop's.
class WriteQueue {
 public:
  using Change = std::function<Async<Unit>()>;

  /// Runs `change` once `verification` has succeeded and all earlier writes have started or failed.
  Async<Unit> add(Async<Unit> verification, Change change) {
    if (writes_.empty() && verification.ready())
      return base::and_then_at_once<Unit>(std::move(verification),
                                          [change = std::move(change)](Unit) { return change(); });
    return Async<Unit>::pending([this, verification = std::move(verification),
                                 change = std::move(change)](Async<Unit>::Callback done) mutable {
      Write* const write = &writes_.emplace_back(Write{std::move(change), std::move(done)});
      verification.then(lifetime_.guard([this, write](const Result<Unit>& result) {
        write->verdict = result.status();
        advance();
      }));
    });
  }

 private:
  struct Write {
    Change change;
    Async<Unit>::Callback done;
    std::optional<Status> verdict{};
  };

  void advance() {
    while (!writes_.empty() && writes_.front().verdict) {
      Write write = std::move(writes_.front());
      writes_.pop_front();
      write.verdict->ok() ? write.change().then(std::move(write.done)) : write.done(*write.verdict);
    }
  }

  std::list<Write> writes_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::agent
