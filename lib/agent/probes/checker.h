#pragma once

#include <cstddef>

#include "lib/agent/health/scheduler.h"
#include "lib/agent/probes/probes.h"

namespace discovery::health {

/// A scheduler that also runs the checks of Consul's check definitions.
class Checker : public Scheduler {
 public:
  using Scheduler::add;
  using Scheduler::Scheduler;

  /// Runs a check, instead of the one that had its id. `spec.id` must be set. Nothing runs for kinds without
  /// a probe. The first run comes within one interval, or within `first_within` if that is shorter.
  void add(const model::CheckSpec& spec, std::size_t max_output, Duration first_within = Duration::max());
};

}  // namespace discovery::health
