#include "lib/cluster/server/requests/read_cache.h"

#include <utility>
#include <variant>

#include "lib/cluster/query/permissions.h"
#include "lib/cluster/server/requests/read_rounds.h"
#include "lib/model/staleness.h"

namespace discovery::server {
bool ReadCache::is_plain(const model::Query& query, const model::Read& read) const {
  return read.min_index == 0 && model::serving_of(query).cached && server_.is_local(read.call.datacenter);
}

bool ReadCache::covers(const model::Query& query, const model::Read& read) const {
  return read.consistency != Consistency::kConsistent && is_plain(query, read);
}

bool ReadCache::needs_read_index(const model::Query& query, const model::Read& read) const {
  if (read.consistency == Consistency::kStale) return false;
  if (server_.published_.follows) return is_plain(query, read);
  if (read.consistency != Consistency::kConsistent) return false;
  const Duration lease = server_.published_.lease_until;
  const bool leads_others = lease != Duration::zero() && lease != Duration::max();
  return leads_others && is_plain(query, read);
}

void ReadCache::await_read_index(UniqueFunction<void(bool)> done) const {
  ReadRounds* const rounds = server_.read_rounds_.get();
  if (rounds == nullptr || !rounds->available()) return done(false);
  rounds->await([done = std::move(done)](ReadRounds::Outcome outcome) mutable {
    done(outcome == ReadRounds::Outcome::kCurrent);
  });
}

std::optional<Meta> ReadCache::meta_if_fresh(Consistency consistency) const {
  const PublishedState& published = server_.published_;
  Meta meta;
  meta.epoch = published.epoch;
  meta.known_leader = true;
  if (!server_.may_answer(consistency)) return std::nullopt;
  if (consistency != Consistency::kStale || published.has_lease(server_.env_.clock())) return meta;
  if (!published.follows) return std::nullopt;  // only the main loop can fill in the metadata
  const Duration contact = published.contact_at;
  meta.last_contact = server_.env_.clock().monotonic() - contact;
  if (meta.last_contact > model::kMaxLag) return std::nullopt;  // after a pause, `follows` is outdated
  return meta;
}

const acl::IdentityPtr* ReadCache::permitted_caller(model::Query& query, const std::string& token) const {
  AccessControl& access = server_.access_;
  const auto found = callers_.find(token);
  if (found == callers_.end() || found->second->revoked.stop_requested() || access.identities().learning())
    return nullptr;
  const acl::IdentityPtr& identity = found->second;
  const auto expiry = identity->expires;
  if (expiry.count() != 0 && server_.env_.clock().wall().time_since_epoch() >= expiry) return nullptr;
  if (!access.permit(*identity, query).ok()) return nullptr;
  if (server_.options_.acl.conceal &&
      query::concealed_name(query, *identity, server_.machine_.store()) != nullptr)
    return nullptr;
  return &identity;
}

/// The order matters: the lease, then the snapshot, then what a commit up to that snapshot has invalidated.
std::optional<model::Answer> ReadCache::find(model::Query& query, model::Read& read) {
  const std::optional<Meta> meta = meta_if_fresh(read.consistency);
  if (!meta) return std::nullopt;
  const state::Snapshot snapshot = server_.machine_.store().snapshot();
  if (snapshot.version() > server_.published_.settled_version || meta->epoch != server_.published_.epoch)
    return std::nullopt;
  const acl::IdentityPtr* const caller =
      server_.options_.acl.enabled ? permitted_caller(query, read.call.token) : &read.viewer;
  if (caller == nullptr) return std::nullopt;
  if (const auto* key = std::get_if<model::GetKey>(&query)) return query::answer_key(*key, snapshot, *meta);

  acl::IdentityPtr viewer = *caller;
  read.viewer.swap(viewer);
  const auto kept = answers_.find(model::canonical(query, read));
  read.viewer.swap(viewer);
  if (kept == answers_.end()) return std::nullopt;
  model::Answer answer{*meta, kept->second.answer.lock()};
  if (!answer.shared || answer.shared->superseded()) return std::nullopt;
  answer.meta.index = kept->second.index.resolve(snapshot);
  server_.engine_.frozen_health().add_age(answer);
  if (*caller) answer.revoked = (*caller)->revoked;
  return answer;
}

ReadCache::Fill ReadCache::make_fill(const model::Query& query, model::Read read,
                                     const model::Answer& answer) const {
  Fill fill;
  if (server_.options_.acl.enabled) {
    read.viewer = fill.caller = server_.access_.find_known(read.call.token);
    if (!fill.caller) return fill;
    fill.token = std::move(read.call.token);
  }
  std::string key = model::canonical(query, read);
  const state::IndexRule* const index = server_.engine_.index_of_kept(key, *answer.shared);
  if (index == nullptr || key.size() > kMaxKeyBytes) return fill;
  fill.key = std::move(key);
  fill.kept = {answer.shared, *index};
  return fill;
}

void ReadCache::add(Fill fill) {
  if (fill.caller) {
    if (callers_.size() >= kMaxEntries) callers_.clear();
    callers_[std::move(fill.token)] = std::move(fill.caller);
  }
  if (fill.key.empty()) return;
  if (answers_.size() >= kMaxEntries) answers_.clear();
  answers_[std::move(fill.key)] = std::move(fill.kept);
}

}  // namespace discovery::server
