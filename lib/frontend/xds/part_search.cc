#include "lib/frontend/xds/part_search.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::xds {

namespace {

/// Positions in a message change when a part before them is left out.
std::string without_digits(std::string text) {
  std::erase_if(text, base::is_digit);
  return text;
}

}  // namespace

PartSearch::PartSearch(Keys parts, const Keys& proven, const Faults& known, bool hurry)
    : parts_(std::move(parts)), proven_(proven.begin(), proven.end()), hurry_(hurry) {
  for (const std::string& key : parts_) {
    if (const auto fault = known.find(key); fault != known.end()) faults_.insert(*fault);
  }
  trials_.emplace_back();
  plan_trials();
  prepare_trial();
}

void PartSearch::plan_trials() {
  Keys all, fresh, old;
  for (const std::string& key : parts_) {
    if (faults_.contains(key)) continue;
    all.push_back(key);
    (proven_.contains(key) ? old : fresh).push_back(key);
  }
  add_single_trials(fresh);
  if (fresh.size() > 1) trials_.push_back(fresh);
  add_single_trials(old);
  if (all.size() > 1 && !old.empty()) trials_.push_back(all);
}

/// Inner parts first: less is lost without them.
void PartSearch::add_single_trials(const Keys& keys) {
  if (keys.size() > (hurry_ ? 1 : kMaxSingleTrials)) return;
  for (auto key = keys.rbegin(); key != keys.rend(); ++key) trials_.push_back({*key});
}

void PartSearch::on_verdict(const Status& verdict) {
  std::deque<Keys>& queue = trials_.empty() ? doubtful_ : trials_;
  const Keys tried = std::move(queue.front());
  queue.pop_front();
  if (&queue == &doubtful_) {
    for (const std::string& key : tried) faults_.erase(key);
    if (!verdict.ok()) blame(tried, verdict.message());
  } else if (verdict.ok()) {
    trials_.clear();
    blame(tried, reason_);
  } else {
    if (tried.empty()) reason_ = verdict.message();
    // The client reports only its first error, so another one means that this part caused that.
    if (tried.size() == 1 && without_digits(verdict.message()) != without_digits(reason_)) {
      faults_[tried.front()] = std::exchange(reason_, verdict.message());
      trials_.clear();
      plan_trials();
    }
    failed_ = trials_.empty();
  }
  prepare_trial();
}

void PartSearch::retry() {
  for (const std::string& key : parts_) {
    if (faults_.contains(key)) doubtful_.push_back({key});
  }
  prepare_trial();
}

void PartSearch::blame(const Keys& keys, const std::string& reason) {
  if (keys.size() == 1) faults_[keys.front()] = reason;
  if (keys.size() <= 1) return;
  const auto middle = keys.begin() + std::ssize(keys) / 2;
  doubtful_.emplace_front(middle, keys.end());
  doubtful_.emplace_front(keys.begin(), middle);
}

void PartSearch::prepare_trial() {
  off_.clear();
  for (const auto& [key, reason] : faults_) off_.insert(key);
  if (!trials_.empty()) off_.insert(trials_.front().begin(), trials_.front().end());
  if (doubtful_.empty()) return;
  for (const Keys& group : doubtful_) off_.insert(group.begin(), group.end());
  for (const std::string& key : doubtful_.front()) off_.erase(key);
}

}  // namespace discovery::xds
