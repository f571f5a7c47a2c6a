// Blocking queries: how they wait, wake, time out and are cancelled.

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "lib/cluster/query/engine.h"
#include "lib/cluster/query/shared_question.h"
#include "lib/foundation/base/jumped_index.h"
#include "lib/model/staleness.h"

namespace discovery::query {
namespace {

/// How many waiters one turn of the loop answers before it lets others have theirs. One takes about 10 µs,
/// sending included.
constexpr std::size_t kWakeBatch = 4;
/// How many cancelled ones a turn ends. One takes about 10 µs, closing its connection included.
constexpr std::size_t kCancelBatch = 4;
/// Waits that end within about such a part of their length end together, as one slot.
constexpr std::int64_t kSlotsInWait = 4096;
/// See limit_obsolete_wait(). Not zero, or a caller that never lowers its index would spin.
constexpr Duration kObsoleteWait = std::chrono::milliseconds(500);
constexpr Duration kRecheckWait = std::chrono::seconds(5);
/// Longer than a caller can be between two servers without reporting an outage.
constexpr Duration kRecheckPeriod = std::chrono::seconds(20);

}  // namespace

Status Engine::admit_waiter(acl::Share share) {
  const std::size_t limit = acl::limit_for(share, limits_.max_waiting);
  if (waiters_->size() < limit) return {};
  ++statistics_.refused;
  return {Code::kResourceExhausted,
          "too many concurrent blocking queries (limit " + std::to_string(limit) + ")"};
}

void Engine::wait(const Asked& asked, Done done) {
  const auto& [known, query, read, meta] = asked;
  if (Status status = admit_waiter(acl::share_for(read.viewer)); !status.ok()) return done(std::move(status));
  std::shared_ptr<Shared> found = known.lock();
  Shared& shared = found ? *found : shared_for(query, read);
  found.reset();  // the engine has it
  catch_up(shared);
  if (!shared.answer && (shared.flight || takes_long(shared)))
    return wait_for_flight(shared, read, meta, std::move(done));
  Result<model::Answer> answer = answer_now(shared, meta);  // a commit may have come since
  if (!answer.ok() || read.min_index == 0 || answer->meta.index > read.min_index) {
    keep(shared);
    if (answer.ok()) frozen_health_.add_age(*answer);
    return done(std::move(answer));
  }
  use(shared);
  limit_wait(park(shared, read, meta, std::move(done)), *answer);
}

void Engine::wait_for_flight(Shared& shared, const model::Read& read, const Meta& meta, Done done) {
  if (!shared.flight && !shared.to_launch) {
    if (Status status = launch(shared, acl::share_for(read.viewer)); !status.ok()) {
      ++statistics_.refused;
      keep(shared);
      return done(std::move(status));
    }
    park(shared, read, meta, std::move(done)).since_flight = shared.flights;  // the one launched for it
    return;
  }
  park(shared, read, meta, std::move(done));
}

Engine::Waiter& Engine::park(Shared& shared, const model::Read& read, const Meta& meta, Done done) {
  const std::uint64_t id = next_waiter_++;
  Waiter& waiter = waiters_->try_emplace(id, id, shared).first->second;
  waiter.min_index = read.min_index;
  waiter.since_flight = shared.flights + 1;
  waiter.meta = meta;
  waiter.consistency = read.consistency;
  waiter.token = read.call.token;
  waiter.stop = read.call.stop;
  waiter.done = std::move(done);
  shared.waiters.push_back(waiter.in_question);
  statistics_.waiting = waiters_->size();
  if (read.min_index != 0) {
    wait_at_most(
        waiter, read.wait == Duration::zero() ? limits_.default_wait : std::min(read.wait, limits_.max_wait));
  }
  if (read.call.stop.stop_possible()) waiter.on_stop.emplace(read.call.stop, Waiter::Cancel{guard_, id});
  return waiter;
}

/// And up to a sixteenth more, so that a crowd does not come back at once.
void Engine::wait_at_most(Waiter& waiter, Duration wait) {
  const auto slot = static_cast<std::int64_t>(
      std::bit_floor(static_cast<std::uint64_t>(std::max<std::int64_t>(0, wait.count() / kSlotsInWait))));
  wait += env_.random().below(wait / 16 - Duration(slot));
  const std::int64_t due = (env_.clock().monotonic() + wait).count();
  waiter.due = Duration(slot == 0 ? due : (due + slot - 1) / slot * slot);
  deadlines_[waiter.due].push_back(waiter.in_slot);
  arm_timer();
}

/// Only a restore lowers the `index` of a result, and every restore lies at or before the last snapshot that
/// was loaded. A caller with a higher index from before that snapshot has therefore seen a replaced state.
/// One with the same index may have too: a backup of another cluster can hold other rows under it. The
/// request does not show that, so such a caller waits for a part of the time that it can have been away.
void Engine::limit_obsolete_wait(Waiter& waiter, Index index) {
  if (waiter.min_index < index || waiter.min_index > restored_at_) return;
  const Duration now = env_.clock().monotonic();
  const Duration away = now - restore_time_;
  if (waiter.min_index == index && away >= kRecheckPeriod && restored_at_ < base::kJumpedIndex) return;
  const Duration wait = waiter.min_index == index ? std::max(kRecheckWait, away / 4) : kObsoleteWait;
  shorten_wait(waiter, wait);
}

void Engine::limit_wait(Waiter& waiter, const model::Answer& answer) {
  limit_obsolete_wait(waiter, answer.meta.index);
  // The caller's last result may be from before the statuses froze.
  if (frozen_health_.covers(answer.value())) shorten_wait(waiter, model::kMaxLag);
}

void Engine::shorten_wait(Waiter& waiter, Duration wait) {
  if (waiter.due <= env_.clock().monotonic() + 2 * wait) return;
  leave_slot(waiter);
  wait_at_most(waiter, wait);
}

void Engine::leave_slot(Waiter& waiter) {
  if (!waiter.in_slot.linked()) return;
  waiter.in_slot.unlink();
  if (const auto slot = deadlines_.find(waiter.due); slot->second.empty()) deadlines_.erase(slot);
}

void Engine::finish(Waiter& waiter, Result<model::Answer> result) {
  // A leader that resumes from a pause can get here before it learns that it was deposed.
  const bool unserved = result.ok() ? waiter.consistency != Consistency::kStale && waiter.min_index != 0 &&
                                          owner_.serves && !owner_.serves(waiter.consistency)
                                    : result.status().code() == Code::kNotLeader;
  if (unserved) return reroute(waiter);
  Done done = remove(waiter);
  if (result.ok() && owner_.update_meta) owner_.update_meta(result->meta);
  if (result.ok()) frozen_health_.add_age(*result);
  done(std::move(result));
}

void Engine::reroute(Waiter& waiter) {
  const Question& question = waiter.shared->question;
  model::Query query = question.query;
  model::Read read;
  read.wait = std::max(waiter.due - env_.clock().monotonic(), Duration::zero());
  read.min_index = read.wait > Duration::zero() ? waiter.min_index : 0;
  read.consistency = waiter.consistency;
  read.near = question.near.str();
  read.filter = question.filter.str();
  read.viewer = question.reader;
  read.call.token = waiter.token.str();
  read.call.stop = waiter.stop;
  owner_.reroute(std::move(query), std::move(read), remove(waiter));
}

Engine::Done Engine::remove(Waiter& waiter) {
  Shared& shared = *waiter.shared;
  leave_slot(waiter);
  Done done = std::move(waiter.done);
  waiters_->erase(waiters_->find(waiter.id));
  statistics_.waiting = waiters_->size();
  keep(shared);
  return done;
}

void Engine::schedule_wake(Shared& shared) {
  if (shared.waking) return;
  shared.waking = true;
  to_wake_.push_back(&shared);
  post_wake();
}

void Engine::post_wake() {
  if (to_wake_.empty() || std::exchange(wake_posted_, true)) return;
  env_.post([guard = guard_] {
    if (Engine* engine = guard->engine) engine->wake();
  });
}

/// One question a turn, or a few that are for a single key: a commit may concern thousands.
void Engine::wake() {
  wake_posted_ = false;
  const auto enough = statistics_.wakeups + kWakeBatch;
  for (std::size_t left = kWakeBatch; left > 0 && statistics_.wakeups < enough && !to_wake_.empty(); --left) {
    Shared& shared = *to_wake_.front();
    to_wake_.pop_front();
    shared.waking = false;
    post_wake();
    if (!std::holds_alternative<model::GetKey>(shared.question.query)) return wake(shared);
    wake(shared);
  }
}

void Engine::wake(Shared& shared) {
  if (shared.flight || shared.waiters.empty()) return;
  catch_up(shared);
  if (!shared.answer && takes_long(shared)) return launch_or_queue(shared);
  const Result<model::Answer> answer = answer_now(shared, Meta());
  std::vector<std::uint64_t> woken;
  const bool is_frozen = answer.ok() && frozen_health_.covers(answer->value());
  shared.waiters.for_each([&](const Waiter& waiter) {
    if (!answer.ok() || is_frozen || waiter.wants(answer->meta.index)) woken.push_back(waiter.id);
  });
  hand_out(answer, std::move(woken));
}

void Engine::hand_out(const Result<model::Answer>& answer, std::vector<std::uint64_t> woken,
                      std::size_t from) {
  const std::size_t end = std::min(woken.size(), from + kWakeBatch);
  for (std::size_t at = from; at < end; ++at) {
    const auto found = waiters_->find(woken[at]);
    if (found == waiters_->end()) continue;  // gone while others were answered
    ++statistics_.wakeups;
    Result<model::Answer> own = answer;
    if (own.ok()) {
      const Index index = own->meta.index;
      own->meta = found->second.meta;
      own->meta.index = index;
    }
    finish(found->second, std::move(own));
  }
  if (end == woken.size()) return;
  env_.post([guard = guard_, answer, rest = std::move(woken), end]() mutable {
    if (Engine* engine = guard->engine) engine->hand_out(answer, std::move(rest), end);
  });
}

void Engine::arm_timer() {
  const Duration first = deadlines_.begin()->first;
  if (timer_at_ != Duration::zero() && timer_at_ <= first) return;
  timer_at_ = first;
  timer_->start(std::max(Duration::zero(), first - env_.clock().monotonic()), [this] { on_timer(); });
}

void Engine::on_timer() {
  timer_at_ = Duration::zero();
  const Duration now = env_.clock().monotonic();
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    Waiter& waiter = *deadlines_.begin()->second.front();
    Shared& shared = *waiter.shared;
    catch_up(shared);
    if (shared.answer || (!shared.flight && !takes_long(shared))) {
      finish(waiter, answer_now(shared, waiter.meta));
      continue;
    }
    // It has waited long enough: the next answer is its, whatever that is.
    leave_slot(waiter);
    waiter.min_index = 0;
    if (!shared.flight && !shared.waking) launch_or_queue(shared);
  }
  if (!deadlines_.empty()) arm_timer();
}

/// Later, since whoever asks for it may be anywhere in its work, and a few a turn, since ten thousand clients
/// may go at once.
void Engine::cancel_soon(std::uint64_t id) {
  to_cancel_.push_back(id);
  if (to_cancel_.size() == 1) post_cancels();
}

void Engine::post_cancels() {
  env_.post([guard = guard_] {
    if (Engine* engine = guard->engine) engine->cancel_some();
  });
}

void Engine::cancel_some() {
  for (std::size_t left = kCancelBatch; left > 0 && !to_cancel_.empty(); --left) {
    const auto found = waiters_->find(to_cancel_.front());
    if (found != waiters_->end()) finish(found->second, Status(Code::kCancelled, "the query was cancelled"));
    // Only now: what the answer leads to may want to cancel another, and that one waits for its turn.
    to_cancel_.pop_front();
  }
  if (!to_cancel_.empty()) post_cancels();
}

}  // namespace discovery::query
