#include "lib/cluster/server/requests/acquire_gate.h"

#include <algorithm>
#include <span>
#include <variant>

#include "lib/cluster/state/sessions.h"
#include "lib/foundation/base/strings.h"

namespace discovery::server {
namespace {

using EarlierOperations = std::span<const model::TxnOperation>;

model::SessionPtr live_session(const state::Snapshot& state, std::string_view id) {
  const auto key = model::SessionKey::parse(id);
  return key ? state::find_session(state, *key) : nullptr;
}

/// Visits the acquires that have a session, and so can succeed.
template <class Visit>
void for_each_acquire(const model::Command& command, const state::Snapshot& state, Visit visit) {
  const auto offer = [&](const model::KvOperation* operation, EarlierOperations earlier) {
    if (operation != nullptr && operation->verb == model::Verb::kLock &&
        live_session(state, operation->session))
      visit(*operation, earlier);
  };
  const auto* txn = std::get_if<model::TxnCommand>(&command);
  if (txn == nullptr) return offer(std::get_if<model::KvOperation>(&command), {});
  for (std::size_t at = 0; at < txn->operations.size(); ++at)
    offer(std::get_if<model::KvOperation>(&txn->operations[at]),
          EarlierOperations(txn->operations).first(at));
}

/// A lock that is released or deleted has no delay.
bool frees_key(const model::TxnOperation& operation, const std::string& key) {
  using model::Verb;
  const auto* kv = std::get_if<model::KvOperation>(&operation);
  if (kv == nullptr) return false;
  if (kv->verb == Verb::kDeleteTree) return key.starts_with(kv->key);
  return (kv->verb == Verb::kUnlock || kv->verb == Verb::kDelete || kv->verb == Verb::kDeleteCas) &&
         kv->key == key;
}

}  // namespace

AcquireGate::Conflicts AcquireGate::check(const model::Command& command, const state::Snapshot& state) const {
  Conflicts conflicts;
  for_each_acquire(command, state, [&](const model::KvOperation& lock, EarlierOperations earlier) {
    if (std::ranges::any_of(earlier, [&](const auto& each) { return frees_key(each, lock.key); })) return;
    const auto rival = by_key_.find(lock.key);
    conflicts.pending |= rival != by_key_.end() && rival->second.session != lock.session;
    const model::KvEntry* entry = state.table<state::KvTable>().find(lock.key);
    if (entry == nullptr || entry->session().empty() || entry->session() == lock.session) return;
    if (!std::ranges::all_of(
            earlier, [](const auto& each) { return std::holds_alternative<model::KvOperation>(each); })) {
      const model::SessionPtr holder = live_session(state, entry->session());
      if (holder && holder->lock_delay <= Duration::zero()) return;
      conflicts.may_end_holder = true;
    }
    conflicts.held.push_back(
        {earlier.size(), "failed to lock key " + base::go_quote(lock.key) + ", lock is already held"});
  });
  return conflicts;
}

std::uint64_t AcquireGate::proposed(const model::Command& command, const state::Snapshot& state) {
  ++last_number_;
  for_each_acquire(command, state, [this](const model::KvOperation& lock, EarlierOperations) {
    InFlight& acquires = by_key_.try_emplace(lock.key, InFlight{0, lock.session}).first->second;
    if (acquires.session != lock.session) acquires.session.clear();
    acquires.number = last_number_;
    order_.emplace_back(last_number_, lock.key);
  });
  return last_number_;
}

void AcquireGate::applied(std::uint64_t number) {
  for (; !order_.empty() && order_.front().first <= number; order_.pop_front()) {
    const auto found = by_key_.find(order_.front().second);
    if (found != by_key_.end() && found->second.number <= number) by_key_.erase(found);
  }
}

}  // namespace discovery::server
