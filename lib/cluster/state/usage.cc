#include "lib/cluster/state/usage.h"

#include <string>
#include <string_view>

namespace discovery::state {
namespace {

constexpr std::string_view kNative = "connect-native";
constexpr std::string_view kKinds[] = {"api-gateway", "connect-proxy", "ingress-gateway", "mesh-gateway",
                                       "terminating-gateway"};

std::string usage_row(std::string_view of) { return std::string(kUsageRows).append(of); }

void add(Transaction& tx, std::string_view of, int by) {
  const std::string row = usage_row(of);
  const Index count = tx.index(row) + static_cast<Index>(by);
  if (count == 0) {
    tx.drop(row);
  } else {
    tx.set(row, count);
  }
}

}  // namespace

void count_usage(Transaction& tx, const model::ServiceInstance& instance, int by) {
  if (!instance.kind.empty()) add(tx, instance.kind, by);
  if (instance.connect.native) add(tx, kNative, by);
}

model::Counts usage_counts(const Snapshot& snapshot, std::size_t instances) {
  const auto count_of = [&](std::string_view of) {
    return static_cast<std::size_t>(snapshot.index(usage_row(of)));
  };
  model::Counts counts;
  std::size_t plain = instances;
  for (const std::string_view kind : kKinds) {
    counts.push_back({kind, count_of(kind)});
    plain -= counts.back().number;
  }
  counts.push_back({kNative, count_of(kNative)});
  // The servers' own instances, of which there are few, are nobody's service.
  snapshot.table<InstanceTable>().scan(table_key({model::kConsulService, ""}), [&](const auto& leaf) {
    if (leaf.value()->name == model::kConsulService && leaf.value()->kind.empty()) --plain;
  });
  counts.push_back({"billable", plain});
  return counts;
}

}  // namespace discovery::state
