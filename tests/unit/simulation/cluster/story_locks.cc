// Sessions and locks: mutual exclusion, fences and lock delays. No lock is ever released, so each changes
// hands only when a session ends.

#include <algorithm>

#include "tests/unit/simulation/cluster/story.h"

namespace discovery::node {
namespace {

constexpr const char* kSharedLock = "lock";

model::SessionCommand create_session(const std::string& node, Duration lock_delay, const char* ttl) {
  model::SessionCommand command;
  command.session.node = node;
  command.session.ttl = ttl;
  command.session.lock_delay = lock_delay;
  return command;
}

model::SessionCommand destroy_session(const std::string& id) {
  model::SessionCommand command;
  command.verb = model::SessionVerb::kDestroy;
  command.session.id = id;
  return command;
}

}  // namespace

/// Acquires a lock (kLock) or verifies it (kCheckSession), and writes in the same transaction.
void Story::use_lock(std::size_t at, model::Verb verb, const Claim& claim, std::function<void()> on_success) {
  const model::TxnCommand txn{
      {model::KvOperation{.verb = verb, .key = claim.key, .value = "", .session = claim.session},
       model::KvOperation{.key = "guarded", .value = claim.session},
       model::KvOperation{.verb = model::Verb::kGet, .key = kEra, .value = ""}}};
  await(at, fleet_.backend(at).apply(txn, {}),
        [this, verb, claim, began = now(), earlier_fence = fence_,
         on_success = std::move(on_success)](const Result<model::Outcome>& outcome) {
          if (!outcome.ok() || !outcome->result) return;
          const auto& rows = std::get<model::TxnResults>(outcome->details->value()).rows;
          const std::string era(std::get<model::TxnKey>(rows.back()).entry->value());
          const Index lock_index = std::get<model::TxnKey>(rows.at(0)).entry->lock_index();
          lock_histories_[claim.key + " in era " + era].push_back(
              {claim.session, claim.lock_delay, lock_index, outcome->index, began, now()});
          if (verb == model::Verb::kLock) {
            ++locks_;
            fence_ = std::max(fence_, outcome->index);
            if (outcome->index <= earlier_fence)
              fail("the fence fell from " + std::to_string(earlier_fence) + " to " +
                   std::to_string(outcome->index));
          }
          if (on_success) on_success();
        });
}

/// A new session that nobody renews tries to take the shared lock. A current or former holder writes as if it
/// held the lock.
void Story::contend(std::size_t at) {
  if (!holders_.empty()) {
    const Claim holder = draw(2) == 0 ? holders_.back() : holders_[draw(holders_.size())];
    use_lock(at, model::Verb::kCheckSession, holder);
  }
  const Duration delay = std::chrono::seconds(1 + draw(3));
  await(at, fleet_.backend(at).apply(create_session(name_of(at), delay, "10s"), {}),
        [this, at, delay](const Result<model::Outcome>& made) {
          if (!made.ok()) return;
          const Claim claim{kSharedLock, made->id.str(), delay};
          use_lock(at, model::Verb::kLock, claim, [this, claim] { holders_.push_back(claim); });
        });
}

/// The holder writes first, which bounds the start of its lock delay.
void Story::end_holders_session(std::size_t at) {
  if (holders_.empty() || !awake(at)) return;
  use_lock(at, model::Verb::kCheckSession, holders_.back(), [this, at, session = holders_.back().session] {
    await(at, fleet_.backend(at).apply(destroy_session(session), {}), [](const auto&) {});
  });
  contend(at);
}

/// The session has no TTL, and belongs to a node that does not fail.
Story::Claim Story::new_claim(std::size_t at, const std::string& key, Duration lock_delay) {
  return {key, must_apply(at, create_session(kProbe, lock_delay, "")).id.str(), lock_delay};
}

/// Polls until the claim has its lock.
void Story::acquire(std::size_t at, const Claim& claim) {
  const auto acquired = std::make_shared<bool>(false);
  require("the free lock " + claim.key + " cannot be acquired", 1min, [&] {
    if (!*acquired) use_lock(at, model::Verb::kLock, claim, [acquired] { *acquired = true; });
    return fleet_.world.run_until([&] { return *acquired; }, 100ms);
  });
}

Story::Claim Story::acquire_new_lock(std::size_t at, Duration lock_delay) {
  Claim claim = new_claim(at, "lock" + std::to_string(++moment_), lock_delay);
  acquire(at, claim);
  return claim;
}

/// Acquires arrive while the end of the holder's session is being committed.
void Story::race_for_lock(std::size_t at) {
  const Claim holder = acquire_new_lock(at, 2s);
  const Claim rival = new_claim(at, holder.key, 1s);
  await(at, fleet_.backend(at).apply(destroy_session(holder.session), {}), [](const auto&) {});
  for (int i = 0; i < 10; ++i) {
    use_lock(draw(kServers), model::Verb::kLock, rival);
    fleet_.world.run_for(std::chrono::microseconds(draw(1000)));
  }
  if (draw(2) == 0) crash_leader_except(at);
  acquire(at, rival);
}

/// During a lock delay, the next leader restarts, mostly from a snapshot that covers the session's end.
void Story::restart_in_lock_delay(std::size_t at) {
  const Claim holder = acquire_new_lock(at, 10s);
  const Claim rival = new_claim(at, holder.key, 1s);
  must_apply(at, destroy_session(holder.session));
  if (draw(4) > 0) force_snapshots(at);
  const bool all = draw(2) == 0;
  for (std::size_t server = 0; server < kServers; ++server) {
    if (all || server == at) crash(server);
    heal(server);
  }
  work_for(2s);
  fleet_.agent(at).control().transfer_leadership(fleet_.agent(at).facts().node_id, {}).then([](const auto&) {
  });
  acquire(at, rival);
}

}  // namespace discovery::node
