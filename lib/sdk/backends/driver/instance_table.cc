#include "lib/sdk/backends/driver/instance_table.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"

namespace discovery::backends {
namespace {

constexpr Duration kSnapshotInterval = std::chrono::milliseconds(1);
/// Beyond this many changes, sorting everything again is cheaper than shifting the lists for each.
constexpr std::size_t kMaxEdits = 256;

bool identity_less(const InstancePtr& a, const InstancePtr& b) {
  return std::tie(a->id, a->node, a->name) < std::tie(b->id, b->node, b->name);
}

bool same_instance(const InstancePtr& a, const InstancePtr& b) { return a == b || *a == *b; }

/// A plain copy and its destruction touch the reference count of every instance, with a cache miss each. This
/// takes over the references of `released`, an earlier version of the list, if there is one.
Instances copy_list(const Instances& list, std::unique_ptr<Instances> released) {
  constexpr std::ptrdiff_t kLookAhead = 16;  // the longest run of removed instances that is skipped
  Instances old = released ? std::move(*released) : Instances();
  Instances copy;
  copy.reserve(list.size() + kMaxEdits);
  auto next = old.begin();
  for (const auto& instance : list) {
    const auto limit = next + std::min(kLookAhead, old.end() - next);
    const auto same = std::find(next, limit, instance);
    if (same == limit) {
      copy.push_back(instance);
      continue;
    }
    copy.push_back(std::move(*same));
    next = same + 1;
  }
  return copy;
}

}  // namespace

InstancePtr InstanceTable::healthiest(std::span<const InstancePtr> duplicates) {
  return *std::min_element(
      duplicates.begin(), duplicates.end(), [](const InstancePtr& a, const InstancePtr& b) {
        return std::tie(a->health, a->address, a->port) < std::tie(b->health, b->address, b->port);
      });
}

InstanceTable::InstanceTable(const Host& host, ServiceQuery query, Emit<Instances> emit, Merge merge)
    : host_(host),
      query_(std::move(query)),
      emit_(std::move(emit)),
      merge_(merge),
      timer_(host.env.make_timer()) {}

void InstanceTable::begin_listing() {
  flush();
  ++listing_;
  in_listing_ = true;
}

const Instances& InstanceTable::set(std::string_view record, Instances instances, const Status& problem) {
  note_problem(record, problem);
  auto found = records_.lower_bound(record);
  if (found == records_.end() || found->first != record)
    found = records_.emplace_hint(found, record, Record());
  Instances old = std::move(found->second.instances);
  Instances added;
  std::size_t expected = 0;  // records mostly keep their order
  for (InstancePtr& instance : instances) {
    std::size_t tried = 0;
    const auto candidate = [&]() -> InstancePtr& { return old[(expected + tried) % old.size()]; };
    while (tried < old.size() && !(candidate() && same_instance(candidate(), instance))) ++tried;
    if (tried == old.size()) {
      added.push_back(instance);
      continue;
    }
    instance = std::exchange(candidate(), nullptr);
    expected += tried + 1;
  }
  auto next = added.begin();
  for (const InstancePtr& instance : old) {
    if (!instance) continue;
    const bool is_replaced =
        next != added.end() && !identity_less(instance, *next) && !identity_less(*next, instance);
    edit(instance, is_replaced ? *next++ : nullptr);
  }
  for (; next != added.end(); ++next) edit(nullptr, *next);
  found->second = {std::move(instances), listing_};
  return found->second.instances;
}

void InstanceTable::erase(std::string_view record) {
  const auto found = records_.find(record);
  if (found == records_.end()) return;
  note_problem(record, {});
  for (const InstancePtr& instance : found->second.instances) edit(instance, nullptr);
  records_.erase(found);
}

void InstanceTable::note_problem(std::string_view record, const Status& problem) {
  const auto found = problems_.find(record);
  if (found != problems_.end() && found->second == problem) return;
  if (found != problems_.end()) problems_.erase(found);
  if (problem.ok()) return;
  problems_.emplace(record, problem);
  host_.report_bad_record(problem);
}

void InstanceTable::edit(const InstancePtr& removed, const InstancePtr& added) {
  if (++edits_ > kMaxEdits) return;
  const InstancePtr& instance = added ? added : removed;
  const auto [first, last] = std::equal_range(all_.begin(), all_.end(), instance, identity_less);
  const auto at = static_cast<std::size_t>(first - all_.begin());
  const auto count = static_cast<std::size_t>(last - first + (added ? 1 : 0) - (removed ? 1 : 0));
  if (added && removed) {
    *std::find(first, last, removed) = added;
  } else {
    added ? all_.insert(last, added) : all_.erase(std::find(first, last, removed));
  }

  prepare_draft();
  InstancePtr shown = count == 0 ? nullptr : visible(std::span(all_).subspan(at, count));
  const auto place = std::lower_bound(draft_->begin(), draft_->end(), instance, identity_less);
  const bool was_shown = place != draft_->end() && !identity_less(instance, *place);
  if (was_shown && shown ? same_instance(*place, shown) : !was_shown && !shown) return;
  draft_changed_ = true;
  if (was_shown && shown) {
    *place = std::move(shown);
  } else {
    shown ? draft_->insert(place, std::move(shown)) : draft_->erase(place);
  }
}

void InstanceTable::rebuild() {
  all_.clear();
  for (const auto& [key, record] : records_)
    all_.insert(all_.end(), record.instances.begin(), record.instances.end());
  std::sort(all_.begin(), all_.end(), identity_less);
  draft_ = std::make_shared<Instances>();
  draft_->reserve(all_.size());
  for (auto first = all_.begin(); first != all_.end();) {
    const auto last =
        std::find_if(first, all_.end(), [&](const InstancePtr& next) { return identity_less(*first, next); });
    if (InstancePtr shown = visible({first, last})) draft_->push_back(std::move(shown));
    first = last;
  }
  draft_changed_ = !latest_.value || !std::equal(draft_->begin(), draft_->end(), latest_.value->begin(),
                                                 latest_.value->end(), same_instance);
}

InstancePtr InstanceTable::visible(std::span<const InstancePtr> duplicates) const {
  InstancePtr instance = duplicates.size() == 1 ? duplicates.front() : merge_(duplicates);
  const auto has_tag = [&](const std::string& wanted) {
    return std::any_of(instance->tags.begin(), instance->tags.end(),
                       [&](const std::string& tag) { return base::equal_ignoring_case(tag, wanted); });
  };
  if (query_.passing_only && instance->health != Health::kPassing && !instance->is_protected) return nullptr;
  return std::all_of(query_.tags.begin(), query_.tags.end(), has_tag) ? instance : nullptr;
}

void InstanceTable::prepare_draft() {
  if (!draft_)
    draft_ = latest_.value ? lists_.share(copy_list(*latest_.value, lists_.take()))
                           : std::make_shared<Instances>();
}

void InstanceTable::commit(Index index, const Status& stale) {
  if (std::exchange(in_listing_, false)) {
    for (auto at = records_.begin(); at != records_.end();) {
      const auto& [key, record] = *at++;
      if (record.listing != listing_) erase(key);
    }
  }
  latest_.index = index;
  latest_.stale = stale;
  if (std::exchange(due_, true)) return;
  const Duration left = next_emit_ - host_.env.clock().monotonic();
  left <= Duration::zero() ? flush() : timer_->start(left, [this] { flush(); });
}

void InstanceTable::fail(const Status& cause) {
  flush();
  emit_(cause);
}

void InstanceTable::flush() {
  if (!std::exchange(due_, false)) return;
  timer_->cancel();
  if (std::exchange(edits_, 0) > kMaxEdits || !latest_.value) rebuild();
  std::shared_ptr<const Instances> previous;  // freed after the new list is out
  if (std::exchange(draft_changed_, false)) {
    previous = std::exchange(latest_.value, std::exchange(draft_, nullptr));
    next_emit_ = host_.env.clock().monotonic() + kSnapshotInterval;
  }
  latest_.bad_record = all_.empty() && !problems_.empty() ? problems_.begin()->second : Status();
  emit_(latest_);
  if (!draft_) host_.env.post(lifetime_.guard([this] { prepare_draft(); }));
}

}  // namespace discovery::backends
