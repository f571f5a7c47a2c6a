#pragma once

#include <array>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/agent/agentless/probe_round.h"
#include "lib/agent/agentless/roster.h"
#include "lib/agent/agentless/tally.h"

namespace discovery::agentless {

struct Verdict {
  std::string status, output;
  /// The allowed networks have kept a second server from confirming this failure, or from trying every
  /// address of the target.
  bool is_restricted = false;
};

/// Turns the servers' results of one check into its status, for one term. Pure: it is told the time.
///
/// - Results are ordered by the start of their probes. One that a later probe has overruled sets no status.
/// - One server is enough for a success or an improvement. Other results need a second server.
/// - An improvement that is old, or whose order is unknown, only causes another probe.
class Judge {
 public:
  /// How long a result may wait for a leader.
  static constexpr Duration kMaxWait = std::chrono::seconds(20);
  static constexpr Duration kMaxImprovementWait = std::chrono::seconds(3);

  struct Context {
    const model::HealthCheck& record;
    Roster& roster;     ///< receives requests for probes, and false alarms
    ProbeRound& round;  ///< receives lost probes
    Duration now;
    bool decides_alone;  ///< there is no second server
  };

  Judge() = default;
  /// `known_since` is the start of the term, or the time at which the definition replaced another.
  Judge(const model::CheckSpec& spec, const model::HealthCheck& record, Duration known_since);

  /// Nothing while the status stays as it is. REQUIRES: `server` is in the roster.
  std::optional<Verdict> take(const model::CheckObservation& result, const std::string& server,
                              const Context& context);

  /// Whether a failure may be waiting for another probe.
  bool awaits_probe() const noexcept { return awaits_result_ || !votes_.empty(); }
  /// Whether confirmed failures are still short of their threshold.
  bool awaits_threshold() const noexcept { return tally_.is_failing(); }
  /// Whether the next leader needs more than the record.
  bool is_pending(const model::HealthCheck& record) const;
  void save(PendingCheck& check, const model::HealthCheck& record, Duration now) const;
  /// Continues what was saved at that time, unless the record has changed since.
  void resume(const PendingCheck& check, const model::HealthCheck& record, Duration saved_at);

 private:
  /// A server's latest result that needs a second server.
  struct Vote {
    std::string server;
    Verdict verdict;
    Duration began;
    bool abstains;
  };

  bool is_overruled(health::Health health, Duration began) const;
  bool is_overruled(const Vote& vote) const;
  bool is_interrupted(const model::CheckObservation& result, const std::string& server,
                      const Context& context) const;
  bool may_vote(const model::CheckObservation& result, const std::string& server,
                const Context& context) const;
  void add_vote(Vote vote);
  void reopen_vote();
  std::optional<Verdict> count_votes(const std::string& key, const Context& context);
  std::nullopt_t probe_again(const std::string& key, const Context& context);
  bool request_probe(const std::string& key, const Context& context);
  std::optional<Verdict> accept(Verdict verdict, Duration first_began, Duration last_began,
                                const Context& context);

  Tally tally_;
  Duration known_since_{};  ///< an earlier leader may have overruled probes that began before
  /// By health::Health: the start of the latest accepted probe.
  std::array<Duration, 3> accepted_at_{Duration::min(), Duration::min(), Duration::min()};
  std::vector<Vote> votes_;
  Duration suspected_at_{};                       ///< the start of the probe that opened the vote
  std::map<std::string, Duration> requested_at_;  ///< by server, until it answers
  bool awaits_result_ = false;
  bool repeats_probe_ = false;  ///< the awaited result replaces an interrupted one
};

}  // namespace discovery::agentless
