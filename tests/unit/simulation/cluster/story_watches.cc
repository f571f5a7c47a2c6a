// Watches that last as long as their agent, and the checks that outdated results are reported as such.

#include <algorithm>

#include "tests/unit/simulation/cluster/story.h"

namespace discovery::node {

void Story::Watch::on_answer(const model::Answer& answer) {
  value = register_value(answer);
  story->note(at, what + " shows \"" + *value + "\" at index " + std::to_string(answer.meta.index));
  if (std::exchange(failed, !answer.meta.live)) excused_at = story->now();
  if (story->rewinding_ || failed || story->freshness_[key].has_seen(*value)) return;
  const std::int64_t moment = ++story->moment_;
  story->record_read(key, {Operation::Kind::kStaleRead, *value, moment, moment, what});
}

void Story::Watch::on_error(const Status& status) {
  failed = true;
  story->note(at, what + " reports: " + status.message());
}

/// Each server, three client agents and one agent of dc2 have a watch in each mode, and one of the era.
void Story::open_watches(std::size_t at) {
  if (at > kSteady + 2 && at != kFar + 1) return;
  Observer& observer = observers_.try_emplace(at, fleet_.agent(at)).first->second;
  const auto open = [&](const std::string& key, std::string_view mode) {
    if (!options_.reads.contains("watch") || !options_.reads.contains(mode)) return;
    Watch& watch = observer.watches.emplace_back();
    watch.story = this;
    watch.at = at;
    watch.key = key;
    watch.what = "a " + std::string(mode) + " watch of key " + key + " at " + name_of(at);
    watch.excused_at = now();
    model::Read how = read_options(mode);
    if (draw(2) == 0) how.pace = 1s;
    watch.handle = fleet_.backend(at).watch(read_query(key), how, watch);
  };
  for (const std::string_view mode : {"default", "consistent", "stale"}) open(any_key(), mode);
  open(kEra, any_read_mode());
}

/// Since when a watch shows no current value and reports no error; nothing if it does either.
std::optional<Duration> Story::behind_since(const Watch& watch) {
  if (watch.failed) return std::nullopt;
  const Freshness& freshness = freshness_[watch.key];
  if (!watch.value || !freshness.has_seen(*watch.value)) return std::max(watch.excused_at, history_began_);
  const std::optional<Duration> outdated = freshness.outdated_since(*watch.value);
  return outdated ? std::optional(std::max(*outdated, watch.excused_at)) : std::nullopt;
}

/// Runs throughout a story, whatever faults there are.
void Story::check_watches() {
  watch_timer_->start(500ms, [this] { check_watches(); });
  for (auto& [at, observer] : observers_) {
    for (Watch& watch : observer.watches) {
      if (!awake(at) || rewinding_ || !fleet_.failure(at).empty()) watch.excused_at = now();
      const Duration lag = now() - behind_since(watch).value_or(now());
      if (lag > kWatchLag) {
        fail(watch.what + " shows \"" + watch.value.value_or("nothing") +
             "\" without an error, outdated for " + in_ms(lag));
      }
    }
  }
}

/// Stops writing until the watches have caught up, since the next write would wake one that missed a change.
void Story::await_watches() {
  const auto caught_up = [&] {
    for (const auto& [at, observer] : observers_)
      for (const Watch& watch : observer.watches)
        if (behind_since(watch)) return false;
    return true;
  };
  fleet_.eventually(caught_up, kWatchLag + 1s);  // check_watches() reports those that do not
}

/// Without faults and writes, neither an error nor a lag is acceptable.
void Story::check_final_watches() {
  std::map<std::string, std::string> values;
  for (const std::string& key : checked_keys()) values[key] = current_value(0, key);
  for (const auto& [at, observer] : observers_) {
    for (const Watch& watch : observer.watches) {
      if (!fleet_.eventually([&] { return !watch.failed && watch.value == values[watch.key]; }, kWatchLag))
        return fail(watch.what + " does not recover");
    }
  }
}

/// `age` is how old a read that began at `began` says its value may be.
void Story::check_age(const std::string& key, const Operation& read, Duration began, Duration age) {
  const Duration actual = began - freshness_[key].outdated_since(read.value).value_or(began);
  if (actual <= age + kUnreportedAge) return;
  fail(read.what + " returned \"" + read.value + "\" of key " + key + " as at most " + in_ms(age) +
       " old, but it was outdated for " + in_ms(actual));
}

void Story::look_up(std::size_t at) {
  const auto found = observers_.find(at);
  if (found == observers_.end() || !options_.reads.contains("dns")) return;
  Operation read{Operation::Kind::kStaleRead, "", ++moment_, 0, "a DNS lookup at " + name_of(at)};
  found->second.dns.look_up([this, read, began = now()](const std::string& value) mutable {
    if (rewinding_) return;
    read.value = value;
    read.ended = ++moment_;
    record_read(kProbe, read);
    check_age(kProbe, read, began, kDnsMaxStale);
  });
}

}  // namespace discovery::node
