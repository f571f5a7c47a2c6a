#include "lib/cluster/server/requests/request_metrics.h"

#include <utility>

#include "lib/foundation/base/and_then.h"
#include "lib/model/command_rules.h"

namespace discovery::server {

metrics::Series* RequestMetrics::declare(std::string_view name, metrics::Kind kind) {
  return registry_ == nullptr || name.empty() ? nullptr : registry_->declare(kind, name);
}

RequestMetrics::Timers RequestMetrics::declare_timers() {
  Timers timers{};
  for (std::size_t at = 0; at < timers.size(); ++at) timers[at] = declare(model::timer_of_command(at));
  return timers;
}

void RequestMetrics::record(metrics::Series* timer, Duration began) {
  const double elapsed = metrics::to_milliseconds(registry_->clock().monotonic() - began);
  registry_->add(applies_);
  registry_->add(commit_, elapsed);
  registry_->add(timer, elapsed);
}

Async<model::Outcome> RequestMetrics::time_write(const model::Command& command, Duration began,
                                                 Async<model::Outcome> proposal) {
  if (registry_ == nullptr) return proposal;
  metrics::Series* const timer = timers_[command.index()];
  if (proposal.ready()) {
    record(timer, began);
    return proposal;
  }
  return base::observed(std::move(proposal),
                        [this, timer, began] { return [this, timer, began] { record(timer, began); }; });
}

}  // namespace discovery::server
