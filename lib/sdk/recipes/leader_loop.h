#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>

#include <discovery/leader.h>
#include <discovery/lock.h>

#include "lib/foundation/env/posix.h"
#include "lib/sdk/api/agent_core.h"
#include "lib/sdk/api/open_session.h"
#include "lib/sdk/recipes/process_beacon.h"
#include "lib/sdk/recipes/term.h"
#include "lib/sdk/recipes/term_runner.h"

namespace discovery::recipes {

/// What is behind a Leadership. Each attempt opens a session, campaigns, runs a term, releases the key,
/// closes the session and pauses. Threads: the public members any, the private ones the loop's.
class LeaderLoop final : public api::Attached, public std::enable_shared_from_this<LeaderLoop> {
 public:
  /// REQUIRES: the options are valid, and `lock_delay` is set.
  static Leadership start(std::shared_ptr<api::AgentCore> core, LeaderOptions options,
                          std::shared_ptr<TermRunner> runner);
  LeaderLoop(std::shared_ptr<api::AgentCore> core, LeaderOptions options, std::shared_ptr<TermRunner> runner);

  bool leading() const noexcept;
  void request_stop() noexcept;
  Async<Unit> finished();
  /// As ~Leadership().
  void close();

 private:
  enum class Phase : std::uint8_t { kPausing, kOpening, kCampaigning, kLeading, kCleaningUp };

  void end() override;
  void begin(api::Completion<Unit> done);
  void on_stop_requested();
  void open_session();
  void release_former();
  void close_former();
  void start_beacon();
  void on_beacon(const Status& status);
  void campaign();
  void withdraw(Result<Held> held);
  void run_term(Held held);
  void report_term_start();
  /// Only the first call for a term has an effect.
  void report_term_end(const Status& cause);
  void on_returned(const Status& status);
  void on_released(const Status& status);
  void give_up(const Status& failure);
  void close_session();
  void pause();
  void finish(const Status& status);
  void report(const Status& problem);
  bool is_mistake(const Status& failure) const;
  Duration now() const;
  Call scope() const { return {.token = options_.token, .datacenter = options_.datacenter}; }

  /// A callback for any thread that runs `next` on the loop, unless another step has begun by then.
  template <class Next>
  auto step(Next next);
  /// Waits a bounded time for `operation`, and continues whatever its result.
  template <class T>
  void clean_up(Async<T> operation, void (LeaderLoop::*next)());
  /// Threads: any.
  void publish(const Result<Unit>& result);

  const std::shared_ptr<api::AgentCore> core_;
  const LeaderOptions options_;
  const std::shared_ptr<TermRunner> runner_;

  mutable std::mutex mutex_;  ///< guards the next three; only the loop changes `term_`
  std::shared_ptr<TermState> term_;
  bool stop_requested_ = false;
  std::optional<Result<Unit>> result_;
  std::condition_variable ended_;
  std::stop_source finished_;

  std::recursive_mutex reporting_;  ///< guards `closed_`; held while LeaderOptions::on_error runs
  bool closed_ = false;

  std::shared_ptr<LeaderLoop> self_;  // while attached
  std::optional<api::Completion<Unit>> done_;
  std::unique_ptr<env::Timer> timer_;
  Phase phase_ = Phase::kPausing;
  std::uint64_t step_ = 0;
  bool stopping_ = false;
  Status fatal_;
  std::uint64_t retries_ = 0;
  base::RetryState errors_;
  bool refused_before_ = false;  // the previous attempt looked like a mistake
  bool was_monitored_ = false;   // an agent has accepted `fast_failover`

  std::stop_source attempt_;
  std::optional<Session> session_;
  std::shared_ptr<api::SessionState> session_state_;
  std::optional<Session> former_;  // may still hold the key, because its release was not confirmed
  std::optional<std::stop_callback<TermState::Stop>> on_session_lost_;
  std::unique_ptr<ProcessBeacon> beacon_;
  std::weak_ptr<env::UniqueFd> held_port_;  // lives until the function has returned
  Duration elected_at_{};
  std::optional<std::stop_callback<std::function<void()>>> on_term_lost_;  // until the end is reported
};

}  // namespace discovery::recipes
