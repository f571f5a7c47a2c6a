#include "lib/sdk/backends/etcd/publication.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/random.h"
#include "lib/sdk/backends/etcd/service_records.h"

namespace discovery::backends::etcd {
namespace {

constexpr int kRenewalsPerTtl = 3;
/// A withdrawn record with a lease expires by itself, so its removal is not tried for ever.
constexpr std::uint64_t kMaxWithdrawalFailures = 20;

}  // namespace

Publication::Publication(Client& client, std::string root, Instance instance, Duration ttl)
    : client_(client),
      root_(std::move(root)),
      owner_(env::random_uuid(client.env().random())),
      instance_(std::move(instance)),
      ttl_(ttl),
      retry_(client.env().make_timer()),
      renewal_(client.env().make_timer()) {}

void Publication::publish(Duration timeout, Callback<Unit> done) {
  timeout_ = timeout;
  sync(std::move(done));
}

void Publication::update(Instance instance, Callback<Unit> done) {
  instance_ = std::move(instance);
  sync(std::move(done));
}

void Publication::make_permanent() {
  ttl_ = {};
  sync();
}

void Publication::withdraw(Callback<Unit> done) {
  withdrawn_ = true;
  revoke_lease();  // removes the record with one request, also while a pass is under way
  sync(std::move(done));
}

void Publication::sync(Callback<Unit> done) {
  if (done) waiting_.push_back(std::move(done));
  settled_ = false;
  outdated_ = true;
  if (!in_pass_) begin_pass();
}

Purpose Publication::purpose() const {
  return {
      (withdrawn_ ? "deregistering " : "registering ") + base::go_quote(record_key(root_, instance_, true)),
      timeout_};
}

void Publication::begin_pass() {
  retry_->cancel();
  in_pass_ = true;
  outdated_ = false;
  for (Callback<Unit>& done : std::exchange(waiting_, {})) included_.push_back(std::move(done));
  if (withdrawn_ || ttl_ <= Duration::zero() || lease_ != 0) return read_records();
  client_.grant(std::chrono::ceil<std::chrono::seconds>(ttl_), purpose(),
                lifetime_.guard([this](const Result<LeaseId>& lease) {
                  if (!lease.ok()) return end_pass(lease.status());
                  lease_ = *lease;
                  if (!withdrawn_) renewal_->start(ttl_ / kRenewalsPerTtl, [this] { renew(); });
                  read_records();
                }));
}

void Publication::read_records() {
  TxnRequest txn;
  for (const bool takes_traffic : {false, true})
    txn.read({.span = {record_key(root_, instance_, takes_traffic)}});
  client_.txn(txn, false, purpose(), lifetime_.guard([this](const Result<TxnResponse>& records) {
    if (!records.ok()) return end_pass(records.status());
    records->reads.size() == 2 ? write_record(*records)
                               : end_pass({Code::kUnavailable, "etcd's response is malformed"});
  }));
}

void Publication::write_record(const TxnResponse& records) {
  const std::string value = encode_record(instance_, owner_);
  const bool is_leased = ttl_ > Duration::zero();
  if (is_leased && lease_ == 0 && !withdrawn_) return begin_pass();
  const LeaseId lease = is_leased ? lease_ : 0;
  TxnRequest txn;
  bool differs = in_doubt_;  // a new revision makes the delayed write fail
  Index unwanted = 0;        // the revision of a record that wrongly takes traffic
  for (const bool takes_traffic : {false, true}) {
    const std::vector<KeyValue>& entries = records.reads[takes_traffic ? 1 : 0].entries;
    const KeyValue found = entries.empty() ? KeyValue() : entries.front();
    const bool is_foreign = !entries.empty() && owner_of_record(found.value) != owner_;
    const std::string key = record_key(root_, instance_, takes_traffic);
    if (is_foreign && (!takes_over_ || withdrawn_)) {
      if (!withdrawn_ && !std::exchange(is_replaced_, true))
        warn("another registration has replaced " + base::go_quote(key) +
             "; each replica needs its own ServiceSpec::id or AgentOptions::node");
      return end_pass({});
    }
    const bool wanted = !withdrawn_ && takes_traffic == wants_traffic();
    if (takes_traffic && !wanted) unwanted = found.modified;
    txn.require_modified(key, found.modified);
    wanted ? txn.put(key, value, lease) : txn.erase({key});
    differs = differs || (wanted ? found.value != value || found.lease != lease : !entries.empty());
  }
  is_replaced_ = false;
  if (!differs) return end_pass({});
  client_.txn(txn, true, purpose(),
              lifetime_.guard([this, unwanted, lease](const Result<TxnResponse>& written) {
                if (written.status().code() == Code::kUnknownOutcome) in_doubt_ = true;
                if (written.ok() && written->succeeded) in_doubt_ = false;
                if (written.status().code() == Code::kNotFound && lease != 0) {
                  lease_ = 0;
                  return begin_pass();
                }
                if (written.status().code() == Code::kResourceExhausted && unwanted != 0)
                  return leave_traffic(unwanted, written.status());
                if (!written.ok()) return end_pass(written.status());
                written->succeeded ? end_pass({}) : begin_pass();
              }));
}

/// An etcd that is out of space still deletes.
void Publication::leave_traffic(Index modified, const Status& refusal) {
  const std::string key = record_key(root_, instance_, true);
  TxnRequest txn;
  txn.require_modified(key, modified);
  txn.erase({key});
  client_.txn(txn, true, purpose(),
              lifetime_.guard([this, refusal](const Result<TxnResponse>&) { end_pass(refusal); }));
}

void Publication::end_pass(const Status& result) {
  in_pass_ = false;
  if (was_published_ && !withdrawn_) tracker_.note(result);  // a pass follows each successful renewal
  if (result.ok()) {
    takes_over_ = false;
    was_published_ = true;
    timeout_ = {};
    passes_.note_success();
  } else if (was_published_ && passes_.note_failure(result)) {
    warn(result.message());
  }
  const bool gives_up =
      withdrawn_ && (++failed_withdrawals_ >= kMaxWithdrawalFailures || passes_.is_mistake(result));
  settled_ = !outdated_ && (result.ok() || gives_up);
  // If etcd refuses to record a failure, the passing record must not live on under its lease.
  const bool is_stuck = !result.ok() && !base::is_outage(result) && !wants_traffic();
  if (is_stuck || (settled_ && (withdrawn_ || ttl_ <= Duration::zero()))) revoke_lease();
  std::vector<Callback<Unit>> finished = std::exchange(included_, {});
  if (outdated_) {
    begin_pass();
  } else if (!settled_) {
    retry_->start(passes_.next_delay(client_.env().random()), [this] { begin_pass(); });
  }
  for (Callback<Unit>& done : finished) result.ok() ? done(Unit{}) : done(result);
}

void Publication::renew() {
  if (ttl_ <= Duration::zero() || lease_ == 0) return;
  const Duration timeout = std::max<Duration>(ttl_ / kRenewalsPerTtl, std::chrono::seconds(1));
  client_.keep_alive(
      lease_, {"renewing the registration of " + base::go_quote(instance_.id), timeout, {}, Work::kRenewal},
      lifetime_.guard([this, lease = lease_](const Result<Unit>& kept) {
        if (lease == lease_) on_renewed(kept.status());
      }));
}

void Publication::on_renewed(const Status& result) {
  const Duration interval = ttl_ / kRenewalsPerTtl;
  if (result.ok()) {
    renewals_.note_success();
    renewal_->start(interval, [this] { renew(); });
    return sync();
  }
  tracker_.note(result);
  if (renewals_.note_failure(result)) warn(result.message());
  if (result.code() != Code::kNotFound)
    return renewal_->start(std::min(renewals_.next_delay(client_.env().random()), interval / 4),
                           [this] { renew(); });
  lease_ = 0;
  sync();
}

void Publication::revoke_lease() {
  renewal_->cancel();
  if (lease_ != 0) client_.revoke(std::exchange(lease_, 0), [](const Result<Unit>&) {});
}

void Publication::warn(const std::string& message) const {
  client_.env().log().write(Level::kWarn, "etcd", message);
}

}  // namespace discovery::backends::etcd
