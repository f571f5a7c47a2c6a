#include "lib/cluster/server/replication.h"

#include <algorithm>
#include <map>
#include <utility>

#include "lib/cluster/state/acl.h"
#include "lib/foundation/base/strings.h"

namespace discovery::server {
namespace {

/// What a list tells of a record.
struct Stamp {
  std::string key;  ///< which no two have: a name, or a secret
  std::string content;
};

Stamp stamp_of(const model::AclRecord& record) {
  if (const auto* token = std::get_if<model::AclTokenPtr>(&record))
    return {(*token)->secret, (*token)->hash + (*token)->expires_at};
  if (const auto* role = std::get_if<model::AclRolePtr>(&record))
    return {base::to_lower((*role)->name), (*role)->hash};
  const model::AclPolicy& policy = *std::get<model::AclPolicyPtr>(record);
  return {base::to_lower(policy.name), policy.hash};
}

std::vector<std::string> take_batch(std::vector<std::string>& ids) {
  const auto first = ids.end() - static_cast<std::ptrdiff_t>(std::min(ids.size(), Replication::kBatch));
  std::vector<std::string> batch(first, ids.end());
  ids.erase(first, ids.end());
  return batch;
}

}  // namespace

AclDifference difference(const model::AclRecords& ours, const model::AclRecords& theirs) {
  std::map<std::string, Stamp> wanted;
  std::map<std::string, std::string> owners;
  for (const model::AclRecord& record : theirs) {
    const std::string& id = model::id_of(record);
    owners[(wanted[id] = stamp_of(record)).key] = id;
  }
  AclDifference found;
  for (const model::AclRecord& record : ours) {
    const std::string& id = model::id_of(record);
    const Stamp here = stamp_of(record);
    const auto there = wanted.find(id);
    if (there != wanted.end() && there->second.key == here.key) {
      if (there->second.content == here.content) wanted.erase(there);
      continue;
    }
    const bool renamed = there != wanted.end() && model::kind_of(record) != model::AclKind::kToken &&
                         !owners.contains(here.key);
    const bool built_in = id == model::kGlobalManagement ||
                          id == model::kGlobalReadOnly;  // the latter is the anonymous token's too
    if (!renamed && !built_in) found.doomed.push_back(id);
  }
  for (const auto& [id, stamp] : wanted) found.wanted.push_back(id);
  return found;
}

Replication::Replication(env::Env& env, const state::Store& state, Source source, Propose propose)
    : env_(env),
      state_(state),
      source_(source),
      propose_(std::move(propose)),
      status_{true, true, source.options.primary, source.options.token_replication ? "tokens" : "policies"},
      timer_(env.make_timer()) {
  if (source.options.token_replication)
    tables_.push_back({model::AclKind::kToken, &model::ReplicationStatus::token_index});
  tables_.push_back({model::AclKind::kRole, &model::ReplicationStatus::role_index});
  tables_.push_back({model::AclKind::kPolicy, &model::ReplicationStatus::policy_index});
  begin_in({});
}

void Replication::begin_in(Duration pause) {
  std::exchange(round_, {}).request_stop();
  deletions_.clear();
  copies_.clear();
  timer_->start(pause, [this] {
    source_.options.replication_token.empty() ? fail("there is no token for it: set acl.tokens.replication")
                                              : list(0);
  });
}

/// Asks the leader there: a follower that lags would bring back a token that was deleted.
void Replication::ask(model::ListAclRecords query, Index beyond,
                      UniqueFunction<void(const model::Answer&)> next) {
  query.global_only = true;
  model::Read read;
  read.min_index = beyond;
  read.wait = std::chrono::minutes(1);
  read.call.token = source_.options.replication_token;
  read.call.datacenter = source_.options.primary;
  read.call.stop = round_.get_token();
  source_.everywhere.query(std::move(query), std::move(read))
      .then([this, round = round_.get_token(),
             next = std::move(next)](const Result<model::Answer>& answer) mutable {
        if (round.stop_requested()) return;
        if (!answer.ok()) return fail(answer.status().message());
        for (const model::AclRecord& record : std::get<model::AclRecords>(answer->value())) {
          if (stamp_of(record).key == model::kHiddenSecret)
            return fail("secrets are hidden from acl.tokens.replication: it needs acl = \"write\"");
        }
        next(*answer);
      });
}

void Replication::list(std::size_t table) {
  if (table == tables_.size()) return write();
  const model::AclKind kind = tables_[table].kind;
  ask({.kind = kind}, 0, [this, table, kind](const model::Answer& answer) {
    tables_[table].seen = answer.meta.index;
    AclDifference due =
        difference(state::list_acl_records(state_.snapshot(), {.kind = kind, .global_only = true}),
                   std::get<model::AclRecords>(answer.value()));
    while (!due.doomed.empty())
      deletions_.push_back({.verb = model::AclVerb::kDelete, .kind = kind, .ids = take_batch(due.doomed)});
    std::reverse(due.wanted.begin(),
                 due.wanted.end());  // the anonymous token is written last: see has_tokens()
    fetch(table, std::move(due.wanted));
  });
}

void Replication::fetch(std::size_t table, std::vector<std::string> ids) {
  if (ids.empty()) return list(table + 1);
  model::ListAclRecords batch{.kind = tables_[table].kind, .ids = take_batch(ids)};
  ask(std::move(batch), 0, [this, table, ids = std::move(ids)](const model::Answer& answer) mutable {
    const auto& records = std::get<model::AclRecords>(answer.value());
    if (!records.empty())
      copies_.push_front({.kind = tables_[table].kind,
                          .records = records,
                          .allow_missing_links = true,
                          .from_replication = true});
    fetch(table, std::move(ids));
  });
}

void Replication::write() {
  std::list<model::AclChange>& due = deletions_.empty() ? copies_ : deletions_;
  if (due.empty()) return await_change();
  auto change = std::make_shared<model::AclChange>(std::move(due.front()));
  due.pop_front();
  change->settled = true;
  propose_(model::AclCommand{std::move(change)}).then([this](const Result<model::Outcome>& outcome) {
    outcome.ok() ? write() : fail(outcome.status().message());
  });
}

void Replication::await_change() {
  failing_ = false;
  status_.last_success = base::format_timestamp(env_.clock().wall().time_since_epoch());
  for (const Table& table : tables_) {
    status_.*table.replicated = table.seen;
    if (!failing_)
      ask({.kind = table.kind}, std::max<Index>(table.seen, 1),
          [this](const model::Answer&) { begin_in(kPace); });
  }
}

void Replication::fail(const std::string& why) {
  if (!std::exchange(failing_, true) || why != status_.last_error_message)
    env_.log().write(Level::kWarn, "leader", "ACLs are not replicated from " + status_.source + ": " + why);
  status_.last_error = base::format_timestamp(env_.clock().wall().time_since_epoch());
  status_.last_error_message = why;
  begin_in(kRetry);
}

}  // namespace discovery::server
