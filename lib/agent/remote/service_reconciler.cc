#include "lib/agent/remote/service_reconciler.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/agent/remote/agent_requests.h"
#include "lib/foundation/base/strings.h"

namespace discovery::remote {
namespace {

/// For requests that no caller waits for. Longer than an agent waits for a leader.
constexpr Duration kStepTimeout = std::chrono::seconds(10);
constexpr Duration kShortestStepTimeout = std::chrono::seconds(1);
/// How long after its timeout a proxy may still deliver a request. Linux retransmits it for 54 s.
constexpr Duration kLateWindow = std::chrono::minutes(1);
/// How long a removal is repeated while its token is refused.
constexpr Duration kRefusedRemovalLimit = std::chrono::hours(1);

void complete(ServiceReconciler::Done done, const Status& status) {
  if (done) status.ok() ? done(Unit()) : done(status);
}

}  // namespace

ServiceReconciler::ServiceReconciler(Link& link, CopyRemover& remover, std::string id, std::string process,
                                     std::function<void()> on_finished)
    : link_(link),
      remover_(remover),
      copies_(remover.ledger()),
      id_(std::move(id)),
      on_finished_(std::move(on_finished)),
      claim_{std::move(process)},
      timer_(link.env().make_timer()) {
  link_.observe(*this);
}

ServiceReconciler::~ServiceReconciler() {
  lifetime_.end();
  link_.forget(*this);
  for (QueuedCall& queued : calls_)
    queued.done(Status(queued.run ? Code::kCancelled : Code::kUnknownOutcome, "the agent is stopping"));
  if (waiter_) waiter_(Status(Code::kCancelled, "the agent is stopping"));
}

void ServiceReconciler::add(model::ServiceSpec spec, const Call& call, Done done) {
  enqueue(call, std::move(done), [this, spec = std::move(spec)](const Call& limits) mutable {
    Request request = register_request(spec);
    is_adding_ = true;
    write(std::move(request), limits,
          [this, spec = std::move(spec), token = limits.token,
           default_token = link_.options().token](const Status& status) mutable {
            on_added(std::move(spec), token, status);
            if (default_token != link_.options().token) on_default_token_changed();
            finish_call(status);
          });
  });
}

void ServiceReconciler::on_added(model::ServiceSpec spec, const std::string& token, const Status& status) {
  is_adding_ = false;
  note_registration(status, token, claim_of(spec, claim_.process));
  if (!status.ok() && status.code() != Code::kUnknownOutcome) return;
  successor_.reset();
  undo_again_ |= !status.ok();
  if (!status.ok() && desired_) return desired_->undo(spec);
  claim_ = claim_of(spec, claim_.process);
  token_ = token;
  // Without a lease, the registration cannot be told from another process's.
  if (!status.ok() && claim_.notes.empty()) return;
  removing_since_ = status.ok() ? std::nullopt : std::optional(now());
  if (!status.ok()) return;
  desired_.emplace(std::move(spec), now());
  owner_ = Owner::kSelf;
  keeps_copy_ = false;
  if (now() < removal_expected_until_) recheck_at_ = now() + kStepTimeout;
}

void ServiceReconciler::note_registration(const Status& status, const std::string& token,
                                          const Claim& claim) {
  if (sent_to_.empty()) return;
  const bool is_refused = !status.ok() && status.code() != Code::kUnknownOutcome;
  // Without a lease, a copy cannot be told from another process's, which a failed call must leave alone.
  std::optional<Duration> check_at;
  if (!status.ok() && claim.notes.empty() && !desired_) check_at = now() + kLateWindow;
  for (std::size_t i = 0; i < sent_to_.size() - (is_refused ? 1 : 0); ++i)
    copies_.note_sent(sent_to_[i], id_, token, claim, check_at);
  if (!status.ok()) return;
  const bool has_moved = home_ != AgentAddress() && home_ != sent_to_.back();
  home_ = sent_to_.back();
  copies_.note_accepted(home_, id_, token, claim);
  // The next move needs to know the site, and this agent may be unreachable by then.
  const CopyLedger::Copy* const copy = copies_.find(home_, id_);
  needs_read_ |= has_moved && copy != nullptr && !copy->site;
}

CopyRemover::Intent ServiceReconciler::intent() const {
  using enum CopyRemover::Intent;
  if (is_adding_) return kMoving;
  if (desired_ && keeps_copy_ && is_displaced()) return kDisplaced;
  if (!desired_ || owner_ == Owner::kSuccessor) return kWithdrawing;
  return home_ == link_.connections().current() ? kAtAgentInUse : kMoving;
}

bool ServiceReconciler::is_outdated(const AgentAddress& agent, const ObservedService& copy) const {
  if (agent == home_ || copies_.is_shared(agent, home_, id_)) return false;
  return copy.endpoint != claim_.endpoint || desired_->differs_from(copy);
}

void ServiceReconciler::set_maintenance(std::optional<std::string> reason, const Call& call, Done done) {
  has_used_maintenance_ |= reason.has_value();
  enqueue(call, std::move(done), [this, reason = std::move(reason)](const Call& limits) {
    read(limits, [this, reason, limits](const Status& status) {
      const auto change = [this, reason, limits](const Status& result) {
        result.ok() ? change_maintenance(reason, limits) : finish_call(result);
      };
      if (!status.ok() || !desired_ || owner_ != Owner::kNobody) return change(status);
      // After a move, or if the agent has lost the service, the next step registers it.
      const auto registered = [this, reason, change](const Status& result) {
        if (result.code() == Code::kUnknownOutcome) desired_->set_maintenance(reason, false);
        change(result);
      };
      Call registration = limits;
      registration.token = token_;
      std::optional<DesiredService::Step> step = desired_->next_step(now());
      step ? take_step(*std::move(step), registration, registered) : change(status);
    });
  });
}

void ServiceReconciler::change_maintenance(const std::optional<std::string>& reason, const Call& call) {
  if (!desired_)
    return finish_call({Code::kNotFound, "the service " + base::go_quote(id_) + " was deregistered"});
  if (owner_ == Owner::kSuccessor || owner_ == Owner::kPredecessor) {
    desired_->set_maintenance(reason, false);
    return finish_call({});
  }
  write(maintenance_request(id_, reason.has_value(), reason.value_or("")), call,
        [this, reason](const Status& status) {
          if (status.ok() || status.code() == Code::kUnknownOutcome)
            desired_->set_maintenance(reason, is_applied(status));
          finish_call(status);
        });
}

void ServiceReconciler::remove(const Call& call, Done done) {
  step_stop_.request_stop();
  enqueue(call, std::move(done), [this](const Call& limits) {
    desired_.reset();
    removing_since_ = now();
    deregister(limits, [this](const Status& status) { finish_call(status); });
  });
}

void ServiceReconciler::deregister(const Call& call, Next next) {
  auto end = [this, next = std::move(next)](const Status& result) mutable {
    const Status status = result.code() == Code::kNotFound ? Status() : result;
    if (status.code() == Code::kUnknownOutcome) removal_expected_until_ = now() + kLateWindow;
    if (status.ok()) copies_.note_removed(sent_to_.back(), id_);
    remover_.remove_everywhere(id_);
    if (status.ok() || (base::is_rejection(status) && now() - *removing_since_ > kRefusedRemovalLimit))
      removing_since_.reset();
    next(status);
  };
  read(call, [this, call, end = std::move(end)](const Status& status) mutable {
    if (!status.ok() || owner_ == Owner::kSuccessor || owner_ == Owner::kPredecessor) return end(status);
    write(deregister_request(true, id_), call, std::move(end));
  });
}

void ServiceReconciler::report(const std::string& check, std::string status, std::string output, Done done) {
  desired_->report(check, std::move(status), std::move(output), now());
  // The check may be a successor's by now. With a lease, it is enough to find that out at each renewal.
  needs_read_ |= claim_.notes.empty() || check == lease_of(id_);
  await(std::move(done));
}

void ServiceReconciler::remove_check(const std::string& check, Done done) {
  desired_->remove_check(check);
  claim_ = claim_of(desired_->spec(), claim_.process);
  needs_read_ = true;
  await(std::move(done));
}

void ServiceReconciler::await(Done done) {
  complete(std::exchange(waiter_, std::move(done)), {});
  advance();
}

void ServiceReconciler::verify() {
  needs_read_ = true;
  advance();
}

void ServiceReconciler::on_default_token_changed() {
  if (!token_.empty()) return;
  if (desired_) desired_->register_again();
  verify();
}

void ServiceReconciler::on_up() {
  needs_read_ = true;
  // A failed request makes the link check the agent too, which must not cut the backoff short.
  if (std::exchange(was_down_, false) || !retry_.is_failing()) advance();
}

void ServiceReconciler::on_down(const Status& /*why*/) {
  was_down_ = true;
  if (desired_) desired_->note_outage();
}

void ServiceReconciler::enqueue(const Call& call, Done done, UniqueFunction<void(const Call&)> run) {
  constexpr Duration kLongest = std::chrono::hours(24);
  const Duration timeout = call.timeout > Duration::zero() ? std::min(call.timeout, kLongest)
                                                           : link_.options().limits.call_timeout;
  calls_.push_back({std::move(run), call, now() + timeout, std::move(done)});
  advance();
}

void ServiceReconciler::advance() {
  if (std::exchange(busy_, true)) return;
  timer_->cancel();
  if (calls_.empty()) return reconcile();
  QueuedCall& next = calls_.front();
  next.call.timeout = std::max(next.deadline - now(), Duration(1));
  std::exchange(next.run, nullptr)(next.call);
}

void ServiceReconciler::reconcile() {
  const auto next = [this](const Status& status) { finish_step(status); };
  step_began_ = now();
  const Call patient{.token = token_, .timeout = kStepTimeout};
  if (recheck_at_ && now() >= *recheck_at_) {
    recheck_at_.reset();
    if (now() < removal_expected_until_)
      recheck_at_ = desired_ ? now() + kStepTimeout : removal_expected_until_;
    if (std::exchange(undo_again_, false) && desired_) desired_->register_again();
    needs_read_ = true;
    if (!desired_ && !removing_since_ && !claim_.notes.empty()) removing_since_ = now();
  }
  if (removing_since_) return deregister(patient, next);
  if (!desired_) return settle();

  // A lost response must neither cost the lease nor hold up a removal.
  Call quick = patient;
  step_stop_ = std::stop_source();
  quick.stop = step_stop_.get_token();
  if (const Duration lease = desired_->lease(); lease > Duration::zero())
    quick.timeout = std::clamp<Duration>(lease / 3, kShortestStepTimeout, kStepTimeout);
  if (needs_read_) return read(quick, next);
  std::optional<DesiredService::Step> step = desired_->next_step(now());
  if (!step) return settle();
  const Call& limits = step->part.empty() ? patient : quick;
  take_step(*std::move(step), limits, next);
}

void ServiceReconciler::take_step(DesiredService::Step step, const Call& call, Next next) {
  write(std::move(step.request), call,
        [this, part = step.part, next = std::move(next)](const Status& status) mutable {
          if (part.empty()) note_registration(status, token_, claim_);
          desired_->note_result(part, is_applied(status));
          needs_read_ |= !is_applied(status);
          next(status);
        });
}

void ServiceReconciler::read(const Call& call, Next next) {
  send(owner_request(id_), call, [this, next = std::move(next)](const Ending& ending) mutable {
    Result<ObservedService> seen = read_owner(ending, id_, claim_);
    needs_read_ = !seen.ok();
    if (!seen.ok()) return next(seen.status());
    on_read(*std::move(seen));
    next({});
  });
}

/// After a move, what looks like a successor may be an older copy of this process's, or a dead process's.
Owner ServiceReconciler::owner_at(const AgentAddress& agent, const ObservedService& seen) const {
  const bool lacks_lease = seen.owner != Owner::kNobody && seen.lease_status.empty();
  // The successor may have released its service.
  if (lacks_lease && successor_ && successor_->agent == agent && successor_->endpoint == seen.endpoint)
    return Owner::kSuccessor;
  if (seen.owner != Owner::kSuccessor || agent == home_) return seen.owner;
  if (lacks_lease && copies_.matches_own(agent, id_, seen)) return Owner::kSelf;
  return seen.lease_status == model::kCritical ? Owner::kPredecessor : Owner::kSuccessor;
}

void ServiceReconciler::on_read(ObservedService seen) {
  const AgentAddress& agent = sent_to_.back();
  seen.owner = owner_at(agent, seen);
  const bool changed = std::exchange(owner_, seen.owner) != seen.owner;
  successor_ = owner_ == Owner::kSuccessor ? std::optional(Successor{agent, seen.endpoint}) : std::nullopt;
  owner_ == Owner::kSelf ? copies_.note_read(agent, id_, token_, claim_, seen)
                         : copies_.note_absent(agent, id_, seen);
  // An abandoned change is repeated now, or must not reach a successor.
  link_.connections().abandoned().discard(
      id_, [&](const AgentAddress& other) { return may_share_state(other, agent, seen); });
  if (!desired_) return;
  if (changed && owner_ == Owner::kSuccessor) log_successor(seen);
  if (changed && owner_ == Owner::kNobody) log(Level::kInfo, "the agent has lost it; registering it again");
  // No renewal would notice that the ID is free again.
  if (is_displaced() && !keeps_copy_ && claim_.notes.empty() && !recheck_at_)
    recheck_at_ = now() + kStepTimeout;
  if (owner_ == Owner::kSelf && agent != home_) {
    if (!is_same_registration(agent, seen)) {
      seen.owner = Owner::kPredecessor;  // a copy from before a move, which has missed all later changes
    } else if (seen.is_latest) {
      home_ = agent;
    } else {
      desired_->register_again();
    }
  }
  desired_->observe(std::move(seen), now());
}

/// Whether a change at `other` could alter what `agent` has shown.
bool ServiceReconciler::may_share_state(const AgentAddress& other, const AgentAddress& agent,
                                        const ObservedService& seen) const {
  if (other == agent || copies_.is_shared(other, agent, id_)) return true;
  return seen.site.is_agentless() &&
         (!copies_.was_read(other, id_) || copies_.find(other, id_)->site == seen.site);
}

/// Whether `agent` shows the registration that `home_` has, rather than a copy of it.
bool ServiceReconciler::is_same_registration(const AgentAddress& agent, const ObservedService& seen) const {
  if (copies_.was_read(home_, id_) ? copies_.is_shared(agent, home_, id_) : seen.site.is_agentless())
    return true;
  // If it may be the same agent at a new address, a replacement must not end an operator's maintenance mode.
  const CopyLedger::Copy* const copy = copies_.find(agent, id_);
  return !has_used_maintenance_ && seen.checks.contains(desired_->maintenance_check()) &&
         agent.url == home_.url && copy != nullptr && copy->was_found && seen.endpoint == claim_.endpoint;
}

void ServiceReconciler::log_successor(const ObservedService& seen) const {
  if (is_displaced() && seen.lease_status.empty())
    return log(Level::kWarn, "not registered at " + sent_to_.back().address +
                                 ", which has another registration of this ID without a lease; "
                                 "deregister that one if its process has ended");
  log(Level::kInfo,
      "another process has registered the service ID; this process leaves it alone while that one runs");
}

void ServiceReconciler::write(Request request, const Call& call, Next next) {
  request.service = id_;
  send(std::move(request), call, [this, next = std::move(next)](const Ending& ending) mutable {
    const Status status = change_result(ending);
    needs_read_ |= !status.ok();
    if (status.code() == Code::kUnknownOutcome) recheck_at_ = now() + kStepTimeout;
    next(status);
  });
}

void ServiceReconciler::send(Request request, const Call& call, Connections::Done done) {
  request.traffic = Traffic::kRegistration;
  request.precedes_change = true;
  sent_to_.clear();
  request.on_sent = lifetime_.guard([this](const AgentAddress& agent) { sent_to_.push_back(agent); });
  link_.call(std::move(request), call, lifetime_.guard(std::move(done)));
}

void ServiceReconciler::finish_call(const Status& status) {
  Done done = std::move(calls_.front().done);
  calls_.pop_front();
  busy_ = false;
  advance();
  complete(std::move(done), status);
}

void ServiceReconciler::finish_step(const Status& status) {
  busy_ = false;
  if (status.ok() || !calls_.empty()) return advance();
  const bool is_first = !retry_.is_failing();
  const bool is_new = retry_.note_failure(status);
  if (is_first && status.code() == Code::kNotFound) return advance();  // the agent has lost the service
  if (desired_) tracker_.note(status);
  if (is_new && link_.up()) log(Level::kWarn, "cannot update the agent, retrying: " + status.message());
  const Duration next_attempt = step_began_ + retry_.next_delay(link_.env().random());
  const bool timed_out = now() - step_began_ >= kShortestStepTimeout;  // that was pause enough
  timer_->start(timed_out ? Duration::zero() : std::max(next_attempt - now(), Duration::zero()), [this] {
    if (link_.up()) advance();  // otherwise on_up() does
  });
  complete(std::exchange(waiter_, nullptr), status);
}

void ServiceReconciler::settle() {
  busy_ = false;
  if (desired_) tracker_.note({});
  if (retry_.note_success()) log(Level::kInfo, "the agent is up to date again");
  std::optional<Duration> wake = desired_ ? desired_->next_expiry() : std::nullopt;
  if (recheck_at_) wake = std::min(wake.value_or(Duration::max()), *recheck_at_);
  if (wake) {
    timer_->start(std::max(*wake - now(), Duration::zero()), [this] { advance(); });
  } else if (!desired_) {
    timer_->start(Duration::zero(), on_finished_);
  }
  complete(std::exchange(waiter_, nullptr), {});
}

void ServiceReconciler::log(Level level, const std::string& message) const {
  link_.env().log().write(level, "remote", "service " + base::go_quote(id_) + ": " + message);
}

}  // namespace discovery::remote
