#include "lib/agent/agentless/check_index.h"

#include <utility>

namespace discovery::agentless {

CheckIndex::CheckIndex(env::Env& env, const state::Store& store, const Policy& policy, Changed changed)
    : store_(store), policy_(policy), changed_(std::move(changed)), timer_(env.make_timer()) {}

void CheckIndex::refresh(const std::string& key) {
  std::optional<Check> check = find(key);
  invalid_.erase(key);
  refused_.erase(key);
  total_ = total_ - load_of(key);
  if (!check) {
    if (loads_.erase(key) > 0) changed_(key, nullptr);
    return;
  }
  // A check may predate the settings, or come from a transaction.
  if (const Status refusal = policy_.permit(check->spec); !refusal.ok()) {
    check->is_permitted = false;
    refused_.emplace(key, Status(refusal.code(), "node " + check->record->node + ": " + refusal.message()));
  }
  total_ = total_ + (loads_[key] = Load::of(check->spec));
  changed_(key, &*check);
}

void CheckIndex::invalidate(const std::string& key) {
  invalid_.insert(key);
  wake();
}

void CheckIndex::rescan() {
  scan_from_.emplace();
  wake();
}

void CheckIndex::reload() {
  is_behind_ = true;
  rescan();
}

void CheckIndex::await_backlog() {
  work();
  is_behind_ = is_behind_ || !invalid_.empty();
}

bool CheckIndex::catch_up() {
  if (is_behind_) work();
  return !is_behind_;
}

std::optional<Check> CheckIndex::find(const std::string& key) const {
  const state::Snapshot state = store_.snapshot();
  const auto* leaf = state.table<state::CheckTable>().find(key);
  auto definition = leaf != nullptr ? state::find_definition(state, *leaf->value()) : std::nullopt;
  if (!definition) return std::nullopt;
  return Check{leaf->value(), std::move(definition->spec), definition->defined, definition->is_external};
}

Load CheckIndex::load_of(const std::string& key) const {
  const auto found = loads_.find(key);
  return found != loads_.end() ? found->second : Load();
}

Status CheckIndex::health() const {
  std::string causes;
  if (!refused_.empty()) {
    causes = "checks that this server cannot run: " + std::to_string(refused_.size()) + ", such as on " +
             refused_.begin()->second.message();
  }
  if (const Status limit = policy_.permit({}, total_); !limit.ok())
    causes += std::string(causes.empty() ? "" : "; ") + "new checks are refused, because " + limit.message();
  return causes.empty() ? Status() : Status(Code::kFailedPrecondition, causes);
}

void CheckIndex::wake() {
  if (!std::exchange(awake_, true)) timer_->start(Duration::zero(), [this] { work(); });
}

void CheckIndex::work() {
  awake_ = false;
  for (std::size_t count = 0; count < kSlice && !invalid_.empty(); ++count)
    refresh(std::string(*invalid_.begin()));
  if (scan_from_) scan_slice();
  if (scan_from_ || !invalid_.empty()) return wake();
  is_behind_ = false;
}

/// Visits the keys of the state and of this index in order, because a restore may have removed checks.
void CheckIndex::scan_slice() {
  std::set<std::string> keys;
  store_.snapshot().table<state::CheckTable>().scan_from("", *scan_from_, [&](const auto& leaf) {
    keys.emplace(leaf.key());
    return keys.size() <= kSlice;
  });
  auto at = loads_.lower_bound(*scan_from_);
  for (std::size_t count = 0; count <= kSlice && at != loads_.end(); ++count, ++at) keys.insert(at->first);
  auto next = keys.begin();
  for (std::size_t count = 0; count < kSlice && next != keys.end(); ++count) refresh(*next++);
  scan_from_ = next != keys.end() ? std::optional(*next) : std::nullopt;
}

}  // namespace discovery::agentless
