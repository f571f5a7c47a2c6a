#include "lib/sdk/api/held_lock.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/strings.h"

namespace discovery::api {

WaitObserver logging_observer(const AgentCore& core, std::string key) {
  return [&core, key = std::move(key)](const Status& status) {
    if (!status.ok())
      core.parts().env->log().write(
          Level::kWarn, "api", "cannot acquire " + base::go_quote(key) + ", retrying: " + status.message());
  };
}

LettingGo::LettingGo(std::shared_ptr<OpenSession> session, std::string key, Release release)
    : session_(std::move(session)), key_(std::move(key)), release_(std::move(release)) {}

void LettingGo::begin(std::shared_ptr<OpenSession> session, std::string key, Release release,
                      std::optional<Completion<Unit>> done) {
  session->state()->begin_leaving(key);
  std::make_shared<LettingGo>(std::move(session), std::move(key), std::move(release))
      ->attempt(std::move(done));
}

bool LettingGo::should_retry(const Status& failure) const {
  // If the program has dropped the session, closing that is the remaining way to free the key.
  if (acl::is_denial(failure)) return was_held_ && session_.use_count() > 1;
  return base::is_outage(failure) ||
         (failure.code() == Code::kResourceExhausted && !base::is_rejection(failure));
}

void LettingGo::attempt(std::optional<Completion<Unit>> done) {
  was_held_ |= done.has_value();
  AgentCore& core = *session_->state()->core();
  auto ended = [self = shared_from_this(), done = std::move(done)](const Result<Unit>& result) mutable {
    if (done) (*done)(result);
    SessionState& session = *self->session_->state();
    // A session that has ended has let go of everything; and then there may be nobody to ask any more.
    if (!self->should_retry(result.status()) || !session.alive()) return session.leave_key(self->key_);
    AgentCore& loop = *session.core();
    loop.add(*self);
    env::Env& env = *loop.parts().env;
    if (self->retry_.note_failure(result.status()))
      env.log().write(
          Level::kWarn, "api",
          "cannot release " + base::go_quote(self->key_) + ", retrying: " + result.status().message());
    if (!self->pause_) self->pause_ = env.make_timer();
    self->pause_->start(self->retry_.next_delay(env.random()), [self, &loop] {
      loop.remove(*self);
      self->attempt(std::nullopt);
    });
  };
  release_(core.parts(), Completion<Unit>(nullptr, nullptr, std::move(ended)));
}

/// Hears when the key is lost. What belongs to the loop ends by detach().
class HeldKey::Guard final : public Attached, private model::Sink {
 public:
  Guard(std::shared_ptr<OpenSession> session, std::string key, Index fence, Kind kind)
      : session_(std::move(session)),
        key_(std::move(key)),
        fence_(fence),
        kind_(std::move(kind)),
        session_lost_(session_->state()->lost(), [lost = lost_]() mutable { lost.request_stop(); }) {
    core().add(*this);
    model::Read read;
    read.call = session_->scope();
    handle_ = core().parts().backend->watch(kind_.watched, std::move(read), *this);
  }
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;
  ~Guard() override { lifetime_.end(); }

  bool alive() const { return !ended_.load(std::memory_order_acquire) && session_->state()->alive(); }
  std::stop_token lost() const noexcept { return lost_.get_token(); }
  void end() override { lose(); }

  /// Lets it go; kNotFound if it was lost before.
  void release(Completion<Unit> done) {
    if (!handle_) return done(Status(Code::kNotFound, "the lock was already lost"));
    end_watch();
    LettingGo::begin(session_, key_, kind_.release, std::move(done));
  }

 private:
  AgentCore& core() const { return *session_->state()->core(); }

  void lose() {
    if (!handle_) return;
    end_watch();
    session_->state()->leave_key(key_);
  }

  void end_watch() {
    handle_.reset();
    verification_.reset();
    core().remove(*this);
    ended_.store(true, std::memory_order_release);
    post_callback(*core().executor(), [lost = lost_]() mutable { lost.request_stop(); });
  }

  void on_answer(const model::Answer& answer) override {
    if (!answer.meta.live || kind_.is_held(answer.value())) return;
    // A shared watch may still show the state before the acquisition, but a reset also lowers the index.
    if (answer.meta.index < fence_) return verify_after(Duration::zero());
    // Not in here: this call comes from what lose() destroys.
    core().parts().env->post(lifetime_.guard([this] { lose(); }));
  }
  void on_error(const Status&) override {}

  void verify_after(Duration delay) {
    if (!verification_) verification_ = core().parts().env->make_timer();
    verification_->start(delay, [this] {
      model::Read read;
      read.for_lock = true;
      read.call = session_->scope();
      core()
          .parts()
          .backend->query(kind_.watched, std::move(read))
          .then(lifetime_.guard(std::bind_front(&Guard::on_verified, this)));
    });
  }

  void on_verified(const Result<model::Answer>& answer) {
    if (!handle_) return;
    if (!answer.ok()) return verify_after(kLockBackoff.max);
    if (!kind_.is_held(answer->value())) lose();
  }

  const std::shared_ptr<OpenSession> session_;
  const std::string key_;
  const Index fence_;
  const Kind kind_;
  base::Lifetime lifetime_;
  std::unique_ptr<model::WatchHandle> handle_;
  std::unique_ptr<env::Timer> verification_;
  std::atomic<bool> ended_{false};
  std::stop_source lost_;
  std::stop_callback<std::function<void()>> session_lost_;
};

HeldKey::HeldKey(std::shared_ptr<OpenSession> session, std::string key, std::uint64_t fence, Kind kind)
    : session_(session),
      fence_(fence),
      guard_(std::make_shared<Guard>(std::move(session), std::move(key), fence, std::move(kind))) {}

HeldKey::~HeldKey() {
  if (guard_) release({}).then([](const Result<Unit>&) {});
}

bool HeldKey::alive() const { return guard_ && guard_->alive(); }
std::stop_token HeldKey::lost() const noexcept { return guard_->lost(); }

Async<Unit> HeldKey::release(const Call& limits) {
  if (Status status = check_only_limits(limits, session_->scope()); !status.ok()) return status;
  return session_->state()->core()->ask<Unit>(
      limits, CallKind::kWrite,
      [guard = guard_](const AgentCore::Parts&, Completion<Unit> done) { guard->release(std::move(done)); });
}

Acquisition::~Acquisition() {
  if (!over_) session_->state()->core()->remove(*this);  // what it waited for has gone without a word
}

void Acquisition::end() {
  const auto self = shared_from_this();  // what it waits for holds it, and is cancelled
  fail(agent_stopped());
}

void Acquisition::begin(const std::string& reserved, const std::string& datacenter, WaitObserver observer) {
  const std::shared_ptr<AgentCore>& core = session_->state()->core();
  observer_ = observer ? std::move(observer) : logging_observer(*core, reserved);
  on_session_lost_.emplace(session_->state()->lost(), [core, weak = weak_from_this()] {
    (void)core->post([weak] {
      if (const auto self = weak.lock())
        self->fail({Code::kFailedPrecondition, "the session was lost: open a new one"});
    });
  });
  done_.on_given_up([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->abandon();
  });
  pause_ = parts_.env->make_timer();
  session_->state()->core()->add(*this);
  if (!datacenter.empty()) {
    const std::string home =
        scope().datacenter.empty() ? parts_.local->self().datacenter : scope().datacenter;
    if (!home.empty() && home != datacenter)
      return fail(invalid_argument("Call::datacenter must match the session's datacenter, " + home));
  }
  take(reserved);
}

void Acquisition::take(const std::string& reserved) {
  SessionState& session = *session_->state();
  if (over_) return;
  if (!session.alive()) return fail({Code::kFailedPrecondition, "the session was lost: open a new one"});
  if (session.is_leaving(reserved)) {
    return session.when_left(reserved, [self = shared_from_this(), reserved] { self->take(reserved); });
  }
  if (!session.take_key(reserved)) {
    return fail(
        {Code::kFailedPrecondition, "the session holds \"" + reserved + "\" already, or is acquiring it"});
  }
  reserved_ = reserved;
  look(0);
}

void Acquisition::note_waiting() {
  has_waited_ = true;
  retry_.note_success();
  observer_({});
}

void Acquisition::wait_for_change(Index index) {
  note_waiting();
  polls_ = 0;
  look(index);
}

void Acquisition::wait_for_lock_delay() {
  note_waiting();
  look_after(kLockBackoff.delay(polls_++));
}

void Acquisition::look_after(Duration pause) {
  pause_->start(pause, [self = shared_from_this()] {
    if (!self->over_) self->look(0);
  });
}

void Acquisition::fail_or_retry(const Status& status) {
  if (!session_->state()->alive())
    return fail(Status(Code::kFailedPrecondition, "the session was lost: open a new one"));
  const bool may_pass = base::is_rejection(status) ? has_waited_ && acl::is_denial(status)
                                                   : has_waited_ || base::is_outage(status) ||
                                                         status.code() == Code::kResourceExhausted;
  if (!wait_ || !may_pass) return fail(status);
  if (retry_.note_failure(status)) observer_(status);
  look_after(retry_.next_delay(parts_.env->random()));
}

void Acquisition::abandon() {
  if (over_) return;
  finish();
  if (reserved_.empty()) return;  // it never began
  session_->state()->begin_leaving(reserved_);
  if (!applying_) undo();
}

void Acquisition::undo() {
  LettingGo::Release release = this->release();
  // A session that has ended has let go of everything; and then there may be nobody to ask any more.
  if (!release || !session_->state()->alive()) return session_->state()->leave_key(reserved_);
  LettingGo::begin(session_, reserved_, std::move(release));
}

void Acquisition::fail(const Status& status) {
  if (over_) return;
  abandon();
  done_(status);
}

void Acquisition::succeed(std::uint64_t fence, model::Query watched,
                          std::function<bool(const model::Value&)> is_held) {
  finish();
  done_(std::shared_ptr<HeldLock>(std::make_shared<HeldKey>(
      session_, reserved_, fence, HeldKey::Kind{std::move(watched), std::move(is_held), release()})));
}

void Acquisition::finish() {
  over_ = true;
  stop_.request_stop();
  pause_.reset();
  session_->state()->core()->remove(*this);
}

}  // namespace discovery::api
