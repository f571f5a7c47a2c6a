#include "lib/cluster/server/lock_delays.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <set>
#include <utility>

namespace discovery::server {
namespace {

constexpr std::size_t kMaxEndingDelays = 256;
constexpr Duration kDelayEndRetry = std::chrono::seconds(1);

}  // namespace

LockDelays::LockDelays(env::Env& env, const state::Store& state, Propose propose)
    : env_(env), state_(state), propose_(std::move(propose)), timer_(env.make_timer()) {}

void LockDelays::on_commit(Index index, const state::Aftermath& aftermath) {
  // Consul and earlier releases log no end of a delay, but a new holder proves it.
  for (const auto& [key, held] : aftermath.locks) {
    if (held) by_key_.erase(key);
  }
  if (aftermath.delays.empty()) return;
  for (state::DelayRecord& record : state::delay_records(state_.snapshot(), index)) start(std::move(record));
  arm();
}

void LockDelays::on_restore() {
  for (state::DelayRecord& record : untimed()) start(std::move(record));
  arm();
}

void LockDelays::lead(bool leads) {
  if (std::exchange(leads_, leads) || !leads) return;
  const state::Snapshot snapshot = state_.snapshot();
  for (auto delay = running_.begin(); delay != running_.end();) {
    const bool ended = snapshot.table<state::SystemMetadataTable>().find(delay->second.row) == nullptr;
    delay = ended ? erase(delay) : std::next(delay);
  }
  // These ran out while another server led.
  for (state::DelayRecord& record : untimed()) start({std::move(record.row)});
  arm();
}

bool LockDelays::holds(std::string_view key) const {
  const auto [first, last] = by_key_.equal_range(key);
  return std::any_of(first, last,
                     [this](const auto& each) { return each.second->first > env_.clock().monotonic(); });
}

std::vector<state::DelayRecord> LockDelays::untimed() const {
  std::set<std::string_view> timed;
  for (const auto& [end, record] : running_) timed.insert(record.row);
  std::vector<state::DelayRecord> records = state::delay_records(state_.snapshot());
  std::erase_if(records, [&](const state::DelayRecord& record) { return timed.contains(record.row); });
  return records;
}

void LockDelays::start(state::DelayRecord record) {
  const Duration end = env_.clock().monotonic() + record.delay;
  const auto delay = running_.emplace(end, std::move(record));
  const state::Snapshot snapshot = state_.snapshot();
  for (const std::string& key : delay->second.keys) {
    if (snapshot.table<state::HolderTable>().find(key) == nullptr) by_key_.emplace(key, delay);
  }
}

LockDelays::Running::iterator LockDelays::erase(Running::iterator delay) {
  for (const std::string& key : delay->second.keys) {
    const auto [first, last] = by_key_.equal_range(key);
    const auto own = std::find_if(first, last, [delay](const auto& each) { return each.second == delay; });
    if (own != last) by_key_.erase(own);
  }
  return running_.erase(delay);
}

void LockDelays::arm() {
  if (running_.empty() || ending_ >= kMaxEndingDelays) return timer_->cancel();
  timer_->start(std::max(running_.begin()->first - env_.clock().monotonic(), Duration::zero()),
                [this] { expire(); });
}

void LockDelays::expire() {
  const Duration now = env_.clock().monotonic();
  for (std::size_t count = ending_;
       count < kMaxEndingDelays && !running_.empty() && running_.begin()->first <= now; ++count) {
    const std::string row = std::move(running_.begin()->second.row);
    erase(running_.begin());
    if (leads_) log_end(row);
  }
  arm();
}

void LockDelays::log_end(const std::string& row) {
  ++ending_;
  propose_(model::SystemMetadataCommand{row, ""})
      .then(lifetime_.guard([this, row](const Result<model::Outcome>& outcome) {
        --ending_;
        if (!outcome.ok()) start({row, kDelayEndRetry});
        arm();
      }));
}

}  // namespace discovery::server
