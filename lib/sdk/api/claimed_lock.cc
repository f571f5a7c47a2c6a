// Locks of a DirectBackend.

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "lib/foundation/base/stopped.h"
#include "lib/sdk/api/direct_backend.h"
#include "lib/sdk/api/held_lock.h"

namespace discovery::api {
namespace {

using AcquiredLock = Completion<std::shared_ptr<HeldLock>>;

/// Runs a claim from the request to the lock's end, and owns itself meanwhile. Threads: the loop's, unless
/// stated otherwise.
class ClaimRun final : public Attached, public std::enable_shared_from_this<ClaimRun>, private ClaimObserver {
 public:
  ClaimRun(std::shared_ptr<OpenSession> session, ClaimSpec spec, WaitObserver observer, AcquiredLock done)
      : session_(std::move(session)),
        spec_(std::move(spec)),
        observer_(observer ? std::move(observer) : logging_observer(core(), spec_.key)),
        done_(std::move(done)) {}

  void begin() {
    self_ = shared_from_this();
    core().add(*this);
    done_->on_given_up([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->stop(base::call_cancelled(), Undo::kYes);
    });
    // The backend frees the locks of a session that ends.
    session_lost_.emplace(session_->state()->lost(), [lost = lost_, agent = session_->state()->core(),
                                                      weak = weak_from_this()]() mutable {
      (void)agent->post([weak] {
        if (const auto self = weak.lock()) self->stop(session_lost(), Undo::kNo);
      });
      lost.request_stop();
    });
    reserve_key();
  }

  void end() override { stop(agent_stopped(), Undo::kNo); }

  void release(Completion<Unit> done) {
    if (!alive()) {
      stop(session_lost(), Undo::kNo);
      return done(Status(Code::kNotFound, "the lock was already lost"));
    }
    stop({Code::kCancelled, "the lock was released"}, Undo::kYes, std::move(done));
  }

  /// \name Threads: any
  /// @{
  AgentCore& core() const { return *session_->state()->core(); }
  std::stop_token lost() const noexcept { return lost_.get_token(); }
  bool alive() const {
    if (ended_.load(std::memory_order_acquire) || !session_->state()->alive()) return false;
    const std::optional<Duration> now = core().monotonic();
    return now && now->count() < deadline_.load(std::memory_order_acquire);
  }
  /// @}

 private:
  enum class Undo : std::uint8_t { kNo, kYes };

  static Status session_lost() { return {Code::kFailedPrecondition, "the session was lost: open a new one"}; }

  void reserve_key() {
    SessionState& session = *session_->state();
    if (!self_) return;
    if (!session.alive()) return stop(session_lost(), Undo::kNo);
    if (session.is_leaving(spec_.key))
      return session.when_left(spec_.key, [self = shared_from_this()] { self->reserve_key(); });
    reserved_ = session.take_key(spec_.key);
    if (!reserved_) {
      return stop(
          {Code::kFailedPrecondition, "the session holds \"" + spec_.key + "\" already, or is acquiring it"},
          Undo::kNo);
    }
    Result<std::unique_ptr<Claim>> claim = core().direct()->claim(spec_, *this);
    if (!claim.ok()) return stop(claim.status(), Undo::kNo);
    claim_ = *std::move(claim);
  }

  void on_deadline(Duration deadline) override {
    deadline_.store(deadline.count(), std::memory_order_release);
  }
  void on_acquired(std::uint64_t fence) override;
  void on_waiting() override {
    causes_.note_success();
    if (done_) observer_({});
  }
  void on_retry(const Status& cause) override {
    if (done_ && causes_.note_failure(cause)) observer_(cause);
  }

  /// A lost lock is not released, so that its holder has the lock-delay to stop.
  void on_ended(const Status& cause) override {
    ended_.store(true, std::memory_order_release);
    (void)core().post(
        [self = shared_from_this(), cause] { self->stop(cause, self->done_ ? Undo::kYes : Undo::kNo); });
  }

  void stop(const Status& cause, Undo undo, std::optional<Completion<Unit>> released = std::nullopt) {
    const std::shared_ptr<ClaimRun> self = std::exchange(self_, nullptr);
    if (!self) return;
    core().remove(*this);
    ended_.store(true, std::memory_order_release);
    post_callback(*core().executor(), [lost = lost_]() mutable { lost.request_stop(); });
    const Claim::Release release = claim_ && undo == Undo::kYes ? claim_->release() : nullptr;
    claim_.reset();
    if (release) {
      LettingGo::begin(
          session_, spec_.key,
          [release](const AgentCore::Parts&, Completion<Unit> done) { release(std::move(done)); },
          std::move(released));
    } else if (reserved_) {
      session_->state()->leave_key(spec_.key);
    }
    if (done_)
      answer(session_->state()->alive() || cause.code() == Code::kCancelled ? cause : session_lost());
  }

  void answer(Result<std::shared_ptr<HeldLock>> result) {
    AcquiredLock done = *std::move(done_);
    done_.reset();
    done(std::move(result));
  }

  const std::shared_ptr<OpenSession> session_;
  const ClaimSpec spec_;
  const WaitObserver observer_;
  base::RetryState causes_;
  std::optional<AcquiredLock> done_;  // empty once the caller has its answer
  std::shared_ptr<ClaimRun> self_;    // null once it has stopped
  std::unique_ptr<Claim> claim_;
  bool reserved_ = false;
  std::atomic<bool> ended_{false};
  std::atomic<std::int64_t> deadline_{Duration::max().count()};
  std::stop_source lost_;
  std::optional<std::stop_callback<std::function<void()>>> session_lost_;
};

class HeldClaim final : public HeldLock {
 public:
  HeldClaim(std::shared_ptr<ClaimRun> run, std::uint64_t fence) : run_(std::move(run)), fence_(fence) {}
  ~HeldClaim() override {
    release({}).then([](const Result<Unit>&) {});
  }
  HeldClaim(const HeldClaim&) = delete;
  HeldClaim& operator=(const HeldClaim&) = delete;

  std::uint64_t fence() const noexcept override { return fence_; }
  bool alive() const override { return run_->alive(); }
  std::stop_token lost() const noexcept override { return run_->lost(); }
  Async<Unit> release(const Call& limits) override {
    if (Status status = check_only_limits(limits, {}); !status.ok()) return status;
    return run_->core().ask<Unit>(
        limits, CallKind::kWrite,
        [run = run_](const AgentCore::Parts&, Completion<Unit> done) { run->release(std::move(done)); });
  }

 private:
  const std::shared_ptr<ClaimRun> run_;
  const std::uint64_t fence_;
};

void ClaimRun::on_acquired(std::uint64_t fence) {
  if (!session_->state()->alive()) return on_ended(session_lost());
  answer(std::shared_ptr<HeldLock>(std::make_shared<HeldClaim>(shared_from_this(), fence)));
}

}  // namespace

Async<std::shared_ptr<HeldLock>> claim_lock(const std::shared_ptr<OpenSession>& session, std::string key,
                                            std::string value, bool wait, const Call& call,
                                            WaitObserver observer) {
  if (key.empty()) return invalid_argument("the key of a lock must not be empty");
  ClaimSpec spec{session->state()->id(), std::move(key), std::move(value), wait};
  return session->state()->core()->ask<std::shared_ptr<HeldLock>>(
      call, CallKind::kRead,
      [session, observer = std::move(observer), spec = std::move(spec), elsewhere = !call.datacenter.empty()](
          const AgentCore::Parts&, AcquiredLock done) mutable {
        if (elsewhere) return done(session->state()->core()->direct()->unsupported("Call::datacenter"));
        std::make_shared<ClaimRun>(session, std::move(spec), std::move(observer), std::move(done))->begin();
      });
}

}  // namespace discovery::api
