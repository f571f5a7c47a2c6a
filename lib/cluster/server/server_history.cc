// The leader's part of key history: authors, rollbacks and purges.

#include <array>
#include <chrono>
#include <memory>
#include <new>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/server/server.h"
#include "lib/cluster/state/kv_history.h"
#include "lib/cluster/state/rollback.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/env/computed_by.h"
#include "lib/model/kv/history.h"
#include "lib/model/log/author.h"

namespace discovery::server {
namespace {

/// A planned rollback that no longer refers to a snapshot.
struct EncodedRollback {
  std::vector<std::string> entries;  ///< empty: there is nothing to write
  model::RollbackRange range;
  KvRollbackResult result;
};

/// `keeps_lock_index`: all servers have feature level 4. Threads: any.
Result<EncodedRollback> encode_rollback(const state::Snapshot& snapshot, const KvRollback& request,
                                        bool keeps_lock_index, std::string_view author) {
  try {
    Result<state::RollbackPlan> plan = state::plan_rollback(snapshot, request);
    if (!plan.ok()) return plan.status();
    EncodedRollback encoded{{}, std::move(plan->range), std::move(plan->result)};
    for (model::TxnCommand& transaction : plan->transactions) {
      if (!keeps_lock_index) transaction.rollback.reset();
      model::add_author(encoded.entries.emplace_back(model::encode(std::move(transaction))), author);
    }
    return encoded;
  } catch (const std::bad_alloc&) {
    return Status(Code::kResourceExhausted,
                  "not enough memory for this rollback; roll back a smaller prefix");
  }
}

}  // namespace

struct Server::RunningRollback : EncodedRollback {
  model::RollbackCommand command;
  Call call;
  model::TxnCommand kind;  ///< stands for each entry in append(), which needs only its kind and feature level
  std::uint64_t epoch = 0;
  std::size_t applied = 0;  ///< of `entries`

  /// The error once a transaction may have been applied. Its code keeps callers from retrying: without an
  /// index, a repetition would undo the part that was applied.
  Status interrupted(std::string_view cause) const {
    return {Code::kUnknownOutcome, "the rollback stopped after " + std::to_string(applied) + " of " +
                                       std::to_string(entries.size()) + " transactions (" +
                                       std::string(cause) + "); to complete it, repeat it with index " +
                                       std::to_string(result.to)};
  }
};

/// It does not look at the keys, because a policy that covers them may precede the entry in the log.
bool Server::records_author(const model::Command& command) const {
  return leader_->clock().has_policies() && (std::holds_alternative<model::KvOperation>(command) ||
                                             std::holds_alternative<model::TxnCommand>(command));
}

/// A dry run, a refusal and a rollback without changes write nothing, so leadership is confirmed first.
Async<model::Outcome> Server::roll_back(const model::RollbackCommand& command, const Call& call,
                                        std::string_view author) {
  constexpr Duration kClockTolerance = std::chrono::seconds(2);
  if (command.to_time && *command.to_time > env_.clock().wall() + kClockTolerance)
    return invalid_argument("the time of the rollback is in the future");
  return after_barrier<model::Outcome>([this, command, call, author = std::string(author)] {
    return leader_ ? plan_and_append(command, call, author) : apply_here(command, call);
  });
}

Async<model::Outcome> Server::plan_and_append(const model::RollbackCommand& command, const Call& call,
                                              const std::string& author) {
  model::TxnCommand kind{{}, model::RollbackRange()};
  if (!check_feature_level(kind).ok()) kind.rollback.reset();
  auto plan = [&store = machine_.store(), command, keeps_lock_index = kind.rollback.has_value(), author] {
    return encode_rollback(store.snapshot(), command, keeps_lock_index, author);
  };
  return base::and_then<model::Outcome>(
      env::computed_by<EncodedRollback>(*planners_, std::move(plan)),
      [this, command, call, kind, epoch = epoch_](EncodedRollback planned) -> Async<model::Outcome> {
        if (planned.entries.empty()) return model::rollback_outcome(std::move(planned.result));
        if (!leader_) return apply_here(command, call);
        if (epoch != epoch_) return model::rollback_conflict(command.key);
        return append_rollback(std::make_shared<RunningRollback>(
            RunningRollback{std::move(planned), command, call, kind, epoch}));
      });
}

/// Appends the remaining transactions one after another, so that other writes get their turn between them.
Async<model::Outcome> Server::append_rollback(const std::shared_ptr<RunningRollback>& rollback) {
  return Async<model::Outcome>::pending([this, rollback](Async<model::Outcome>::Callback done) {
    const bool is_first = rollback->applied == 0;
    const bool restoring = options_.raft_log != nullptr && options_.raft_log->node().replacing();
    if (stopping_ || !leader_ || (!is_first && (rollback->epoch != epoch_ || restoring)))
      return done(is_first ? model::no_leader() : rollback->interrupted("an election or a restore"));
    std::string entry = std::move(rollback->entries[rollback->applied]);
    (is_first && rollback->command.if_unchanged_since
         ? append_if_unchanged(rollback->range, rollback->kind, rollback->call, std::move(entry))
         : append(rollback->kind, rollback->call, std::move(entry)))
        .then([this, rollback, is_first,
               done = std::move(done)](const Result<model::Outcome>& outcome) mutable {
          const Code code = outcome.status().code();
          const bool maybe_partial =
              !is_first || (code == Code::kUnknownOutcome && rollback->entries.size() > 1);
          if (!outcome.ok())
            return done(maybe_partial ? rollback->interrupted(to_string(code)) : outcome.status());
          if (!outcome->result)
            return done(is_first ? model::rollback_conflict(rollback->command.key)
                                 : rollback->interrupted("a key has changed in the meantime"));
          rollback->result.index = outcome->index;
          if (++rollback->applied == rollback->entries.size())
            return done(model::rollback_outcome(std::move(rollback->result)));
          append_rollback(rollback).then(std::move(done));
        });
  });
}

/// The range is checked here and not when the entry is applied, because older servers that read the log would
/// come to another result. To be exact, the check needs all earlier entries applied, so new writes wait.
Async<model::Outcome> Server::append_if_unchanged(model::RollbackRange range, const model::Command& kind,
                                                  const Call& call, std::string entry) {
  std::shared_ptr<const void> hold = write_hold_.lock();
  if (!hold) write_hold_ = hold = std::make_shared<const bool>();
  auto attempt = [this, hold, range = std::move(range), kind, call, epoch = epoch_,
                  entry = std::move(entry)](model::Backend& /*leader*/) mutable -> Async<model::Outcome> {
    if (!leader_ || !hold) return Status(Code::kUnavailable, "leadership changed; nothing was rolled back");
    if (options_.raft_log != nullptr && !options_.raft_log->node().idle())
      return Status(Code::kNotLeader, "earlier writes are not yet committed; nothing was rolled back");
    hold.reset();
    if (epoch != epoch_ || !state::is_unchanged(snapshot(), range)) return model::Outcome{.result = false};
    return append(kind, call, std::move(entry));
  };
  const bool idle = options_.raft_log == nullptr || options_.raft_log->node().idle();
  return idle ? attempt(*this) : route_.ask<model::Outcome>(std::move(attempt), call.stop);
}

/// Below feature level 4 a purge leaves no markers. An entry just before it then records that the policy's
/// history has gaps, so that no rollback takes a purged key for one that never existed.
Async<model::Outcome> Server::purge_history(model::HistoryCommand command, const Call& call) {
  command.leaves_markers = true;
  if (check_feature_level(command).ok()) return append(command, call);
  command.leaves_markers = false;
  const std::string& key = command.policy.prefix;
  const bool prefix = command.verb == model::HistoryVerb::kPurgePrefix;
  const state::Snapshot current = snapshot();
  const state::PolicyUsage* usage = state::history_policy_of(current, key);
  // The purge of a whole policy moves its oldest index.
  if (usage == nullptr || (prefix && usage->policy.prefix == key)) return append(command, call);
  if (Status status = state::check_purge(current, key, prefix); !status.ok()) return status;
  const auto both = std::make_shared<const std::array<model::Command, 2>>(std::array<model::Command, 2>{
      model::SystemMetadataCommand{model::unmarked_purge_key(usage->policy.prefix), "unmarked"}, command});
  return Async<model::Outcome>::pending([this, both, call = std::make_shared<const Call>(call)](auto done) {
    if (!leader_) return done(model::no_leader());
    // Not awaited: no deletion may come between the two entries.
    const auto refusal = std::make_shared<Status>();
    append(both->front(), *call).then([refusal](const Result<model::Outcome>& gap) {
      *refusal = gap.status();
    });
    if (!refusal->ok()) return done(*refusal);
    append(both->back(), *call).then(std::move(done));
  });
}

}  // namespace discovery::server
