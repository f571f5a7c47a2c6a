#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <discovery/types.h>

#include "lib/agent/agentless/plan.h"

namespace discovery::agentless {

/// The servers that report to a leader, and what each of them has to confirm. Pure: it is told the time.
class Roster {
 public:
  /// A server that is silent for this long may have lost heartbeats.
  static constexpr Duration kLate = std::chrono::milliseconds(600);
  /// After this long it loses its share.
  static constexpr Duration kGone = std::chrono::milliseconds(1500);
  /// Timeout for all servers to take up their shares. If servers fail in turn, each new plan can give a share
  /// to one that is already out of reach, so that nobody probes it.
  static constexpr Duration kLongestReassignment = 2 * kGone;
  /// A server that returns twice within this time must report for as long to get a share. Otherwise its
  /// checks would keep moving, and its own probes would be ignored.
  static constexpr Duration kProbation = std::chrono::seconds(30);
  /// A server with this many false alarms within kSuspension loses its share for that long: probes that time
  /// out would fill its scheduler, and delay the detection of real failures.
  static constexpr std::size_t kMaxFalseAlarms = 256;
  static constexpr Duration kSuspension = std::chrono::minutes(1);

  /// `first_id` is random, so that plans of different leaders differ.
  Roster(std::string leader, std::uint64_t first_id, Duration now);

  /// `cluster_size` is that of the Raft configuration.
  void advance(Duration now, std::size_t cluster_size);
  /// `plan` is the ID of the one that it follows.
  void note_report(const std::string& server, std::uint64_t plan, Duration now);
  /// The server has probed its share of the current plan. REQUIRES: it has just reported.
  void note_probed(const std::string& server) { servers_.at(server).probed_plan = plan_.id; }
  /// The number of restarts, and of reassignments that have timed out, since the last call.
  std::uint64_t take_interruptions() noexcept { return std::exchange(interruptions_, 0); }
  /// A second server has contradicted this one.
  void note_false_alarm(const std::string& name, Duration now);

  bool is_current(std::uint64_t plan) const noexcept { return plan != 0 && plan == plan_.id; }
  /// Whether there is a plan, and every server has probed its share of it.
  bool has_probed() const { return plan_.id != 0 && all_have(&Reporter::probed_plan); }
  /// The last time at which a server was late or missing.
  Duration degraded_at() const noexcept { return degraded_at_; }
  /// When a reporting server was last left out. Its own network may have failed a probe that began earlier.
  Duration absent_until(const std::string& server) const { return servers_.at(server).absent_until; }
  Duration began() const noexcept { return began_; }
  std::size_t reporters() const noexcept { return servers_.size(); }
  /// Asks a server that has not `answered` to run the check, and returns its name. Empty if there is none.
  std::string request_confirmation(const std::string& key, const model::HealthCheck& check,
                                   const std::set<std::string>& answered);
  const std::string& leader() const noexcept { return plan_.leader; }
  /// REQUIRES: `server` has just reported.
  CheckPlan take_plan(const std::string& server);

 private:
  struct Reporter {
    Duration seen{};
    bool has_plan = false;
    std::uint64_t followed_plan = 0, probed_plan = 0;
    Duration absent_until = Duration::min();
    Duration probation_until{};
    std::set<std::string> confirm{};
    std::size_t false_alarms = 0;
    Duration counting_until{};
  };

  /// Whether that member is the current plan's ID at every server with a share.
  bool all_have(std::uint64_t Reporter::*plan) const;
  void time_reassignment(Duration now);

  const Duration began_;
  std::uint64_t next_id_;
  std::uint64_t interruptions_ = 0;
  Duration advanced_at_;
  Duration reassigning_for_{};  ///< since all servers with a share last followed the same plan
  std::map<std::string, Reporter> servers_;
  std::map<std::string, Duration> heard_;  ///< at any time; until when a return starts a probation
  CheckPlan plan_;
  Duration degraded_at_;
  std::string suspended_;
  Duration suspended_until_{};
};

}  // namespace discovery::agentless
