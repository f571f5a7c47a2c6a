#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "lib/agent/agentless/check_index.h"
#include "lib/agent/agentless/contact.h"
#include "lib/agent/agentless/judge.h"
#include "lib/agent/agentless/probe_round.h"
#include "lib/agent/agentless/quota.h"
#include "lib/agent/agentless/removal_wait.h"
#include "lib/agent/agentless/roster.h"
#include "lib/agent/agentless/silence.h"
#include "lib/agent/agentless/stall.h"
#include "lib/agent/agentless/ttl_wait.h"
#include "lib/agent/agentless/write_ledger.h"
#include "lib/agent/agentless/write_order.h"
#include "lib/agent/health/deadlines.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"

namespace discovery::agentless {

/// The leader's part: it admits registrations, counts TTLs, turns the servers' observations into statuses,
/// and removes abandoned instances. It exists for one term. It inherits the results and the missed heartbeats
/// so far, because a check may take longer to fail than a term lasts. Threads: the loop's.
class Coordinator {
 public:
  /// Starts a transfer of leadership to the server with this ID.
  using Transfer = std::function<void(const std::string& id)>;

  struct Options {
    std::string name, datacenter;
    Transfer transfer;
  };

  /// The references outlive it.
  Coordinator(env::Env& env, server::Server& server, CheckIndex& index, const Policy& policy,
              const SilenceCopy& inherited, Options options);

  /// Continues from what the previous leader has sent.
  void inherit(const CheckPlan& plan, Duration received_at);
  void on_check(const std::string& key, const Check* check);
  /// Why checks may fail late or never.
  Status health() const;
  /// Fails while the allowed networks keep the servers from confirming a failure; see Verdict.
  Status restrictions() const;
  /// \name See server::ServerChecks
  /// @{
  Async<model::Outcome> carry_out(model::AgentlessChange change, const Call& call);
  Result<Quota::Reservation> admit(model::Command& command);
  /// @}

 private:
  struct Tracked : Definition {
    Judge judge{};
    Duration written_at{};
    RemovalWait removal{};
    TtlWait ttl{};
    std::uint64_t listed_as = 0;  ///< in `silences_`; 0 if it is not
    Duration silent_before{};     ///< that version of its record, in earlier terms
    /// Its latest verdict or heartbeat is an unrestricted failure, whether or not that could be written.
    bool may_reap = false;

    bool is_listed(const model::HealthCheck& version) const {
      return listed_as != 0 && listed_as == fingerprint(version);
    }
  };

  Async<model::Outcome> register_checks(model::AgentlessChange change, const Call& call);
  Async<model::Outcome> heartbeat(model::AgentlessChange change, const Call& call);
  Async<model::Outcome> append(model::AgentlessChange change, const Call& call,
                               UniqueFunction<void(bool committed)> ended);
  model::Outcome take_report(const model::CheckReport& report);
  Stall measure_stall();
  bool awaits_round() const { return index_.load().rate > 0 && round_.is_overdue(); }
  std::vector<PendingCheck> list_pending();
  void judge(const model::CheckObservation& observation, const std::string& reporter);
  bool is_suspect(const std::string& key) const;
  /// Nothing if it has changed since on_check().
  std::optional<Check> find_tracked(const std::string& key) const;
  bool is_news(const std::string& key, const model::HealthCheck& record, const Verdict& verdict) const;
  void tick_in(Duration delay);
  void tick();
  void renew_ttl(const std::string& key, Duration ttl);
  void resume_ttl(const std::string& key, Duration ttl);
  void end_silence(Tracked& tracked);
  TtlWait::Times ttl_times() const;
  bool postpone_expiry(const std::string& key, const Check& check);
  void expire(const std::string& key);
  void reap(const std::string& key);
  void test_log();
  void set_status(const std::string& key, const Check& check, const Verdict& verdict);
  void set_may_reap(const std::string& key, bool may_reap);
  void write(const std::string& key, model::TxnOperations operations,
             UniqueFunction<void(bool applied)> ended);
  void end_write(const WriteLedger::Write& entry, bool committed);
  void advance_term();
  void hand_over();
  Duration now() const { return env_.clock().monotonic(); }

  env::Env& env_;
  server::Server& server_;
  CheckIndex& index_;
  const Policy& policy_;
  const SilenceCopy& inherited_;  ///< the previous leader's, until `silences_` is sealed
  const std::string datacenter_;
  const Transfer transfer_;
  Roster roster_;
  ProbeRound round_;
  Contact contact_;
  Duration next_transfer_;
  Duration decides_alone_from_{};            ///< then one server's result fails a check
  Duration judges_since_ = Duration::max();  ///< the first report under a plan of this term
  bool term_counts_ = false;
  /// The last time at which it took office, resumed from a pause, or decided alone among several voters.
  Duration reaps_from_ = now();
  const Index inherited_up_to_ = server_.store().snapshot().last_index();
  Duration committed_at_ = now();  ///< the last time that the log was seen to commit
  Duration writes_from_{};         ///< a pause after a failed write
  std::unordered_map<std::string, Tracked> tracked_;
  std::set<std::string> pending_;     ///< keys; list_pending() removes the outdated ones
  std::set<std::string> restricted_;  ///< keys whose latest verdict is a restricted failure
  health::Deadlines expiry_, reaping_;
  SilenceJournal silences_{env_.random().next()};
  std::map<std::string, Verdict> verdicts_;  ///< not yet proposed
  WriteLedger writes_;
  WriteOrder order_{env_.random().next(), now()};
  std::size_t own_writes_ = 0;  ///< in flight, and no caller waits for them
  Quota quota_{server_.store(), index_, policy_};
  const std::unique_ptr<env::Timer> timer_;
  env::BackgroundTask task_{env_, "agentless", "writing a check's result"};
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
