#include "lib/api/held_lock.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <set>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/model/kv/session.h"

namespace discovery::api {

bool may_pass(const Status& failure) noexcept {
  return failure.code() == Code::kUnavailable || failure.code() == Code::kDeadlineExceeded ||
         failure.code() == Code::kUnknownOutcome;
}

LettingGo::LettingGo(std::shared_ptr<OpenSession> session, std::string key, Release release)
    : session_(std::move(session)), key_(std::move(key)), release_(std::move(release)) {}

void LettingGo::begin(std::shared_ptr<OpenSession> session, std::string key, Release release,
                      std::optional<Completion<Unit>> done) {
  session->state()->begin_leaving(key);
  std::make_shared<LettingGo>(std::move(session), std::move(key), std::move(release))
      ->attempt(std::move(done));
}

void LettingGo::attempt(std::optional<Completion<Unit>> done) {
  AgentCore& core = *session_->state()->core();
  auto ended = [self = shared_from_this(), done = std::move(done)](const Result<Unit>& result) mutable {
    if (done) (*done)(result);
    SessionState& session = *self->session_->state();
    // A session that has ended has let go of everything; and then there may be nobody to ask any more.
    if (!may_pass(result.status()) || !session.alive()) return session.leave_key(self->key_);
    AgentCore& loop = *session.core();
    loop.add(*self);
    if (!self->pause_) self->pause_ = loop.parts().env->make_timer();
    self->pause_->start(self->pause_length_, [self, &loop] {
      loop.remove(*self);
      self->attempt(std::nullopt);
    });
    self->pause_length_ = std::min(self->pause_length_ * 2, kLongestPause);
  };
  release_(core.parts(), Completion<Unit>(nullptr, nullptr, std::move(ended)));
}

/// Hears when the key is lost. What belongs to the loop ends by detach().
class HeldLock::Guard final : public Attached, private model::Sink {
 public:
  Guard(std::shared_ptr<OpenSession> session, std::string key, Kind kind)
      : session_(std::move(session)),
        key_(std::move(key)),
        kind_(std::move(kind)),
        session_lost_(session_->state()->lost(), [lost = lost_]() mutable { lost.request_stop(); }) {
    core().add(*this);
    model::Read read;
    read.call.token = session_->token();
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
    if (!handle_) return done(Status(Code::kNotFound, "the lock was lost before"));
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
    core().remove(*this);
    ended_.store(true, std::memory_order_release);
    core().executor()->post([lost = lost_]() mutable { lost.request_stop(); });
  }

  void on_answer(const model::Answer& answer) override {
    if (!answer.meta.live || kind_.is_held(answer.value())) return;
    // Not in here: this call comes from what lose() destroys.
    core().parts().env->post(lifetime_.guard([this] { lose(); }));
  }
  void on_error(const Status&) override {}

  const std::shared_ptr<OpenSession> session_;
  const std::string key_;
  const Kind kind_;
  base::Lifetime lifetime_;
  std::unique_ptr<model::WatchHandle> handle_;
  std::atomic<bool> ended_{false};
  std::stop_source lost_;
  std::stop_callback<std::function<void()>> session_lost_;
};

HeldLock::HeldLock(std::shared_ptr<OpenSession> session, std::string key, std::uint64_t fence, Kind kind)
    : session_(session),
      fence_(fence),
      guard_(std::make_shared<Guard>(std::move(session), std::move(key), std::move(kind))) {}

HeldLock::~HeldLock() {
  if (guard_) release().then([](const Result<Unit>&) {});
}

bool HeldLock::alive() const { return guard_ && guard_->alive(); }
std::stop_token HeldLock::lost() const noexcept { return guard_->lost(); }

Async<Unit> HeldLock::release() {
  const Call call{.token = session_->token()};
  return session_->state()->core()->ask<Unit>(
      call, CallKind::kWrite,
      [guard = guard_](const AgentCore::Parts&, Completion<Unit> done) { guard->release(std::move(done)); });
}

Acquisition::~Acquisition() {
  if (!over_) session_->state()->core()->remove(*this);  // what it waited for has gone without a word
}

void Acquisition::end() {
  const auto self = shared_from_this();  // what it waits for holds it, and is cancelled
  fail({Code::kCancelled, "the agent has stopped"});
}

void Acquisition::begin(const std::string& reserved) {
  done_.on_given_up([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->abandon();
  });
  pause_ = parts_.env->make_timer();
  session_->state()->core()->add(*this);
  take(reserved);
}

void Acquisition::take(const std::string& reserved) {
  SessionState& session = *session_->state();
  if (over_) return;
  if (!session.alive()) return fail({Code::kFailedPrecondition, "the session is lost: open another one"});
  if (session.is_leaving(reserved)) {
    return session.when_left(reserved, [self = shared_from_this(), reserved] { self->take(reserved); });
  }
  if (!session.take_key(reserved)) {
    return fail(
        {Code::kFailedPrecondition, "the session holds \"" + reserved + "\" already, or is about to"});
  }
  reserved_ = reserved;
  look(0);
}

void Acquisition::look_after_pause() {
  pause_->start(pause_length_, [self = shared_from_this()] {
    if (!self->over_) self->look(0);
  });
  pause_length_ = std::min(pause_length_ * 2, kLongestPause);
}

void Acquisition::fail_or_retry(const Status& status) {
  if (!session_->state()->alive())
    return fail(Status(Code::kFailedPrecondition, "the session is lost: open another one"));
  if (!wait_ || !may_pass(status)) return fail(status);
  look_after_pause();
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
  done_(std::make_shared<HeldLock>(session_, reserved_, fence,
                                   HeldLock::Kind{std::move(watched), std::move(is_held), release()}));
}

void Acquisition::finish() {
  over_ = true;
  stop_.request_stop();
  pause_.reset();
  session_->state()->core()->remove(*this);
}

// --- semaphore ---------------------------------------------------------------------------------------------

namespace {

/// How a semaphore stands, as its keys say.
struct Standing {
  Index modified = 0;                 ///< of the key that says who holds it; 0: there is none
  model::SemaphoreHolders holders{};  ///< those that live: whose own key is held by their session
};

/// The keys of one semaphore.
struct Keys {
  std::string prefix;

  std::string holders() const { return prefix + "/" + std::string(model::kSemaphoreKey); }
  std::string contender(const std::string& session) const { return prefix + "/" + session; }
};

Result<Standing> read_standing(const model::Value& value, const Keys& keys, std::int64_t permits) {
  Standing standing;
  standing.holders.limit = permits;
  std::set<std::string_view> alive;
  const std::string key = keys.holders();
  for (const model::KvEntryRef& entry : std::get<model::KvEntries>(value)) {
    if (!entry->session().empty()) alive.insert(entry->session());
    if (entry->key() != key) continue;
    auto holders = model::decode_semaphore(entry->value(), permits);
    if (entry->flags() != model::kSemaphoreFlags || !holders.ok())
      return Status(Code::kFailedPrecondition, "the key \"" + key + "\" is in use for something else");
    standing.modified = entry->modify_index();
    standing.holders = *std::move(holders);
  }
  std::erase_if(standing.holders.holders, [&](const auto& holder) { return !alive.contains(holder.first); });
  return standing;
}

model::KvOperation holders_command(const Keys& keys, const Standing& standing) {
  model::KvOperation command;
  command.verb = model::Verb::kCas;
  command.key = keys.holders();
  command.value = model::encode(standing.holders);
  command.flags = model::kSemaphoreFlags;
  command.index = standing.modified;
  return command;
}

/// Takes a session out of the holders, and its key away; again and again while others are faster. What it
/// does not reach is made good by the session's end. Threads: the loop's.
class Departure : public std::enable_shared_from_this<Departure> {
 public:
  Departure(const AgentCore::Parts& parts, Keys keys, std::int64_t permits, std::string session,
            std::string token)
      : parts_(parts),
        keys_(std::move(keys)),
        permits_(permits),
        session_(std::move(session)),
        token_(std::move(token)) {}

  void begin(Completion<Unit> done) {
    done_.emplace(std::move(done));
    look();
  }

 private:
  void look() {
    model::Read read;
    read.call.token = token_;
    parts_.backend->query(model::ListKeysWithValues{keys_.prefix + "/"}, std::move(read))
        .then([self = shared_from_this()](const Result<model::Answer>& answer) {
          if (!answer.ok()) return self->finish(answer.status());
          self->leave(answer->value());
        });
  }

  void leave(const model::Value& value) {
    auto standing = read_standing(value, keys_, permits_);
    if (!standing.ok()) return finish(standing.status());
    if (standing->holders.holders.erase(session_) == 0) {
      was_held_ = false;
      return remove_key();
    }
    parts_.backend->apply(holders_command(keys_, *standing), {.token = token_})
        .then([self = shared_from_this()](const Result<model::Outcome>& outcome) {
          if (!outcome.ok()) return self->finish(outcome.status());
          outcome->result ? self->remove_key() : self->look();
        });
  }

  void remove_key() {
    model::KvOperation command;
    command.verb = model::Verb::kDelete;
    command.key = keys_.contender(session_);
    parts_.backend->apply(std::move(command), {.token = token_})
        .then([self = shared_from_this()](const Result<model::Outcome>& outcome) {
          if (!outcome.ok()) return self->finish(outcome.status());
          self->finish(self->was_held_ ? Status() : Status(Code::kNotFound, "the permit was lost before"));
        });
  }

  void finish(const Status& status) { status.ok() ? (*done_)(Unit{}) : (*done_)(status); }

  const AgentCore::Parts& parts_;
  const Keys keys_;
  const std::int64_t permits_;
  const std::string session_;
  const std::string token_;
  std::optional<Completion<Unit>> done_;
  bool was_held_ = true;
};

class PermitAcquisition final : public Acquisition {
 public:
  PermitAcquisition(std::shared_ptr<OpenSession> session, const AgentCore::Parts& parts, std::string prefix,
                    unsigned permits, bool wait, Completion<std::shared_ptr<HeldLock>> done)
      : Acquisition(std::move(session), parts, wait, std::move(done)),
        keys_{std::move(prefix)},
        permits_(permits) {}

 private:
  /// First the session's own key, by which others see that it lives; then who holds the semaphore.
  void look(Index beyond) override {
    if (!contends_) return contend();
    ask(model::ListKeysWithValues{keys_.prefix + "/"}, beyond, Consistency::kDefault,
        [this](const Result<model::Answer>& answer) {
          if (!answer.ok()) return fail_or_retry(answer.status());
          auto standing = read_standing(answer->value(), keys_, permits_);
          if (!standing.ok()) return fail(standing.status());
          decide(*std::move(standing), answer->meta.index);
        });
  }

  void contend() {
    model::KvOperation command;
    command.verb = model::Verb::kLock;
    command.key = keys_.contender(session_id());
    command.flags = model::kSemaphoreFlags;
    command.session = session_id();
    contends_ = true;
    apply(std::move(command), [this](const Result<model::Outcome>& outcome) {
      if (!outcome.ok()) {
        contends_ = outcome.status().code() == Code::kUnknownOutcome;
        return fail_or_retry(outcome.status());
      }
      if (!outcome->result)
        return fail({Code::kFailedPrecondition, "the contender's key \"" + keys_.contender(session_id()) +
                                                    "\" is held by somebody else"});
      look(0);
    });
  }

  void decide(Standing standing, Index index) {
    auto& holders = standing.holders;
    if (holders.limit != permits_) {
      return fail({Code::kFailedPrecondition, "\"" + keys_.prefix + "\" has " +
                                                  std::to_string(holders.limit) + " permits, not " +
                                                  std::to_string(permits_)});
    }
    const bool mine = holders.holders.contains(session_id());
    if (mine && claimed_) return hold(standing.modified);  // the claim whose outcome was not known
    if (!mine && std::ssize(holders.holders) >= permits_) {
      if (!wait()) return fail({Code::kConflict, "all permits of \"" + keys_.prefix + "\" are held"});
      reset_pause();
      return look(index);
    }
    // Also if it is ours without a holder, since it could not be let go: anew it has a fence of its own.
    holders.holders[session_id()] = true;
    claimed_ = true;
    apply(holders_command(keys_, standing), [this](const Result<model::Outcome>& outcome) {
      if (!outcome.ok()) return fail_or_retry(outcome.status());
      claimed_ = outcome->result;
      if (!outcome->result || outcome->index == 0) return look(0);  // others were faster, or it must be read
      hold(outcome->index);
    });
  }

  void hold(Index fence) {
    succeed(fence, model::ListKeysWithValues{keys_.prefix + "/"},
            [keys = keys_, permits = permits_, session = session_id()](const model::Value& value) {
              const auto standing = read_standing(value, keys, permits);
              return standing.ok() && standing->holders.holders.contains(session);
            });
  }

  LettingGo::Release release() const override {
    if (!contends_) return nullptr;
    return [keys = keys_, permits = permits_, session = session_id(), token = token()](
               const AgentCore::Parts& parts, Completion<Unit> done) {
      std::make_shared<Departure>(parts, keys, permits, session, token)->begin(std::move(done));
    };
  }

  const Keys keys_;
  const std::int64_t permits_;
  bool contends_ = false;  // its own key may be there
  bool claimed_ = false;   // it may be among the holders
};

}  // namespace

Async<std::shared_ptr<HeldLock>> acquire_permit(const std::shared_ptr<OpenSession>& session,
                                                std::string prefix, unsigned permits, bool wait,
                                                const Call& call) {
  using Lock = std::shared_ptr<HeldLock>;
  if (permits == 0) return invalid_argument("a semaphore has at least one permit");
  while (prefix.ends_with('/')) prefix.pop_back();
  return session->state()->core()->ask<Lock>(
      call, CallKind::kRead,
      [session, prefix = std::move(prefix), permits, wait](const AgentCore::Parts& parts,
                                                           Completion<Lock> done) mutable {
        std::make_shared<PermitAcquisition>(session, parts, prefix, permits, wait, std::move(done))
            ->begin(prefix + "/");
      });
}

}  // namespace discovery::api
