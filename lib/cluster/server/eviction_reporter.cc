#include "lib/cluster/server/eviction_reporter.h"

#include <string>

#include "lib/foundation/base/strings.h"

namespace discovery::server {

EvictionReporter::EvictionReporter(env::Env& env, metrics::Registry* registry)
    : env_(env),
      registry_(registry),
      evicted_(registry == nullptr ? nullptr
                                   : registry->declare(metrics::Kind::kCounter, "kv.history.evicted")) {}

void EvictionReporter::report(Index index, const state::Aftermath::Eviction& eviction) {
  if (registry_ != nullptr) registry_->add(evicted_, static_cast<double>(eviction.versions));
  if (!(eviction.overflowed ? overflows_ : routine_).allow(env_.clock().monotonic())) return;
  env_.log().write(Level::kWarn, "leader",
                   "the key history of " + base::go_quote(eviction.prefix) + " is at its MaxBytes: index " +
                       std::to_string(index) + " evicted " + std::to_string(eviction.versions) + " versions" +
                       (eviction.overflowed
                            ? "; all earlier history is gone, and this change cannot be rolled back in full"
                            : ""));
}

}  // namespace discovery::server
