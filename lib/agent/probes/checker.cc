#include "lib/agent/probes/checker.h"

#include <utility>

namespace discovery::health {

void Checker::add(const model::CheckSpec& spec, std::size_t max_output, Duration first_within) {
  auto probe = make_probe(world(), spec, max_output);
  if (!probe) return remove(spec.id);
  insert(spec.id, std::move(probe), spec.interval, Thresholds(spec), spec.kind() == model::CheckKind::kScript,
         first_within);
}

}  // namespace discovery::health
