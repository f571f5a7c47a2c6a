#include "lib/cluster/server/history.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/state/tables.h"

namespace discovery::server {
namespace {

/// The beginning of a text, without a part of a character (UTF-8) at its end.
std::string beginning(std::string_view text, std::size_t size) {
  if (text.size() <= size) return std::string(text);
  constexpr unsigned char kContinuationMask = 0xC0;
  constexpr unsigned char kContinuation = 0x80;
  while (size > 0 && (static_cast<unsigned char>(text[size]) & kContinuationMask) == kContinuation) --size;
  return std::string(text.substr(0, size));
}

}  // namespace

void Chronicle::Beginnings::note(std::string_view name, Time now) {
  const std::uint64_t hash = std::hash<std::string_view>()(name);
  if (by_hash_.size() < most_ || by_hash_.contains(hash)) by_hash_[hash] = now;
}

void Chronicle::Beginnings::forget(std::string_view name) {
  by_hash_.erase(std::hash<std::string_view>()(name));
}

std::optional<model::Chronicle::Time> Chronicle::Beginnings::find(std::string_view name) const {
  const auto found = by_hash_.find(std::hash<std::string_view>()(name));
  return found == by_hash_.end() ? std::nullopt : std::optional(found->second);
}

void Chronicle::note(const state::Aftermath& aftermath, Time now) {
  if (aftermath.moved.empty() && aftermath.made.empty() && aftermath.ended.empty() &&
      aftermath.locks.empty()) {
    return;
  }
  const std::lock_guard lock(mutex_);
  for (const auto& move : aftermath.moved) note(move, now);
  for (const model::SessionPtr& session : aftermath.made) sessions_.note(session->id, now);
  for (const model::SessionPtr& session : aftermath.ended) sessions_.forget(session->id);
  for (const auto& [key, held] : aftermath.locks) held ? locks_.note(key, now) : locks_.forget(key);
}

void Chronicle::note(const state::Aftermath::CheckMove& move, Time now) {
  const model::HealthCheck& check = move.after ? *move.after : *move.before;
  std::string key = state::table_key({check.node, check.check_id});
  const auto found = by_key_.find(key);
  if (!move.after) {
    if (found != by_key_.end()) forget(found->second);
    return;
  }
  const bool comes_up =
      move.after->status == model::kPassing &&
      (found == by_key_.end()
           ? move.before && move.before->index.create == move.before->index.modify
           : found->second->changes.size() == 1 && found->second->changes.front().from.empty());
  if (comes_up) {  // as nearly all do once: not worth any memory
    if (found != by_key_.end()) forget(found->second);
    return;
  }
  if (found == by_key_.end()) {
    entries_.push_back({std::move(key), {}});
    by_key_.emplace(entries_.back().key, std::prev(entries_.end()));
  } else {
    entries_.splice(entries_.end(), entries_, found->second);
  }
  std::vector<Change>& changes = entries_.back().changes;
  if (changes.size() == kMaxChanges) {
    changes.erase(changes.begin());
    --in_all_;
  }
  changes.push_back({now, move.before ? move.before->status : model::Text(), move.after->status,
                     beginning(move.after->output, kMaxOutput)});
  ++in_all_;
  while (in_all_ > kMaxInAll) forget(entries_.begin());
}

void Chronicle::forget(Entries::iterator entry) {
  in_all_ -= entry->changes.size();
  by_key_.erase(std::string_view(entry->key));
  entries_.erase(entry);
}

const Chronicle::Entry* Chronicle::find(std::string_view node, std::string_view check_id) const {
  const auto found = by_key_.find(state::table_key({node, check_id}));
  return found == by_key_.end() ? nullptr : &*found->second;
}

std::vector<model::Chronicle::Change> Chronicle::changes(std::string_view node,
                                                         std::string_view check_id) const {
  const std::lock_guard lock(mutex_);
  const Entry* entry = find(node, check_id);
  return entry == nullptr ? std::vector<Change>() : entry->changes;
}

std::optional<model::Chronicle::Time> Chronicle::changed_at(std::string_view node,
                                                            std::string_view check_id) const {
  const std::lock_guard lock(mutex_);
  const Entry* entry = find(node, check_id);
  return entry == nullptr ? std::nullopt : std::optional(entry->changes.back().at);
}

std::optional<model::Chronicle::Time> Chronicle::began_at(const model::Text& session_id) const {
  const std::lock_guard lock(mutex_);
  return sessions_.find(session_id);
}

std::optional<model::Chronicle::Time> Chronicle::locked_at(std::string_view key) const {
  const std::lock_guard lock(mutex_);
  return locks_.find(key);
}

}  // namespace discovery::server
