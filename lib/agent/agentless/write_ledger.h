#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <discovery/types.h>

namespace discovery::agentless {

/// Tracks for which checks a leader's log may hold a write that its state does not show yet. Pure.
class WriteLedger {
 public:
  struct Write {
    std::string key;
    std::uint64_t number;
  };

  /// In the order of the log.
  Write begin(const std::string& key, Duration now) {
    if (!waiting_since_) waiting_since_ = now;
    ++in_flight_[key];
    return {key, ++last_begun_};
  }
  void end(const Write& write, bool committed, Duration now) {
    if (--in_flight_.at(write.key) == 0) in_flight_.erase(write.key);
    if (committed) {
      std::erase_if(failed_, [&](const auto& each) { return each.second < write.number; });
      waiting_since_ = in_flight_.empty() && failed_.empty() ? std::nullopt : std::optional(now);
    } else {
      std::uint64_t& last = failed_[write.key];
      last = std::max(last, write.number);
    }
  }

  bool is_in_flight(const std::string& key) const { return in_flight_.contains(key); }
  /// A write that has timed out may still commit, until a later one has.
  bool is_settled(const std::string& key) const { return !is_in_flight(key) && !failed_.contains(key); }
  /// For how long a write has been unsettled while none was committed.
  Duration stalled_for(Duration now) const { return now - waiting_since_.value_or(now); }

 private:
  std::map<std::string, std::size_t> in_flight_;
  std::map<std::string, std::uint64_t> failed_;  ///< the number of each check's last failed write
  std::uint64_t last_begun_ = 0;
  std::optional<Duration> waiting_since_;
};

}  // namespace discovery::agentless
