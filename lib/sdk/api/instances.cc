#include "lib/sdk/api/instances.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include <discovery/registry.h>

namespace discovery::api {
namespace {

Health worst_health(const model::CheckServiceNode& row) {
  Health worst = Health::kPassing;
  for (const model::CheckPtr& check : row.checks) worst = std::max(worst, health_of_check(*check));
  return worst;
}

std::uint16_t to_port(std::int64_t port) {
  return static_cast<std::uint16_t>(std::clamp<std::int64_t>(port, 0, 65535));
}

std::uint32_t weight_of(const model::Weights& weights, Health health) {
  if (health != Health::kPassing && health != Health::kWarning) return 0;
  const std::int64_t weight = health == Health::kPassing ? weights.passing : weights.warning;
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(weight, 0, 65535));
}

}  // namespace

Labels to_labels(const model::Labels& labels) {
  Labels result;
  for (const auto& [name, value] : labels) result.emplace_hint(result.end(), name, value);
  return result;
}

Health health_of_check(const model::HealthCheck& check) {
  if (check.is_maintenance()) return Health::kMaintenance;
  if (check.status == model::kCritical) return Health::kCritical;
  return check.status == model::kWarning ? Health::kWarning : Health::kPassing;
}

Instance to_instance(const model::CheckServiceNode& row) {
  Instance instance;
  instance.node = row.node->name.str();
  instance.id = row.service->id.str();
  instance.name = row.service->name.str();
  instance.datacenter = row.node->datacenter.str();
  instance.peer = row.service->peer.str();
  instance.address = row.service->address.empty() ? row.node->address.str() : row.service->address.str();
  instance.port = to_port(row.service->port);
  instance.health = worst_health(row);
  instance.is_protected = row.is_protected;
  const bool as_passing = row.is_protected && instance.health == Health::kCritical;
  instance.weight = weight_of(row.service->weights, as_passing ? Health::kPassing : instance.health);
  for (const model::Text& tag : row.service->tags) instance.tags.push_back(tag.str());
  instance.meta = to_labels(row.service->meta);
  for (const auto& [tag, at] : row.service->tagged_addresses)
    instance.tagged_addresses[tag] = {at.address, to_port(at.port)};
  return instance;
}

}  // namespace discovery::api

namespace discovery::inline v0 {
namespace {

auto identity(const Instance& instance) {
  return std::tie(instance.peer, instance.datacenter, instance.node, instance.id);
}

/// `after` against a list in another order.
void diff_by_key(const Instances& before, const Instances& after,
                 Changes<std::shared_ptr<const Instance>>& changes) {
  Instances old = before;
  Instances now = after;
  const auto by_identity = [](const auto& a, const auto& b) { return identity(*a) < identity(*b); };
  std::sort(old.begin(), old.end(), by_identity);
  std::sort(now.begin(), now.end(), by_identity);
  auto at = old.begin();
  for (const auto& instance : now) {
    for (; at != old.end() && identity(**at) < identity(*instance); ++at) changes.removed.push_back(*at);
    if (at == old.end() || identity(**at) != identity(*instance)) {
      changes.added.push_back(instance);
      continue;
    }
    if (*at != instance && !(**at == *instance)) changes.updated.push_back(instance);
    ++at;
  }
  changes.removed.insert(changes.removed.end(), at, old.end());
}

}  // namespace

Changes<std::shared_ptr<const Instance>> diff(const Instances& before, const Instances& after) {
  // What both begin and end with is the larger part of long lists, and the same objects.
  const auto head = std::mismatch(before.begin(), before.end(), after.begin(), after.end());
  const auto tail = std::mismatch(before.rbegin(), std::make_reverse_iterator(head.first), after.rbegin(),
                                  std::make_reverse_iterator(head.second));
  Changes<std::shared_ptr<const Instance>> changes;
  diff_by_key(Instances(head.first, tail.first.base()), Instances(head.second, tail.second.base()), changes);
  return changes;
}

}  // namespace discovery::inline v0
