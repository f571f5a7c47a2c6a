#include "tests/unit/simulation/cluster/freshness.h"

#include <iterator>

namespace discovery::node {

void Freshness::record(const Operation& operation, Duration now) {
  if (!has_seen(operation.value)) current_.emplace(operation.value, operation.ended);
  if (operation.kind == Operation::Kind::kStaleRead) return;
  for (auto next = current_.begin(); next != current_.end();) {
    const bool overwritten = next->first != operation.value && next->second < operation.began;
    if (overwritten) outdated_.emplace(next->first, now);
    next = overwritten ? current_.erase(next) : std::next(next);
  }
}

std::optional<Duration> Freshness::outdated_since(const std::string& value) const {
  const auto found = outdated_.find(value);
  return found == outdated_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace discovery::node
