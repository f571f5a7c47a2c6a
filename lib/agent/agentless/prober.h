#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <unordered_set>

#include "lib/agent/agentless/check_index.h"
#include "lib/agent/agentless/plan.h"
#include "lib/agent/probes/checker.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"

namespace discovery::agentless {

/// Runs this server's share of the probes, and those that the leader wants confirmed. It reports every
/// result except a success that follows a success. A probe in flight is completed if its check moves away.
/// Threads: the loop's.
class Prober {
 public:
  static constexpr Duration kReportInterval = std::chrono::milliseconds(200);

  /// The references outlive it. Of `options`, only the TLS contexts are used.
  Prober(env::Env& env, server::Server& server, CheckIndex& index, const Policy& policy,
         SilenceCopy& silences, std::string name, const health::Checker::Options& options);

  void on_check(const std::string& key, const Check* check);
  /// The latest that the leader has sent.
  const CheckPlan& plan() const noexcept { return plan_; }
  Duration plan_received_at() const noexcept { return followed_at_; }
  /// Whether an election accounts for its age.
  bool has_recent_plan() const;
  /// No leader has answered for a while, although one did earlier.
  bool is_cut_off() const;

 private:
  struct Assigned : Definition {
    std::uint64_t generation = 0;  ///< of the plan under which it was last scheduled
    Duration reported_at{};
    bool passed = false;   ///< its latest run
    bool settled = false;  ///< its latest run needed no report
    bool moved = false;    ///< to another server, so the run in flight is the last
  };
  struct Unsent {
    model::CheckObservation observation;
    Duration made_at{};
    model::CheckPtr record;
  };
  using Batch = std::map<std::string, Unsent>;

  void await_result(const std::string& key, const Check& check);
  void run(health::Checker& checker, const std::string& key, model::CheckSpec spec, Duration first_within);
  void on_result(const health::Report& result);
  void on_confirmation(const health::Report& result);
  void observe(const health::Report& result, const Definition& definition, bool confirms);
  void enqueue(Unsent result);
  void report_in(Duration delay);
  void ensure_node();
  Call own_call();
  void send_report();
  void on_reply(const Result<model::Outcome>& reply, Batch sent = {});
  void follow(CheckPlan plan);

  env::Env& env_;
  server::Server& server_;
  CheckIndex& index_;
  const Policy& policy_;
  SilenceCopy& silences_;
  const std::string name_;
  CheckPlan plan_;
  Duration answered_at_{}, followed_at_{};
  std::uint64_t generation_ = 0;
  Index planned_at_ = 0;  ///< the state's index when the plan arrived
  std::unordered_map<std::string, Assigned> assigned_;
  /// Own checks that predate the plan, are not critical, and may have no result under it.
  std::unordered_set<std::string> awaited_;
  std::map<std::string, Definition> confirming_;
  Batch unsent_;
  bool reporting_ = false, creating_node_ = false;
  health::Checker checker_, confirmer_;
  const std::unique_ptr<env::Timer> timer_;
  env::BackgroundTask task_{env_, "agentless", "reporting to the leader"};
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
