#include "lib/sdk/backends/kubernetes/lease_locks.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/random.h"
#include "lib/sdk/backends/driver/value_tables.h"

namespace discovery::backends::kubernetes {
namespace {

/// How often try_acquire() repeats a write that has failed although the Lease is free.
constexpr int kMaxConflicts = 5;
/// The longest Lease whose expiry try_acquire() waits for.
constexpr Duration kMaxAwaitedExpiry = std::chrono::minutes(1);
constexpr int kRenewalsPerTtl = 3;
constexpr int kRetriesPerTtl = 12;
constexpr std::size_t kMaxSightings = 4096;
constexpr Duration kReleaseTimeout = std::chrono::seconds(10);

/// Whether a JSON patch may have failed because its term is over: its test fails with 422.
bool is_term_over(const Status& failure) {
  return failure.code() == Code::kInvalidArgument || failure.code() == Code::kNotFound;
}

}  // namespace

/// Follows one Lease, and how long it stays protected.
class LeaseLocks::Observation final : private RecordObserver<Message> {
 public:
  /// `changed` gets ok after each change and when the protection ends, and each error.
  Observation(LeaseLocks& locks, std::string name, std::function<void(const Status&)> changed)
      : locks_(locks),
        name_(std::move(name)),
        changed_(std::move(changed)),
        expiry_(locks.client_.env().make_timer()),
        informer_(locks.client_, locks.leases_.named(name_), {}, *this) {
    if (const auto seen = locks_.sightings_.find(name_); seen != locks_.sightings_.end())
      protection_ = seen->second.protection;
  }

  /// Reads the Lease again, unless that is under way.
  void verify() {
    is_current_ = false;
    if (!std::exchange(is_reading_, true)) informer_.list();
  }

  void when_following(UniqueFunction<void()> then) { informer_.when_following(std::move(then)); }

  bool is_current() const noexcept { return is_current_; }
  /// Nothing if the Lease does not exist.
  const std::optional<LeaseRecord>& record() const noexcept { return record_; }
  Index index() const noexcept { return index_; }
  bool is_protected() const { return now() < protection_.until(); }

 private:
  Duration now() const { return locks_.client_.env().clock().monotonic(); }

  void on_listing() override {
    incoming_.reset();
    after_gap_ = true;
  }
  void on_put(const Message& lease) override { incoming_ = read_lease(lease); }
  void on_delete(std::string_view) override { incoming_.reset(); }

  void on_commit(Index index) override {
    if (incoming_ && !incoming_->ok()) return on_error(incoming_->status());
    record_ = incoming_ ? std::optional(**incoming_) : std::nullopt;
    index_ = index;
    is_current_ = true;
    is_reading_ = false;
    protection_.observe(record_.value_or(LeaseRecord()), std::exchange(after_gap_, false), now());
    auto& sightings = locks_.sightings_;
    if (sightings.size() >= kMaxSightings && !sightings.contains(name_))
      sightings.erase(std::ranges::min_element(
          sightings, {}, [](const auto& entry) { return entry.second.protection.until(); }));
    sightings[name_].protection = protection_;
    is_protected() ? expiry_->start(protection_.until() - now(), [this] { changed_({}); })
                   : expiry_->cancel();
    changed_({});
  }

  void on_error(const Status& cause) override {
    is_current_ = is_reading_ = false;
    expiry_->cancel();
    changed_(cause);
  }

  LeaseLocks& locks_;
  const std::string name_;
  const std::function<void(const Status&)> changed_;
  std::optional<Result<LeaseRecord>> incoming_;
  std::optional<LeaseRecord> record_;
  Index index_ = 0;
  bool is_current_ = false;
  bool is_reading_ = true;
  bool after_gap_ = false;
  LeaseProtection protection_;
  const std::unique_ptr<env::Timer> expiry_;
  Informer informer_;
};

class LeaseLocks::LeaderFollower final : public Follower {
 public:
  LeaderFollower(LeaseLocks& locks, const std::string& key, Emit<std::optional<Leader>> emit)
      : state_(std::move(emit)), lease_(locks, lease_name(key), [this](const Status& status) {
          if (!status.ok()) return state_.fail(status);
          state_.commit(lease_.index(),
                        lease_.record() && lease_.is_protected() ? lease_.record()->leader() : std::nullopt);
        }) {}

  void when_following(UniqueFunction<void()> then) override { lease_.when_following(std::move(then)); }

 private:
  LeaderState state_;
  Observation lease_;
};

class LeaseLocks::LeaseClaim final : public api::Claim {
 public:
  LeaseClaim(LeaseLocks& locks, SessionOptions session, api::ClaimSpec spec, api::ClaimObserver& observer)
      : locks_(locks),
        env_(locks.client_.env()),
        session_(std::move(session)),
        spec_(std::move(spec)),
        name_(lease_name(spec_.key)),
        number_(env_.random().next()),
        observer_(observer),
        pause_(env_.make_timer()),
        expiry_(env_.make_timer()),
        lease_(locks, name_, [this](const Status& status) { on_change(status); }) {}

  Release release() const override {
    if (!term_) return nullptr;
    return [&locks = locks_, name = name_, term = *term_](Callback<Unit> done) {
      locks.release(name, term, std::move(done));
    };
  }

 private:
  Duration now() const { return env_.clock().monotonic(); }

  bool is_mine() const {
    const std::optional<LeaseRecord>& record = lease_.record();
    return record && record->holder == spec_.session && record->term && record->term->claim == number_;
  }

  void on_change(const Status& status) {
    if (ended_) return;
    if (status.ok() && !spec_.wait) note_try();
    if (status.ok()) return held_ ? check_held() : advance();
    if (!held_) on_failure(status);
  }

  void note_try() {
    const auto seen = locks_.sightings_.find(name_);
    if (seen != locks_.sightings_.end() && !std::exchange(seen->second.was_tried, true)) is_first_try_ = true;
  }

  void on_failure(const Status& cause) {
    if (!spec_.wait || retry_.is_mistake(cause))
      return end(base::is_outage(cause) ? with_code(Code::kUnavailable, cause) : cause);
    waiting_ = false;
    observer_.on_retry(cause);
  }

  /// A process that tries only once would never see a dead holder's Lease expire. So its try watches one that
  /// looks abandoned, until it expires or changes.
  bool awaits_expiry() {
    const std::optional<LeaseRecord>& record = lease_.record();
    if (!is_first_try_ || !record || record->protection() > kMaxAwaitedExpiry) return false;
    if (awaited_.empty() && record->looks_abandoned(env_.clock().wall())) awaited_ = record->signature;
    return awaited_ == record->signature;
  }

  void wait() {
    if (!spec_.wait && !awaits_expiry()) return end(conflict());
    pause_->cancel();
    conflicts_ = 0;
    retry_.note_success();
    if (!std::exchange(waiting_, true)) observer_.on_waiting();
  }

  /// Until the acquisition shows, the watch has the version that it replaced.
  void check_held() {
    const Index version = lease_.record() ? lease_.record()->version : lease_.index();
    if ((version > term_->fence || is_term_over(last_failure_)) && !is_mine())
      end({Code::kNotFound, "the Lease was taken or deleted"});
  }

  void advance() {
    if (ended_ || held_ || request_ || pausing_ || !lease_.is_current()) return;
    const std::optional<LeaseRecord>& record = lease_.record();
    if (is_mine()) {  // by a request whose response was lost
      term_ = record->term;
      if (attempted_ != record->version)
        return send(locks_.patch(name_, "renewing", renewal_patch(*term_, env_.clock().wall()), session_.ttl),
                    record->version);
      return;
    }
    if (lease_.is_protected()) return wait();
    const Index version = record ? record->version : lease_.index();
    if (attempted_ == version) return;  // the watch will bring what has happened since
    if (!record) {
      // It is created without a holder, so that every fence is a version of the Lease.
      ApiRequest create = locks_.patch(name_, "creating", empty_lease(name_), session_.ttl);
      create.method = "POST";
      create.path = locks_.leases_.path();
      create.content_type = "application/json";
      return send(std::move(create), version);
    }
    term_ =
        Term{record->transitions % INT32_MAX + 1, version, session_.expiry.count(), number_, spec_.session};
    if (const auto session = locks_.sessions_.find(spec_.session); session != locks_.sessions_.end())
      session->second.terms[name_] = *term_;
    send(locks_.patch(name_, "acquiring", acquisition_patch(*term_, spec_.value, env_.clock().wall()),
                      session_.ttl),
         version);
  }

  void send(ApiRequest request, Index version) {
    attempted_ = version;
    pause_->cancel();
    const bool creates = request.method == "POST", confirms = is_mine();
    request_ = locks_.client_.send(std::move(request), [this, creates, confirms,
                                                        begun = now()](const Result<std::string>& body) {
      request_.reset();
      const Status failure = body.status();
      if (body.ok() && !creates && now() < begun + session_.ttl) return hold(begun);
      const bool is_outdated = failure.code() == Code::kConflict ||
                               (!creates && failure.code() == Code::kNotFound) ||
                               (confirms && is_term_over(failure));
      if (body.ok() || is_outdated) return await_change(failure);
      on_failure(failure.code() == Code::kNotFound ? with_code(Code::kFailedPrecondition, failure) : failure);
      if (ended_) return;
      pausing_ = true;
      pause_->start(retry_.next_delay(env_.random()), [this] {
        pausing_ = false;
        attempted_ = 0;
        advance();
      });
    });
  }

  /// The response suggests that the Lease has changed. But a quota or an admission webhook gives the same
  /// codes, so if the watch brings nothing, the Lease is read and the write is repeated.
  void await_change(const Status& failure) {
    if (!failure.ok() && ++conflicts_ > (spec_.wait ? 2 : kMaxConflicts))
      on_failure(with_code(Code::kUnavailable, failure));
    if (ended_) return;
    pause_->start(retry_.next_delay(env_.random()), [this] {
      attempted_ = 0;
      lease_.verify();
    });
    advance();
  }

  Status conflict() const {
    return {Code::kConflict, "the Lease " + base::go_quote(name_) + " is held, or has not expired yet"};
  }

  void hold(Duration begun) {
    if (ended_) return;
    held_ = true;
    extend(begun);
    check_held();
    if (!ended_) observer_.on_acquired(term_->fence);
  }

  /// Others count from when they see the write, which is later than `begun`.
  void extend(Duration begun) {
    retry_.note_success();
    deadline_ = begun + session_.ttl;
    observer_.on_deadline(deadline_);
    expiry_->start(deadline_ - now(), [this] { expire(); });
    pause_->start(session_.ttl / kRenewalsPerTtl, [this] { renew(); });
  }

  void renew() {
    request_ = locks_.client_.send(locks_.patch(name_, "renewing", renewal_patch(*term_, env_.clock().wall()),
                                                session_.ttl / kRenewalsPerTtl),
                                   [this, begun = now()](const Result<std::string>& body) {
                                     if (ended_) return;
                                     if (now() >= deadline_) return expire();
                                     last_failure_ = body.status();
                                     tracker_.note(last_failure_);
                                     if (body.ok()) return extend(begun);
                                     if (is_term_over(last_failure_)) lease_.verify();
                                     if (retry_.note_failure(last_failure_))
                                       env_.log().write(Level::kWarn, "kubernetes", last_failure_.message());
                                     pause_->start(session_.ttl / kRetriesPerTtl, [this] { renew(); });
                                   });
  }

  void expire() {
    const Status cause{Code::kUnavailable, "the Lease " + base::go_quote(name_) + " was not renewed in time" +
                                               (last_failure_.ok() ? "" : ": " + last_failure_.message())};
    if (!ended_) env_.log().write(Level::kWarn, "kubernetes", cause.message());
    end(cause);
  }

  void end(const Status& cause) {
    pause_->cancel();
    if (std::exchange(ended_, true)) return;
    if (held_) forget_term();
    observer_.on_ended(cause);
  }

  /// A lost Lease expires by itself, also when its session is closed.
  void forget_term() {
    if (const auto session = locks_.sessions_.find(spec_.session); session != locks_.sessions_.end())
      session->second.terms.erase(name_);
  }

  LeaseLocks& locks_;
  env::Env& env_;
  const SessionOptions session_;
  const api::ClaimSpec spec_;
  const std::string name_;
  const std::uint64_t number_;
  api::ClaimObserver& observer_;
  std::optional<Term> term_;  // of the latest attempt; earlier ones can no longer apply
  Index attempted_ = 0;       // the version that the latest request was based on
  std::string awaited_;       // the signature of the Lease that looked abandoned
  Duration deadline_{};
  Status last_failure_;
  base::RetryState retry_;
  base::StateTracker tracker_ = base::StateTracker::renewal(locks_.client_.observer(), spec_.session);
  int conflicts_ = 0;
  bool is_first_try_ = false;  // of this agent for the Lease
  bool waiting_ = false;
  bool pausing_ = false;
  bool held_ = false;
  bool ended_ = false;
  const std::unique_ptr<env::Timer> pause_;
  const std::unique_ptr<env::Timer> expiry_;
  FollowerPtr request_;
  Observation lease_;
};

LeaseLocks::LeaseLocks(ApiClient& client, const std::string& name_space)
    : client_(client), leases_{"/apis/coordination.k8s.io/v1", name_space, "leases"} {}

std::string LeaseLocks::open_session(const SessionOptions& options) {
  const std::string label = base::percent_encode(options.name.substr(0, 100), ":/");
  std::string id = (label.empty() ? "" : label + "_") + env::random_uuid(client_.env().random());
  sessions_.emplace(id, Session{options});
  return id;
}

void LeaseLocks::close_session(const std::string& id, Callback<Unit> done) {
  struct Closing {
    std::size_t left;
    Callback<Unit> done;
    Status failure{};
  };
  const auto session = sessions_.extract(id);
  if (session.empty() || session.mapped().terms.empty()) return done(Unit{});
  const auto closing = std::make_shared<Closing>(Closing{session.mapped().terms.size(), std::move(done)});
  for (const auto& [name, term] : session.mapped().terms) {
    release(name, term, [closing](const Result<Unit>& released) {
      if (!released.ok() && released.status().code() != Code::kNotFound) closing->failure = released.status();
      if (--closing->left == 0)
        closing->failure.ok() ? closing->done(Unit{}) : closing->done(closing->failure);
    });
  }
}

Result<std::unique_ptr<api::Claim>> LeaseLocks::claim(api::ClaimSpec spec, api::ClaimObserver& observer) {
  const auto session = sessions_.find(spec.session);
  if (session == sessions_.end()) return Status(Code::kFailedPrecondition, "the session was closed");
  return std::unique_ptr<api::Claim>(
      std::make_unique<LeaseClaim>(*this, session->second.options, std::move(spec), observer));
}

FollowerPtr LeaseLocks::follow_leader(const std::string& key, Emit<std::optional<Leader>> emit) {
  return std::make_unique<LeaderFollower>(*this, key, std::move(emit));
}

ApiRequest LeaseLocks::patch(const std::string& name, const char* verb, std::string body,
                             Duration timeout) const {
  const char* const type =
      body.starts_with('[') ? "application/json-patch+json" : "application/merge-patch+json";
  return {"PATCH",
          leases_.path() + "/" + name,
          verb + (" the Lease " + base::go_quote(name)),
          type,
          std::move(body),
          std::min<Duration>(timeout, ApiRequest().timeout),
          true};
}

void LeaseLocks::release(const std::string& name, const Term& term, Callback<Unit> done) {
  client_.send_detached(
      patch(name, "releasing", release_patch(term, client_.env().clock().wall()), kReleaseTimeout),
      [this, name, term, done = std::move(done)](const Result<std::string>& body) mutable {
        if (!body.ok() && !is_term_over(body.status())) return done(body.status());
        if (const auto session = sessions_.find(term.holder); session != sessions_.end()) {
          std::erase_if(session->second.terms,
                        [&](const auto& held) { return held.second.claim == term.claim; });
        }
        if (!body.ok())
          return done(Status(Code::kNotFound, "the lock was already lost: " + body.status().message()));
        if (const auto seen = sightings_.find(name);
            seen != sightings_.end() && seen->second.protection.last_term() == term.claim)
          sightings_.erase(seen);
        done(Unit{});
      });
}

}  // namespace discovery::backends::kubernetes
