#include "lib/sdk/backends/etcd/watch_audit.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/sdk/backends/etcd/client.h"

namespace discovery::backends::etcd {
namespace {

constexpr Duration kPauseBetweenRounds = std::chrono::seconds(10);
/// How long an event may take after a read has shown its change.
constexpr Duration kDeliveryTime = std::chrono::seconds(5);
/// Replaces both while there are suspects. The pause is also at least four times as long as the reads.
constexpr Duration kPollingStep = std::chrono::milliseconds(500);
/// How often a new stream is tried for suspects, and how long one is remembered without a watch.
constexpr Duration kSuspectPatience = std::chrono::minutes(1);
/// A request is full with either. etcd visits every key of a span.
constexpr std::size_t kSpansPerRequest = 64, kKeysPerRequest = 10'000;

Purpose purpose() { return {.what = "verifying the watches", .work = Work::kRenewal}; }

}  // namespace

WatchAudit::WatchAudit(Client& client, WatchStream& watches)
    : client_(client), watches_(watches), timer_(client.env().make_timer()) {}

void WatchAudit::start() {
  if (!std::exchange(running_, true))
    timer_->start(polls() ? kPollingStep : kPauseBetweenRounds, [this] { begin_round(); });
}

Duration WatchAudit::now() const { return client_.env().clock().monotonic(); }

bool WatchAudit::polls() const {
  return std::ranges::any_of(suspects_,
                             [this](const auto& suspect) { return now() < suspect.second.polled_until; });
}

void WatchAudit::forget_unwatched_suspects() {
  if (suspects_.empty()) return;
  for (const std::uint64_t number : watches_.running()) {
    const auto suspect = suspects_.find(watches_.position(number)->span.key);
    if (suspect != suspects_.end()) suspect->second.last_watched = now();
  }
  std::erase_if(suspects_, [this](const auto& suspect) {
    return now() - suspect.second.last_watched > kSuspectPatience;
  });
}

void WatchAudit::begin_round() {
  running_ = !watches_.empty();
  if (!running_) return;
  round_began_ = now();
  forget_unwatched_suspects();
  batch_size_ = kSpansPerRequest;
  // The user may have no permission for other keys than the watched ones.
  const KeySpan key{watches_.position(watches_.running().front())->span.key};
  client_.range({.span = key, .keys_only = true}, purpose(),
                lifetime_.guard([this](const Result<RangeResponse>& response) {
                  const Index current = response.ok() ? response->revision : 0;
                  for (const std::uint64_t number : watches_.running()) {
                    if (watches_.position(number)->ledger.verified() != current) due_.push_back(number);
                  }
                  send_batch();
                }));
}

void WatchAudit::send_batch() {
  TxnRequest txn;
  std::vector<std::uint64_t> batch;
  for (std::uint64_t keys = 0; !due_.empty() && batch.size() < batch_size_ && keys < kKeysPerRequest;
       due_.pop_front()) {
    const WatchPosition* at = watches_.position(due_.front());
    if (at == nullptr) continue;
    txn.read({.span = at->span, .keys_only = true, .modified_from = at->ledger.verified() + 1});
    batch.push_back(due_.front());
    keys += at->ledger.keys() + at->ledger.unverified_changes();
  }
  if (batch.empty()) {
    read_time_ = now() - round_began_;
    return timer_->start(polls() ? kPollingStep : kDeliveryTime, [this] { end_round(); });
  }
  client_.txn(txn, false, purpose(),
              lifetime_.guard([this, batch = std::move(batch)](const Result<TxnResponse>& response) {
                on_batch(batch, response);
                send_batch();
              }));
}

void WatchAudit::on_batch(const std::vector<std::uint64_t>& batch, const Result<TxnResponse>& response) {
  if (response.ok() && response->reads.size() == batch.size()) {
    for (std::size_t i = 0; i < batch.size(); ++i)
      checks_.push_back({batch[i], WatchLedger::summarize(response->revision, response->reads[i])});
  } else if (response.ok() || base::is_outage(response.status())) {
    due_.clear();
  } else if (batch.size() > 1) {
    // The cause may be --max-txn-ops, or the permission for one span.
    batch_size_ = batch.size() / 2;
    for (const std::uint64_t number : batch) due_.push_front(number);
  } else {
    // The listing that follows verifies the view, or reports the refusal.
    batch_size_ = kSpansPerRequest;
    watches_.end(batch.front(), with_code(Code::kUnavailable, response.status()));
  }
}

void WatchAudit::end_round() {
  for (const Check& check : std::exchange(checks_, {})) {
    WatchPosition* at = watches_.position(check.number);
    if (at == nullptr) continue;
    const bool has_events = at->ledger.unverified_changes() > 0;
    if (!at->ledger.verify(check.actual)) {
      repair(check.number);
    } else if (has_events) {
      suspects_.erase(at->span.key);
    }
  }
  const Duration pause =
      polls() ? std::clamp(4 * read_time_, kPollingStep, kPauseBetweenRounds) : kPauseBetweenRounds;
  timer_->start(pause, [this] { begin_round(); });
}

void WatchAudit::repair(std::uint64_t number) {
  const std::string key = watches_.position(number)->span.key;
  const bool reopens = suspects_.empty() || now() >= next_reopening_;
  // A new stream usually repairs the first miss.
  const Duration polled_until = suspects_.contains(key) ? Duration::max() : now() + kSuspectPatience;
  suspects_[key] = {now(), polled_until};
  const Status cause = in_context("the watch of " + base::go_quote(key),
                                  {Code::kUnavailable, "it has missed a change or lags behind"});
  if (!reopens) return watches_.end(number, cause);
  next_reopening_ = now() + kSuspectPatience;
  client_.env().log().write(Level::kWarn, "etcd", cause.message() + ", so all watches start again");
  watches_.fail(cause);
}

}  // namespace discovery::backends::etcd
