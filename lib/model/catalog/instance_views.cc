#include "lib/model/catalog/instance_views.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::model {
namespace {

/// Shorter views are copied.
constexpr std::size_t kMinReusedInstances = 64;
/// A released view that is older than this many versions is not reused.
constexpr std::size_t kMaxViewSteps = 8;

/// Applies edits in place, from the last one, so that earlier positions stay valid.
template <class T>
void splice(std::vector<T>& list, const std::vector<ListEdit>& edits, const std::vector<T>& inserted) {
  auto source = inserted.end();
  for (auto edit = edits.rbegin(); edit != edits.rend(); ++edit) {
    const auto removed = static_cast<std::ptrdiff_t>(edit->removed);
    const auto added = static_cast<std::ptrdiff_t>(edit->inserted);
    const std::ptrdiff_t replaced = std::min(removed, added);
    source -= added;
    const auto rest = std::copy_n(source, replaced, list.begin() + static_cast<std::ptrdiff_t>(edit->at));
    list.insert(list.erase(rest, rest + (removed - replaced)), source + replaced, source + added);
  }
}

using InstanceName = std::pair<std::string_view, std::string_view>;

/// Hands out the objects of an earlier view for instances that are equal.
class InstancePool {
 public:
  /// `instance` outlives the pool.
  void add(const std::shared_ptr<const Instance>& instance) {
    known_.emplace(InstanceName(instance->node, instance->id), &instance);
  }
  std::shared_ptr<const Instance> share(Instance fresh) const {
    const auto found = known_.find({fresh.node, fresh.id});
    if (found != known_.end() && **found->second == fresh) return *found->second;
    return std::make_shared<const Instance>(std::move(fresh));
  }

 private:
  std::unordered_map<InstanceName, const std::shared_ptr<const Instance>*, base::StringPairHash> known_;
};

}  // namespace

std::shared_ptr<const Instances> InstanceViews::next(const CheckServiceNodes& rows, const Convert& convert) {
  const std::optional<HealthEdits> change = find_edits(rows_, rows);
  if (!change) {
    steps_.clear();
    publish(convert_all(rows, convert));
  } else if (!change->edits.empty()) {
    Step step = convert_edits(*change, convert);
    Instances instances = copy_of_view();
    splice(instances, step.edits, step.inserted);
    if (steps_.size() == kMaxViewSteps) steps_.erase(steps_.begin());
    steps_.push_back(std::move(step));
    publish(std::move(instances));
  }
  rows_ = rows;
  return view_;
}

InstanceViews::Step InstanceViews::convert_edits(const HealthEdits& change, const Convert& convert) {
  std::size_t counted = 0;
  std::size_t position = 0;
  const auto position_of = [&](std::size_t row) {
    position += static_cast<std::size_t>(std::count(shown_.data() + counted, shown_.data() + row, 1));
    counted = row;
    return position;
  };
  Step step;
  InstancePool removed;
  for (const ListEdit& edit : change.edits) {
    const std::size_t first = position_of(edit.at);
    const std::size_t last = position_of(edit.at + edit.removed);
    step.edits.push_back({.at = first, .removed = last - first});
    for (std::size_t at = first; at < last; ++at) removed.add((*view_)[at]);
  }
  std::vector<char> shown;
  auto row = change.inserted.begin();
  for (std::size_t number = 0; number < change.edits.size(); ++number) {
    for (std::size_t left = change.edits[number].inserted; left > 0; --left) {
      std::optional<Instance> instance = convert(*row++);
      shown.push_back(instance ? 1 : 0);
      if (!instance) continue;
      step.inserted.push_back(removed.share(*std::move(instance)));
      ++step.edits[number].inserted;
    }
  }
  splice(shown_, change.edits, shown);
  return step;
}

Instances InstanceViews::convert_all(const CheckServiceNodes& rows, const Convert& convert) {
  InstancePool earlier;
  for (const std::shared_ptr<const Instance>& instance : *view_) earlier.add(instance);
  Instances instances;
  instances.reserve(rows.size());
  shown_.clear();
  for (const CheckServiceNode& row : rows) {
    std::optional<Instance> instance = convert(row);
    shown_.push_back(instance ? 1 : 0);
    if (instance) instances.push_back(earlier.share(*std::move(instance)));
  }
  return instances;
}

Instances InstanceViews::copy_of_view() {
  const std::unique_ptr<View> old = released_.take();
  if (!old || version_ - old->version > steps_.size()) return *view_;
  for (std::size_t at = steps_.size() - (version_ - old->version); at < steps_.size(); ++at)
    splice(old->instances, steps_[at].edits, steps_[at].inserted);
  return std::move(old->instances);
}

void InstanceViews::publish(Instances instances) {
  ++version_;
  if (instances.size() < kMinReusedInstances) {
    steps_.clear();
    released_ = {};
    view_ = std::make_shared<const Instances>(std::move(instances));
    return;
  }
  const std::shared_ptr<View> view = released_.share({std::move(instances), version_});
  view_ = std::shared_ptr<const Instances>(view, &view->instances);
}

}  // namespace discovery::model
