#include "lib/sdk/recipes/leader_loop.h"

#include <chrono>
#include <string>
#include <utility>

#include "lib/foundation/base/reason.h"
#include "lib/model/kv/session.h"
#include "lib/sdk/api/handle_access.h"
#include "lib/sdk/api/held_lock.h"
#include "lib/sdk/api/watch_source.h"
#include "lib/sdk/recipes/signal_wait.h"

namespace discovery::recipes {
namespace {

/// For releasing the key, and again for closing the session. The TTL covers what does not arrive.
constexpr Duration kCleanUpTimeout = std::chrono::seconds(2);

Status leadership_lost() { return {Code::kUnavailable, "leadership was lost"}; }

/// For the options that only the servers can judge.
Status naming_option(const Status& failure) {
  const base::Reason reason = base::reason_of(failure);
  if (reason == base::Reason::kNodeNotRegistered)
    return invalid_argument("LeaderOptions::node: " + failure.message());
  if (reason == base::Reason::kTooLarge)
    return invalid_argument("LeaderOptions::value: " + failure.message());
  if (reason == base::Reason::kInvalidTtl)
    return invalid_argument("LeaderOptions::ttl: " + failure.message());
  return failure;
}

}  // namespace

template <class Next>
auto LeaderLoop::step(Next next) {
  return detail::AnyThread{[self = shared_from_this(), number = ++step_, next](auto result) {
    (void)self->core_->post([self, number, next, result = std::move(result)]() mutable {
      if (self->step_ == number) next(std::move(result));
    });
  }};
}

template <class T>
void LeaderLoop::clean_up(Async<T> operation, void (LeaderLoop::*next)()) {
  timer_->start(kCleanUpTimeout, [this, next] {
    ++step_;
    (this->*next)();
  });
  operation.then(step([this, next](const Result<T>&) {
    timer_->cancel();
    (this->*next)();
  }));
}

LeaderLoop::LeaderLoop(std::shared_ptr<api::AgentCore> core, LeaderOptions options,
                       std::shared_ptr<TermRunner> runner)
    : core_(std::move(core)), options_(std::move(options)), runner_(std::move(runner)) {}

Leadership LeaderLoop::start(std::shared_ptr<api::AgentCore> core, LeaderOptions options,
                             std::shared_ptr<TermRunner> runner) {
  const auto self = std::make_shared<LeaderLoop>(std::move(core), std::move(options), std::move(runner));
  self->core_
      ->ask<Unit>({}, api::CallKind::kRead,
                  [self](const node::Parts&, api::Completion<Unit> done) { self->begin(std::move(done)); })
      .then(detail::AnyThread{[self](const Result<Unit>& result) { self->publish(result); }});
  return Leadership(self);
}

bool LeaderLoop::leading() const noexcept {
  if (core_->forked()) return false;
  const std::lock_guard lock(mutex_);
  return term_ && term_->alive();
}

void LeaderLoop::request_stop() noexcept {
  if (core_->forked()) return;
  std::unique_lock lock(mutex_);
  stop_requested_ = true;
  const std::shared_ptr<TermState> term = term_;
  lock.unlock();
  (void)core_->post([self = shared_from_this()] { self->on_stop_requested(); });
  if (term) term->stop.request_stop();
}

Async<Unit> LeaderLoop::finished() {
  if (core_->forked()) return api::agent_stopped();
  if (const std::lock_guard lock(mutex_); result_) return *result_;
  return wait_for_signal(finished_.get_token(), core_->executor(),
                         [self = shared_from_this()] { return *self->result_; });
}

void LeaderLoop::publish(const Result<Unit>& result) {
  std::unique_lock lock(mutex_);
  result_ = result;
  lock.unlock();
  finished_.request_stop();
  ended_.notify_all();
}

void LeaderLoop::close() {
  if (core_->forked()) {
    (void)new std::shared_ptr<LeaderLoop>(shared_from_this());  // its thread is the parent's
    return;
  }
  request_stop();
  {
    const std::lock_guard lock(reporting_);
    closed_ = true;
  }
  const bool on_executor = core_->executor()->running_in_this_thread();
  if (core_->on_loop() || core_->simulator() || runner_->is_own_thread() ||
      (on_executor && (api::HostCallback::is_running() || !core_->has_own_thread())))
    return void(runner_->close(Duration::zero()));
  // The function may be waiting for the executor.
  const bool has_ended = runner_->close(on_executor ? options_.ttl : Duration::max());
  if (!(has_ended && core_->has_own_thread()) && !core_->executor()->may_wait().ok()) return;
  std::unique_lock lock(mutex_);
  ended_.wait(lock, [this] { return result_.has_value(); });
}

Duration LeaderLoop::now() const { return core_->parts().env->clock().monotonic(); }

void LeaderLoop::begin(api::Completion<Unit> done) {
  self_ = shared_from_this();
  done_.emplace(std::move(done));
  timer_ = core_->parts().env->make_timer();
  core_->add(*this);
  open_session();
}

void LeaderLoop::end() {
  // A successor may start as soon as the port is free, so a function that is still running keeps it bound.
  if (const auto held = held_port_.lock(); held && beacon_) {
    Result<env::UniqueFd> port = beacon_->hold_port();
    if (port.ok()) {
      *held = *std::move(port);
    } else {
      report({port.status().code(), "a successor may start early: " + port.status().message()});
    }
  }
  report_term_end(api::agent_stopped());
  if (term_) term_->stop.request_stop();
  finish(api::agent_stopped());
}

void LeaderLoop::on_stop_requested() {
  if (!done_ || std::exchange(stopping_, true)) return;
  if (phase_ == Phase::kPausing) return finish({});
  if (phase_ == Phase::kOpening) return close_session();
  if (phase_ != Phase::kCampaigning) return;
  timer_->start(kCleanUpTimeout, [this] { close_session(); });
  attempt_.request_stop();  // continues with withdraw()
}

void LeaderLoop::open_session() {
  phase_ = Phase::kOpening;
  attempt_ = std::stop_source();
  Call call = scope();
  call.stop = attempt_.get_token();
  // A session that ended with a connection or with its node's health could end unknown to its holder.
  SessionSpec spec{.name = "leader of " + options_.key,
                   .ttl = options_.ttl,
                   .lock_delay = options_.lock_delay.value_or(Duration()),
                   .outlive_agent = true,
                   .node = options_.node};
  api::OpenSession::open(core_, std::move(spec), call)
      .then(step([this](Result<std::shared_ptr<api::OpenSession>> opened) {
        if (!opened.ok()) return give_up(opened.status());
        session_state_ = (*opened)->state();
        session_ = api::HandleAccess::session(*std::move(opened));
        on_session_lost_.emplace(session_->lost(), TermState::Stop{attempt_});
        former_ ? release_former() : start_beacon();
      }));
}

/// The servers are reachable again. Without this, the key would wait for the TTL and the lock delay.
void LeaderLoop::release_former() {
  model::KvOperation unlock;
  unlock.verb = model::Verb::kUnlock;
  unlock.key = options_.key;
  unlock.value = options_.value;
  unlock.flags = model::kLockFlags;
  unlock.session = former_->id();
  clean_up(core_->parts().backend->apply(std::move(unlock), scope()), &LeaderLoop::close_former);
}

void LeaderLoop::close_former() {
  clean_up(std::exchange(former_, std::nullopt)->close(), &LeaderLoop::start_beacon);
}

void LeaderLoop::start_beacon() {
  if (!options_.fast_failover) return campaign();
  auto first = step([this](const Status& status) { on_beacon(status); });
  auto beacon = ProcessBeacon::start(core_->parts(), *session_, options_.key, scope(),
                                     [this, first, is_first = true](const Status& status) mutable {
                                       std::exchange(is_first, false) ? first(status) : report(status);
                                     });
  if (!beacon.ok()) return on_beacon(beacon.status());
  beacon_ = *std::move(beacon);
}

void LeaderLoop::on_beacon(const Status& status) {
  if (!status.ok()) {
    if (!was_monitored_) return give_up(status);
    // As after a failover to an agent on another host. The TTL still applies.
    report(status);
  }
  was_monitored_ = true;
  campaign();
}

void LeaderLoop::campaign() {
  phase_ = Phase::kCampaigning;
  const auto observe = [self = shared_from_this()](const Status& status) {
    status.ok() ? void(self->errors_.note_success()) : self->report(status);
  };
  api::HandleAccess::held(api::acquire_lock(api::HandleAccess::open(*session_), options_.key, options_.value,
                                            true, {.stop = attempt_.get_token()}, observe))
      .then(step([this](Result<Held> held) {
        if (stopping_) return withdraw(std::move(held));
        if (held.ok()) return run_term(*std::move(held));
        give_up(session_->alive() ? held.status() : Status(Code::kUnavailable, "the session was lost"));
      }));
}

/// A stopped campaign may have won, or may still win. Closing the session would then start the lock delay.
void LeaderLoop::withdraw(Result<Held> held) {
  auto next = step([this](const Result<Unit>&) { close_session(); });
  if (held.ok()) return held->release().then(std::move(next));
  if (!session_state_->is_leaving(options_.key)) return close_session();
  session_state_->when_left(options_.key, [next] { next(Result<Unit>(Unit{})); });
}

void LeaderLoop::run_term(Held held) {
  phase_ = Phase::kLeading;
  errors_.note_success();
  elected_at_ = now();
  const auto term = std::make_shared<TermState>(std::move(held), session_->id(), core_->executor());
  term->simulator = core_->simulator();
  {
    const std::lock_guard lock(mutex_);
    term_ = term;
    if (stop_requested_) term->stop.request_stop();  // it has no callbacks yet
  }
  core_->parts().env->log().write(
      Level::kInfo, "leader",
      "leading \"" + options_.key + "\" with fence " + std::to_string(term->held.fence()));
  report_term_start();
  auto port = std::make_shared<env::UniqueFd>();
  held_port_ = port;
  runner_->run(Term(term), [term, port = std::move(port), next = step([this](const Status& status) {
                                                            on_returned(status);
                                                          })](Status status) mutable {
    term->stop.request_stop();
    port.reset();
    next(std::move(status));
  });
}

void LeaderLoop::report_term_start() {
  core_->observer()->state_changed({StateChange::Kind::kTermStarted, options_.key});
  // A loss is reported at once, because the function may take long to return.
  on_term_lost_.emplace(term_->held.lost(), [this] {
    (void)core_->post([self = shared_from_this()] { self->report_term_end(leadership_lost()); });
  });
}

void LeaderLoop::report_term_end(const Status& cause) {
  if (!on_term_lost_) return;
  on_term_lost_.reset();
  core_->observer()->state_changed({StateChange::Kind::kTermEnded, options_.key, cause});
}

void LeaderLoop::on_returned(const Status& status) {
  phase_ = Phase::kCleaningUp;
  std::unique_lock lock(mutex_);
  const std::shared_ptr<TermState> term = std::exchange(term_, nullptr);
  lock.unlock();
  if (!status.ok()) report(status);
  if (!term->held.alive()) report(leadership_lost());
  report_term_end(term->held.alive() ? status : leadership_lost());
  if (now() - elected_at_ > base::kRetryBackoff.max) retries_ = 0;
  // Before the session is closed, so that no lock delay applies.
  timer_->start(kCleanUpTimeout, [this] { on_released({Code::kDeadlineExceeded, "no response"}); });
  term->held.release().then(step([this](const Result<Unit>& result) { on_released(result.status()); }));
}

void LeaderLoop::on_released(const Status& status) {
  // The locks of a direct backend are not keys; only their claims can release them.
  if (!status.ok() && status.code() != Code::kNotFound && !stopping_ && core_->direct() == nullptr)
    former_ = std::exchange(session_, std::nullopt);
  close_session();
}

bool LeaderLoop::is_mistake(const Status& failure) const {
  // The agent's own node is missing while the agent joins or restarts.
  if (base::reason_of(failure) == base::Reason::kNodeNotRegistered && options_.node.empty()) return false;
  return errors_.is_mistake(naming_option(failure));
}

void LeaderLoop::give_up(const Status& failure) {
  // A session that has just ended can cause the same errors, so a second session must confirm them.
  const bool permanent = is_mistake(failure);
  if (std::exchange(refused_before_, permanent) && permanent) fatal_ = naming_option(failure);
  if (!permanent || !fatal_.ok()) report(permanent ? fatal_ : failure);
  close_session();
}

void LeaderLoop::close_session() {
  phase_ = Phase::kCleaningUp;
  ++step_;
  attempt_.request_stop();
  on_session_lost_.reset();
  session_ ? clean_up(session_->close(), &LeaderLoop::pause) : pause();
}

void LeaderLoop::pause() {
  phase_ = Phase::kPausing;
  ++step_;
  beacon_.reset();
  session_.reset();
  session_state_.reset();
  if (stopping_ || !fatal_.ok()) return finish(fatal_);
  timer_->start(base::kRetryBackoff.jittered(++retries_, core_->parts().env->random()),
                [this] { open_session(); });
}

void LeaderLoop::finish(const Status& status) {
  const std::shared_ptr<LeaderLoop> self = std::move(self_);
  core_->remove(*this);
  ++step_;
  timer_.reset();
  on_session_lost_.reset();
  beacon_.reset();
  session_.reset();
  session_state_.reset();
  former_.reset();
  api::Completion<Unit> done = *std::move(done_);
  done_.reset();
  status.ok() ? done(Unit{}) : done(status);
}

void LeaderLoop::report(const Status& problem) {
  if (errors_.note_failure(problem))
    core_->parts().env->log().write(fatal_.ok() ? Level::kWarn : Level::kError, "leader",
                                    "election \"" + options_.key + "\": " + problem.message());
  if (!options_.on_error) return;
  api::post_callback(*core_->executor(), [self = shared_from_this(), problem] {
    const std::lock_guard lock(self->reporting_);
    try {
      if (!self->closed_) self->options_.on_error(problem);
    } catch (...) {
      api::report_thrown(self->core_.get());
    }
  });
}

}  // namespace discovery::recipes
