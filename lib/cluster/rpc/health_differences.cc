#include "lib/cluster/rpc/health_differences.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/model/list_edit.h"

namespace discovery::rpc {
namespace {

const model::CheckServiceNodes& rows_of(const model::SharedAnswer& answer) {
  return std::get<model::CheckServiceNodes>(answer.value());
}

}  // namespace

HealthDifferences::Comparison HealthDifferences::compare(const Rows& before, const Rows& after) {
  std::optional<model::HealthEdits> change = model::find_edits(rows_of(*before), rows_of(*after));
  if (!change) return {before, after};
  model::CheckServiceNodes removed;
  for (const model::ListEdit& edit : change->edits)
    removed.append(rows_of(*before), edit.at, edit.at + edit.removed);
  return {before, after, std::make_shared<const model::SharedAnswer>(std::move(removed)),
          std::make_shared<const model::SharedAnswer>(std::move(change->inserted)),
          std::make_shared<Encoded>()};
}

std::shared_ptr<HealthDifferences::Encoded> HealthDifferences::reduce(model::Answer& before,
                                                                      model::Answer& after) {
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
  if (!found->old_rows) return nullptr;
  before.shared = found->old_rows;
  after.shared = found->new_rows;
  return found->encoded;
}

}  // namespace discovery::rpc
