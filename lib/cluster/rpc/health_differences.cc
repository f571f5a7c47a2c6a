#include "lib/cluster/rpc/health_differences.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::rpc {
namespace {

const model::CheckServiceNodes& rows_of(const model::SharedAnswer& answer) {
  return std::get<model::CheckServiceNodes>(answer.value());
}

/// The usual order of an answer. In any other order, some common rows are kept.
std::pair<std::string, std::string> sort_key(const model::CheckServiceNode& row) {
  return {base::to_lower(row.node->name), base::to_lower(row.service->id)};
}

}  // namespace

HealthDifferences::Comparison HealthDifferences::compare(const Rows& before, const Rows& after) {
  const model::CheckServiceNodes& first = rows_of(*before);
  const model::CheckServiceNodes& second = rows_of(*after);
  model::CheckServiceNodes old_rows, new_rows;
  for (auto a = first.begin(), b = second.begin();;) {
    std::tie(a, b) = std::mismatch(a, first.end(), b, second.end(), same_records);
    if (a == first.end() && b == second.end()) break;
    if (old_rows.size() + new_rows.size() == kMaxDifferent) return {before, after};
    if (b == second.end() || (a != first.end() && sort_key(*a) <= sort_key(*b))) {
      old_rows.push_back(*a++);
    } else {
      new_rows.push_back(*b++);
    }
  }
  return {before, after, std::make_shared<const model::SharedAnswer>(std::move(old_rows)),
          std::make_shared<const model::SharedAnswer>(std::move(new_rows))};
}

void HealthDifferences::reduce(model::Answer& before, model::Answer& after) {
  if (std::max(rows_of(*before.shared).size(), rows_of(*after.shared).size()) > kMaxCompared) return;
  const auto is = [](const auto& weak, const Rows& rows) {
    return !weak.owner_before(rows) && !rows.owner_before(weak);
  };
  auto found = std::find_if(recent_.begin(), recent_.end(), [&](const Comparison& each) {
    return is(each.before, before.shared) && is(each.after, after.shared);
  });
  if (found == recent_.end()) {
    std::erase_if(recent_, [](const Comparison& each) { return each.before.expired(); });
    if (recent_.size() == kMaxRemembered) recent_.pop_back();
    recent_.push_front(compare(before.shared, after.shared));
    found = recent_.begin();
  }
  if (!found->old_rows) return;
  before.shared = found->old_rows;
  after.shared = found->new_rows;
}

}  // namespace discovery::rpc
