#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "lib/agent/remote/copy_remover.h"
#include "lib/agent/remote/desired_service.h"
#include "lib/agent/remote/link.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/retry.h"
#include "lib/foundation/base/state_tracker.h"

namespace discovery::remote {

/// Brings one service ID on the remote agent to its desired state, or removes it. It has one request in
/// flight at a time, so none overtakes another. It reads the agent's state with each renewal of the lease and
/// after each failure, and leaves a service alone that another process has replaced (see ownership.h).
///
/// Threads: the loop's. Callbacks must not destroy it.
class ServiceReconciler final : private Link::Observer {
 public:
  using Done = Async<Unit>::Callback;

  /// `process` is as in Claim. `on_finished` is called from the loop once there is nothing to maintain or
  /// remove, and may destroy this object.
  ServiceReconciler(Link& link, CopyRemover& remover, std::string id, std::string process,
                    std::function<void()> on_finished);
  ~ServiceReconciler() override;
  ServiceReconciler(const ServiceReconciler&) = delete;
  ServiceReconciler& operator=(const ServiceReconciler&) = delete;

  /// Null unless the service should be registered.
  const DesiredService* desired() const noexcept { return desired_ ? &*desired_ : nullptr; }

  /// \name Calls, which run in order. `done` gets the result of the first attempt.
  /// @{
  /// After a failure the previous state stays the desired one.
  void add(model::ServiceSpec spec, const Call& call, Done done);
  /// Repeated after kUnknownOutcome.
  void set_maintenance(std::optional<std::string> reason, const Call& call, Done done);
  /// Repeated after any failure.
  void remove(const Call& call, Done done);
  /// @}

  /// \name Changes of a TTL check of desired(). `done` is called once the agent is up to date, a request
  /// fails or another such change follows.
  /// @{
  void report(const std::string& check, std::string status, std::string output, Done done);
  void remove_check(const std::string& check, Done done);
  /// @}

  /// The registration outlives the process and gets no more changes. If it is current now, it can therefore
  /// stay at its agent when a later move finds the ID taken.
  void release() { keeps_copy_ = !is_displaced(); }
  CopyRemover::Intent intent() const;
  /// Whether the copy at `agent` is a separate one that has missed a change. REQUIRES: desired().
  bool is_outdated(const AgentAddress& agent, const ObservedService& copy) const;
  bool is_removing() const noexcept { return removing_since_.has_value(); }
  /// Compares with the agent's state now.
  void verify();
  /// Skips the pause after a failure.
  void retry_now() { advance(); }
  /// The agent syncs a service with the token that registered it, so it is registered again.
  void on_default_token_changed();

 private:
  struct QueuedCall {
    UniqueFunction<void(const Call&)> run;
    Call call;
    Duration deadline;
    Done done;
  };
  struct Successor {
    AgentAddress agent;
    model::ServiceAddress endpoint;
  };
  using Next = UniqueFunction<void(const Status&)>;

  void on_up() override;
  void on_down(const Status& why) override;

  void enqueue(const Call& call, Done done, UniqueFunction<void(const Call&)> run);
  void advance();
  void on_added(model::ServiceSpec spec, const std::string& token, const Status& status);
  void note_registration(const Status& status, const std::string& token, const Claim& claim);
  /// A change that a move has taken to an old copy must be repeated.
  bool is_applied(const Status& status) const { return status.ok() && sent_to_.back() == home_; }
  /// Whether a move has led to an agent where another process has the ID.
  bool is_displaced() const { return successor_ && successor_->agent != home_; }
  void change_maintenance(const std::optional<std::string>& reason, const Call& call);
  void deregister(const Call& call, Next next);
  void reconcile();
  void take_step(DesiredService::Step step, const Call& call, Next next);
  void read(const Call& call, Next next);
  Owner owner_at(const AgentAddress& agent, const ObservedService& seen) const;
  void on_read(ObservedService seen);
  void log_successor(const ObservedService& seen) const;
  bool may_share_state(const AgentAddress& other, const AgentAddress& agent,
                       const ObservedService& seen) const;
  bool is_same_registration(const AgentAddress& agent, const ObservedService& seen) const;
  void write(Request request, const Call& call, Next next);
  void send(Request request, const Call& call, Connections::Done done);
  void finish_call(const Status& status);
  void finish_step(const Status& status);
  void await(Done done);
  void settle();
  void log(Level level, const std::string& message) const;
  Duration now() const { return link_.env().clock().monotonic(); }

  Link& link_;
  CopyRemover& remover_;
  CopyLedger& copies_;
  const std::string id_;
  const std::function<void()> on_finished_;
  Claim claim_;
  std::string token_;  ///< empty: the default token
  std::optional<DesiredService> desired_;
  std::optional<Duration> removing_since_;
  Owner owner_ = Owner::kNobody;       ///< by the latest read
  std::vector<AgentAddress> sent_to_;  ///< by the latest request; a response comes from the last one
  AgentAddress home_;  ///< the agent that has received the changes since the latest registration
  std::optional<Successor> successor_;  ///< by the latest read
  Duration step_began_{};
  bool keeps_copy_ = false;  ///< see release()
  bool undo_again_ = false;  ///< at `recheck_at_`
  bool needs_read_ = false;
  bool busy_ = false;
  bool is_adding_ = false;
  bool has_used_maintenance_ = false;
  bool was_down_ = false;
  /// A request without a response may still arrive, or a successor may have gone.
  std::optional<Duration> recheck_at_;
  /// A deregistration that a proxy holds may still remove the next registration, so rechecks continue.
  Duration removal_expected_until_{};
  std::list<QueuedCall> calls_;
  Done waiter_;
  std::stop_source step_stop_{std::nostopstate};
  base::RetryState retry_;
  base::StateTracker tracker_ = base::StateTracker::renewal(link_.options().observer, id_);
  std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::remote
