#pragma once

#include <atomic>
#include <cstdint>

#include <discovery/env.h>

#include "lib/cluster/state/store.h"
#include "lib/model/answer.h"

namespace discovery::query {

/// Which health results are out of date although the state is current, because the servers do not run their
/// checks or cannot commit the results; see model::has_frozen_health(). Threads: safe, with one writer.
class FrozenHealth {
 public:
  enum class Scope : std::uint8_t {
    kNone,
    kAgentless,             ///< results that list such a check, unless it is critical
    kAgentlessAndExternal,  ///< likewise, unless the external checks are released
    kAll,                   ///< also those that may omit a recovered instance
  };

  /// The arguments outlive it.
  FrozenHealth(const state::Store& store, Clock& clock) : store_(store), clock_(clock) {}

  /// `since` is monotonic. Returns the previous scope.
  Scope set(Scope scope, Duration since) {
    if (scope != Scope::kNone) since_ = since;
    return scope_.exchange(scope);
  }
  bool covers(const model::Value& value) const { return covers(scope_, value); }
  bool covers(Scope scope, const model::Value& value) const;
  /// Raises Meta::last_contact to the age of the statuses, if they are frozen.
  void add_age(model::Answer& answer) const;

 private:
  const state::Store& store_;
  Clock& clock_;
  std::atomic<Scope> scope_ = Scope::kNone;
  std::atomic<Duration> since_{Duration::zero()};
};

}  // namespace discovery::query
