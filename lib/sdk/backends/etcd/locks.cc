#include "lib/sdk/backends/etcd/locks.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/sdk/backends/driver/value_tables.h"
#include "lib/sdk/backends/etcd/range_follower.h"

namespace discovery::backends::etcd {
namespace {

/// Follows the contenders for a lock.
class Queue final : private RecordObserver<KeyValue> {
 public:
  /// `changed` gets the revision of each state, and each error.
  Queue(Client& client, std::string queue, std::function<void(const Result<Index>&)> changed)
      : queue_(std::move(queue)),
        changed_(std::move(changed)),
        range_(client, {KeySpan::of_prefix(queue_)}, *this) {}

  std::optional<Leader> first() const {
    const auto found =
        std::min_element(contenders_.begin(), contenders_.end(),
                         [](const auto& a, const auto& b) { return a.second.fence < b.second.fence; });
    return found == contenders_.end() ? std::nullopt : std::optional(found->second);
  }
  /// The creation revision of a contender's key; 0 if it is absent.
  Index created(const std::string& key) const {
    const auto found = contenders_.find(key);
    return found == contenders_.end() ? 0 : found->second.fence;
  }

 private:
  void on_listing() override { contenders_.clear(); }
  void on_put(const KeyValue& entry) override {
    if (!is_contender(queue_, entry)) return on_delete(entry.key);
    contenders_[std::string(entry.key)] = {std::string(entry.value), lease_text(entry.lease), entry.created};
  }
  void on_delete(std::string_view key) override { contenders_.erase(std::string(key)); }
  void on_commit(Index index) override { changed_(index); }
  void on_error(const Status& cause) override { changed_(cause); }

  const std::string queue_;
  const std::function<void(const Result<Index>&)> changed_;
  std::map<std::string, Leader> contenders_;
  RangeFollower range_;
};

class LeaderFollower final : public Follower {
 public:
  LeaderFollower(Client& client, const std::string& lock, Emit<std::optional<Leader>> emit)
      : state_(std::move(emit)), queue_(client, lock + "/", [this](const Result<Index>& index) {
          index.ok() ? state_.commit(*index, queue_.first()) : state_.fail(index.status());
        }) {}

 private:
  LeaderState state_;
  Queue queue_;
};

}  // namespace

bool is_contender(std::string_view queue, const KeyValue& entry) {
  return entry.lease != 0 && entry.key.starts_with(queue) &&
         parse_lease(entry.key.substr(queue.size())) == entry.lease;
}

class Locks::QueuedClaim final : public api::Claim {
 public:
  QueuedClaim(Locks& locks, const std::string& lock, api::ClaimSpec spec, api::ClaimObserver& observer)
      : locks_(locks),
        spec_(std::move(spec)),
        queue_name_(lock + "/"),
        key_(queue_name_ + spec_.session),
        lease_(parse_lease(spec_.session)),
        observer_(observer),
        timer_(locks.client_.env().make_timer()) {
    locks_.claimed_.insert(key_);
    join();
  }
  ~QueuedClaim() override {
    locks_.claimed_.erase(key_);
    if (joins_in_doubt_ > 0) locks_.doubtful_[lease_].insert(key_);
  }
  QueuedClaim(const QueuedClaim&) = delete;
  QueuedClaim& operator=(const QueuedClaim&) = delete;

  Release release() const override {
    return [&locks = locks_, key = key_, created = created_](Callback<Unit> done) {
      locks.withdraw(key, created, std::move(done));
    };
  }

 private:
  void join() {
    TxnRequest txn;
    txn.require_created(key_, 0);
    txn.put(key_, spec_.value, lease_);
    txn.read_on_failure({.span = {key_}, .keys_only = true});
    ++joins_in_doubt_;
    locks_.client_.txn(txn, true, {"locking " + base::go_quote(key_)},
                       lifetime_.guard([this](const Result<TxnResponse>& response) { on_joined(response); }));
  }

  void on_joined(const Result<TxnResponse>& response) {
    if (response.status().code() != Code::kUnknownOutcome) --joins_in_doubt_;
    if (!response.ok()) return retry_or_end(response.status());
    if (response->succeeded) {
      created_ = response->revision;
      queue_.emplace(locks_.client_, queue_name_, [this](const Result<Index>& index) { on_queue(index); });
      return;
    }
    // An earlier attempt has left the key. A deletion of it may be under way, so it cannot serve as the lock.
    const bool found = !response->reads.empty() && !response->reads.front().entries.empty();
    if (!found) return retry_or_end({Code::kUnavailable, "etcd's response is malformed"});
    locks_.withdraw(
        key_, response->reads.front().entries.front().created,
        lifetime_.guard([this](const Result<Unit>& result) {
          result.ok() || result.status().code() == Code::kNotFound ? join() : retry_or_end(result.status());
        }));
  }

  void retry_or_end(const Status& cause) {
    if (cause.code() == Code::kNotFound)
      return end({Code::kFailedPrecondition, "the session was lost: open a new one"});
    on_failure(cause);
    if (!ended_) timer_->start(retry_.next_delay(locks_.client_.env().random()), [this] { join(); });
  }

  void on_failure(const Status& cause) {
    if (!spec_.wait || retry_.is_mistake(cause))
      return end(base::is_outage(cause) ? with_code(Code::kUnavailable, cause) : cause);
    waiting_ = false;
    observer_.on_retry(cause);
  }

  void on_queue(const Result<Index>& index) {
    if (ended_) return;
    if (!index.ok()) {
      if (!held_) on_failure(index.status());
      return;
    }
    if (queue_->created(key_) != created_) {
      if (held_) return end({Code::kNotFound, "the key of the lock was deleted"});
      return timer_->start({}, [this] {
        queue_.reset();
        created_ = 0;
        join();
      });
    }
    if (queue_->first()->fence != created_) {
      if (!spec_.wait)
        return end({Code::kConflict, "another session holds the lock " + base::go_quote(spec_.key)});
      retry_.note_success();
      if (!std::exchange(waiting_, true)) observer_.on_waiting();
    } else if (!std::exchange(held_, true)) {
      observer_.on_acquired(created_);
    }
  }

  void end(const Status& cause) {
    if (!std::exchange(ended_, true)) observer_.on_ended(cause);
  }

  Locks& locks_;
  const api::ClaimSpec spec_;
  const std::string queue_name_;
  const std::string key_;
  const LeaseId lease_;
  api::ClaimObserver& observer_;
  Index created_ = 0;  // of its key, once that is known
  int joins_in_doubt_ = 0;
  base::RetryState retry_;
  bool waiting_ = false;
  bool held_ = false;
  bool ended_ = false;
  std::optional<Queue> queue_;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

void Locks::open_session(const SessionOptions& options, const Call& call, Callback<std::string> done) {
  client_.grant(options.expiry, {"opening a session", call.timeout, call.stop},
                [done = std::move(done)](const Result<LeaseId>& lease) mutable {
                  lease.ok() ? done(lease_text(*lease)) : done(lease.status());
                });
}

/// A deposed leader renews leases until it notices, without a quorum. The read before the renewal shows that
/// any newer leader began later, and so counts the full TTL from a later time than the caller does.
void Locks::renew_session(const std::string& id, const Call& call, Callback<Unit> done) {
  const LeaseId lease = parse_lease(id);
  const Purpose purpose{"renewing a session", call.timeout, {}, Work::kRenewal};
  client_.confirm_quorum(
      purpose, [this, lease, purpose, done = std::move(done)](const Result<Unit>& confirmed) mutable {
        if (!confirmed.ok()) return done(confirmed.status());
        client_.keep_alive(lease, purpose, std::move(done));
        const auto doubtful = doubtful_.find(lease);
        if (doubtful == doubtful_.end()) return;
        for (const std::string& key : doubtful->second) withdraw(key, 0, [](const Result<Unit>&) {});
      });
}

void Locks::close_session(const std::string& id, Callback<Unit> done) {
  client_.revoke(parse_lease(id),
                 [this, lease = parse_lease(id), done = std::move(done)](Result<Unit> result) mutable {
                   doubtful_.erase(lease);
                   done(std::move(result));
                 });
}

std::unique_ptr<api::Claim> Locks::claim(const std::string& lock, api::ClaimSpec spec,
                                         api::ClaimObserver& observer) {
  return std::make_unique<QueuedClaim>(*this, lock, std::move(spec), observer);
}

FollowerPtr follow_leader(Client& client, const std::string& lock, Emit<std::optional<Leader>> emit) {
  return std::make_unique<LeaderFollower>(client, lock, std::move(emit));
}

void Locks::withdraw(const std::string& key, Index created, Callback<Unit> done) {
  const Purpose purpose{"unlocking " + base::go_quote(key)};
  const auto lost = [] { return Status(Code::kNotFound, "the lock was already lost"); };
  if (created == 0) {
    return client_.range(
        {.span = {key}, .keys_only = true}, purpose,
        [this, key, lost, done = std::move(done)](const Result<RangeResponse>& found) mutable {
          if (!found.ok()) return done(found.status());
          if (found->entries.empty() || found->entries.front().created == 0 || claimed_.contains(key))
            return done(lost());
          withdraw(key, found->entries.front().created, std::move(done));
        });
  }
  TxnRequest txn;
  txn.require_created(key, created);
  txn.erase({key});
  client_.txn(txn, true, purpose,
              [lost, done = std::move(done)](const Result<TxnResponse>& response) mutable {
                if (!response.ok()) return done(response.status());
                response->succeeded ? done(Unit{}) : done(lost());
              });
}

}  // namespace discovery::backends::etcd
