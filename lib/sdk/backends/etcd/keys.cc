#include "lib/sdk/backends/etcd/keys.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/sdk/backends/driver/value_tables.h"
#include "lib/sdk/backends/etcd/locks.h"
#include "lib/sdk/backends/etcd/range_follower.h"

namespace discovery::backends::etcd {
namespace {

class KeyFollower final : public Follower, private RecordObserver<KeyValue> {
 public:
  KeyFollower(Client& client, std::size_t prefix_size, RangeFollower::Options options,
              Emit<model::KvEntries> emit)
      : prefix_size_(prefix_size),
        table_(client.env(), std::move(emit)),
        range_(client, std::move(options), *this) {}

 private:
  void on_listing() override { table_.clear(); }
  void on_put(const KeyValue& entry) override {
    const std::string session = entry.lease == 0 ? "" : lease_text(entry.lease);
    table_.set(model::KvEntry::make(
        entry.key.substr(prefix_size_), entry.value,
        {.create_index = entry.created, .modify_index = entry.modified, .session = session}));
  }
  void on_delete(std::string_view key) override { table_.erase(key.substr(prefix_size_)); }
  void on_commit(Index index) override { table_.commit(index); }
  void on_error(const Status& cause) override { table_.fail(cause); }

  const std::size_t prefix_size_;
  KeyTable table_;
  RangeFollower range_;
};

/// Owned by its request.
class Commit final : public std::enable_shared_from_this<Commit> {
 public:
  Commit(Client& client, CommitPlan plan, const Call& call, Callback<model::Outcome> done)
      : client_(client),
        plan_(std::move(plan)),
        purpose_{describe(plan_), call.timeout, call.stop},
        done_(std::move(done)) {}

  /// A holder stays first in its queue until its key is deleted, so its key stands for the lock.
  void find_lock_holders(std::size_t from = 0) {
    while (from < plan_.conditions.size() && plan_.conditions[from].lock_session.empty()) ++from;
    if (from == plan_.conditions.size()) return grant_leases();
    const std::string queue = plan_.conditions[from].key + "/";
    // Not keys_only, for which etcd 3.7 omits the leases.
    client_.range({.span = KeySpan::of_prefix(queue)}, purpose_,
                  [self = shared_from_this(), from, queue](const Result<RangeResponse>& contenders) {
                    if (!contenders.ok()) return self->done_(contenders.status());
                    const KeyValue* first = nullptr;
                    for (const KeyValue& entry : contenders->entries) {
                      if (is_contender(queue, entry) && (first == nullptr || entry.created < first->created))
                        first = &entry;
                    }
                    CommitPlan::Condition& condition = self->plan_.conditions[from];
                    if (first == nullptr || lease_text(first->lease) != condition.lock_session)
                      return self->lose(condition);
                    condition.key = first->key;
                    condition.modified = first->created;
                    self->find_lock_holders(from + 1);
                  });
  }

 private:
  static std::string describe(const CommitPlan& plan) {
    if (!plan.puts.empty()) return "writing " + base::go_quote(plan.puts.begin()->first);
    return plan.deletions.empty() ? "checking keys"
                                  : "deleting " + base::go_quote(plan.deletions.front().key);
  }

  /// Keys with the same TTL share a lease.
  void grant_leases() {
    const auto missing = std::find_if(plan_.ttls.begin(), plan_.ttls.end(),
                                      [&](const auto& ttl) { return !leases_.contains(ttl.second); });
    if (missing == plan_.ttls.end()) return send();
    client_.grant(missing->second, purpose_,
                  [self = shared_from_this(), ttl = missing->second](const Result<LeaseId>& lease) {
                    if (!lease.ok()) return self->fail(lease.status());
                    self->leases_[ttl] = *lease;
                    self->grant_leases();
                  });
  }

  LeaseId lease_of(const std::string& key) const {
    const auto ttl = plan_.ttls.find(key);
    return ttl == plan_.ttls.end() ? 0 : leases_.at(ttl->second);
  }

  void send() {
    TxnRequest txn;
    for (const CommitPlan::Condition& condition : plan_.conditions) {
      condition.lock_session.empty() ? txn.require_modified(condition.key, condition.modified)
                                     : txn.require_created(condition.key, condition.modified);
      txn.read_on_failure({.span = {condition.key}, .keys_only = true});
    }
    for (const KeySpan& span : plan_.deletions) txn.erase(span);
    for (const auto& [key, value] : plan_.puts) txn.put(key, value, lease_of(key));
    client_.txn(txn, true, purpose_, [self = shared_from_this()](const Result<TxnResponse>& response) {
      if (response.status().code() == Code::kUnknownOutcome) return self->done_(response.status());
      if (!response.ok()) return self->fail(response.status());
      response->succeeded ? self->done_(model::Outcome{.index = response->revision})
                          : self->explain(*response);
    });
  }

  void explain(const TxnResponse& response) {
    bool relaxed = false;
    for (std::size_t i = 0; i < std::min(plan_.conditions.size(), response.reads.size()); ++i) {
      CommitPlan::Condition& condition = plan_.conditions[i];
      const KeyValue found =
          response.reads[i].entries.empty() ? KeyValue() : response.reads[i].entries.front();
      const Index actual = condition.lock_session.empty() ? found.modified : found.created;
      if (actual == condition.modified) continue;
      if (actual != 0 || !condition.or_absent) return lose(condition);
      condition.modified = 0;
      relaxed = true;
    }
    if (relaxed) return send();
    revoke_leases();
    done_(model::Outcome{.result = false});
  }

  /// Only if no key has them, because that would delete it.
  void revoke_leases() {
    for (const auto& [ttl, lease] : leases_) client_.revoke(lease, [](const Result<Unit>&) {});
  }

  /// No key was written. A lease that has expired, or whose grant is in doubt, only calls for a retry.
  void fail(const Status& cause) {
    const Code code = cause.code();
    if (code == Code::kPermissionDenied || code == Code::kResourceExhausted || code == Code::kInvalidArgument)
      revoke_leases();
    const bool is_about_lease =
        !plan_.ttls.empty() && (code == Code::kUnknownOutcome || code == Code::kNotFound);
    done_(is_about_lease
              ? Status(Code::kUnavailable, "no lease for " + purpose_.what + "; nothing was changed")
              : cause);
  }

  void lose(const CommitPlan::Condition& condition) {
    revoke_leases();
    model::TxnResults results;
    results.errors.push_back(
        {condition.operation, condition.lock_session.empty()
                                  ? base::go_quote(condition.key) + " is not at that index"
                                  : "the session does not hold the lock"});
    done_(model::Outcome{.result = false,
                         .details = std::make_shared<const model::SharedAnswer>(std::move(results))});
  }

  Client& client_;
  CommitPlan plan_;
  std::map<std::chrono::seconds, LeaseId> leases_;
  const Purpose purpose_;
  Callback<model::Outcome> done_;
};

}  // namespace

FollowerPtr follow_keys(Client& client, const std::string& prefix, const KeyQuery& query, Reading reading,
                        Emit<model::KvEntries> emit) {
  KeySpan span = query.is_prefix ? KeySpan::of_prefix(prefix + query.key) : KeySpan{prefix + query.key};
  if (!query.page.after.empty()) span.key = std::max(span.key, prefix + query.page.after + '\0');
  return std::make_unique<KeyFollower>(
      client, prefix.size(),
      RangeFollower::Options{std::move(span), reading, query.keys_only, query.page.limit}, std::move(emit));
}

void commit(Client& client, CommitPlan plan, const Call& call, Callback<model::Outcome> done) {
  std::make_shared<Commit>(client, std::move(plan), call, std::move(done))->find_lock_holders();
}

}  // namespace discovery::backends::etcd
