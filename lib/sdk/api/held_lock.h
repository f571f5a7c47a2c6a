#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "lib/foundation/base/backoff.h"
#include "lib/sdk/api/open_session.h"

namespace discovery::api {

/// For polling a lock during its lock-delay, whose end no query reports.
inline constexpr base::Backoff kLockBackoff{std::chrono::milliseconds(20), std::chrono::seconds(1)};

/// Follows a waiting acquisition, on the loop. It gets success whenever the servers have accepted the wait,
/// and each new cause of a failure that is retried.
using WaitObserver = std::function<void(const Status&)>;
/// The observer that logs the failures. It must not outlive `core`.
WaitObserver logging_observer(const AgentCore& core, std::string key);

/// Lets go of what a session holds, again and again until that has an outcome or the session has ended: what
/// is lost on the way must not stay locked as long as its session lives. Meanwhile the session takes nothing
/// else with that key. Threads: the loop's. Held by what it waits for.
class LettingGo final : public Attached, public std::enable_shared_from_this<LettingGo> {
 public:
  /// One attempt; kNotFound if there is nothing to let go of.
  using Release = std::function<void(const AgentCore::Parts&, Completion<Unit>)>;

  /// `done`, if there is one, gets the result of the first attempt.
  static void begin(std::shared_ptr<OpenSession> session, std::string key, Release release,
                    std::optional<Completion<Unit>> done = std::nullopt);

  LettingGo(std::shared_ptr<OpenSession> session, std::string key, Release release);
  void end() override { pause_.reset(); }

 private:
  void attempt(std::optional<Completion<Unit>> done);
  bool should_retry(const Status& failure) const;

  const std::shared_ptr<OpenSession> session_;
  const std::string key_;
  const Release release_;
  std::unique_ptr<env::Timer> pause_;
  bool was_held_ = false;
  base::RetryState retry_;
};

/// What is behind a Held. The destructor releases it. Threads: any.
class HeldLock {
 public:
  virtual ~HeldLock() = default;
  virtual std::uint64_t fence() const noexcept = 0;
  virtual bool alive() const = 0;
  virtual std::stop_token lost() const noexcept = 0;
  virtual Async<Unit> release(const Call& limits) = 0;
};

/// A lock on a key that is watched for its loss. Threads: made on the loop.
class HeldKey final : public HeldLock {
 public:
  /// How it is let go, and whether an answer to `watched` shows that it still is held.
  struct Kind {
    model::Query watched;
    std::function<bool(const model::Value&)> is_held;
    LettingGo::Release release;
  };

  /// `key` is what the session has taken for it.
  HeldKey(std::shared_ptr<OpenSession> session, std::string key, std::uint64_t fence, Kind kind);
  ~HeldKey() override;
  HeldKey(const HeldKey&) = delete;
  HeldKey& operator=(const HeldKey&) = delete;

  std::uint64_t fence() const noexcept override { return fence_; }
  bool alive() const override;
  std::stop_token lost() const noexcept override;
  Async<Unit> release(const Call& limits) override;

 private:
  class Guard;
  const std::shared_ptr<OpenSession> session_;
  const std::uint64_t fence_;
  std::shared_ptr<Guard> guard_;
};

/// A try to get hold of something: asks, waits, and begins again, until it has it or its caller gives up.
/// Threads: the loop's. Held by what it waits for.
class Acquisition : public Attached, public std::enable_shared_from_this<Acquisition> {
 public:
  Acquisition(std::shared_ptr<OpenSession> session, const AgentCore::Parts& parts, bool wait,
              Completion<std::shared_ptr<HeldLock>> done)
      : session_(std::move(session)), parts_(parts), wait_(wait), done_(std::move(done)) {}
  Acquisition(const Acquisition&) = delete;
  Acquisition& operator=(const Acquisition&) = delete;
  ~Acquisition() override;

  void end() override;

  /// `reserved` is what the session may hold only once. `datacenter` is empty or must be the session's.
  void begin(const std::string& reserved, const std::string& datacenter, WaitObserver observer = {});

 protected:
  /// Looks how things stand, once they have moved beyond an index, and goes on from there.
  virtual void look(Index beyond) = 0;
  /// How to let go of what was taken so far, or what is held; empty: nothing was.
  virtual LettingGo::Release release() const = 0;

  const std::string& session_id() const noexcept { return session_->state()->id(); }
  const Call& scope() const noexcept { return session_->scope(); }
  const AgentCore::Parts& parts() const noexcept { return parts_; }
  bool wait() const noexcept { return wait_; }

  /// `next(Result<model::Answer>)` is called unless it is over by then.
  template <class Next>
  void ask(model::Query query, Index beyond, Consistency consistency, Next next) {
    model::Read read;
    // A wait that ends without news may have met a restore at a Consul server, which lowers the index.
    read.min_index = waited_on_ = beyond == waited_on_ ? 0 : beyond;
    read.consistency = consistency;
    read.for_lock = true;
    read.call = scope();
    read.call.stop = stop_.get_token();
    parts_.backend->query(std::move(query), std::move(read))
        .then(
            [self = shared_from_this(), next = std::move(next)](const Result<model::Answer>& answer) mutable {
              if (!self->over_) next(answer);
            });
  }

  /// The same for a command.
  template <class Next>
  void apply(model::Command command, Next next) {
    applying_ = true;
    parts_.backend->apply(std::move(command), scope())
        .then([self = shared_from_this(),
               next = std::move(next)](const Result<model::Outcome>& outcome) mutable {
          self->applying_ = false;
          if (self->over_) return self->undo();
          // Waiting has only shown that the token may read.
          const Status status = outcome.status();
          status.code() == Code::kPermissionDenied&& base::is_rejection(status) ? self->fail(status)
                                                                                : next(outcome);
        });
  }

  /// Another session is ahead, as of `index`.
  void wait_for_change(Index index);
  void wait_for_lock_delay();

  void fail_or_retry(const Status& status);
  void fail(const Status& status);
  /// It is held, and stays so until the answer's end.
  void succeed(std::uint64_t fence, model::Query watched, std::function<bool(const model::Value&)> is_held);

 private:
  /// Begins, once the key is free of what was before.
  void take(const std::string& reserved);
  void note_waiting();
  void look_after(Duration pause);
  /// Ends it without success.
  void abandon();
  /// Takes back what was done, unless the session's end has; then the key may be taken again.
  void undo();
  void finish();

  const std::shared_ptr<OpenSession> session_;
  const AgentCore::Parts& parts_;
  const bool wait_;
  Completion<std::shared_ptr<HeldLock>> done_;
  std::string reserved_;
  std::stop_source stop_;
  std::unique_ptr<env::Timer> pause_;
  WaitObserver observer_;
  std::optional<std::stop_callback<std::function<void()>>> on_session_lost_;
  base::RetryState retry_;
  bool has_waited_ = false;
  std::uint64_t polls_ = 0;
  Index waited_on_ = 0;    // by the last query
  bool applying_ = false;  // a command is under way; what it comes to must be known before it is taken back
  bool over_ = false;
};

/// Takes the lock at a key, waiting for it or not. Errors as Lock's. Threads: any.
Async<std::shared_ptr<HeldLock>> acquire_lock(const std::shared_ptr<OpenSession>& session, std::string key,
                                              std::string value, bool wait, const Call& call,
                                              WaitObserver observer = {});
/// The same with a DirectBackend.
Async<std::shared_ptr<HeldLock>> claim_lock(const std::shared_ptr<OpenSession>& session, std::string key,
                                            std::string value, bool wait, const Call& call,
                                            WaitObserver observer);
/// Takes a place in a semaphore. Errors as Semaphore's. Threads: any.
Async<std::shared_ptr<HeldLock>> acquire_permit(const std::shared_ptr<OpenSession>& session,
                                                std::string prefix, unsigned permits, bool wait,
                                                const Call& call);

}  // namespace discovery::api
