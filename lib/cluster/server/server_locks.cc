// How the leader logs commands that acquire locks, so that none skips a lock delay.

#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/and_then.h"

namespace discovery::server {

bool Server::all_entries_applied() {
  if (options_.raft_log == nullptr) return log_->read_barrier().ready();
  const raft::Node& node = options_.raft_log->node();
  return node.idle() && node.applied() == node.core().last().index;
}

Async<model::Outcome> Server::acquire(model::Command&& command, const Call& call, std::string_view author,
                                      bool flushed) {
  AcquireGate::Conflicts conflicts = acquires_.check(command, snapshot());
  if (flushed && !conflicts.held.empty()) {
    if (!std::holds_alternative<model::TxnCommand>(command)) return model::Outcome{.result = false};
    model::TxnResults results;
    results.errors = std::move(conflicts.held);
    return model::Outcome{.result = false,
                          .details = std::make_shared<const model::SharedAnswer>(std::move(results))};
  }
  const bool contested = conflicts.pending || !conflicts.held.empty();
  if (contested && (conflicts.may_end_holder || !all_entries_applied()))
    return acquire_after_flush(std::move(command), call, std::string(author));
  return append_through_gate(command, call, author);
}

/// A read barrier would wait only for committed entries, so an entry without effect is logged. It also
/// confirms the leadership that a refusal relies on.
Async<model::Outcome> Server::acquire_after_flush(model::Command command, const Call& call,
                                                  std::string author) {
  return Async<model::Outcome>::pending(
      [this, command = std::move(command), call,
       author = std::move(author)](Async<model::Outcome>::Callback done) mutable {
        if (!leader_) return done(model::no_leader());
        append_through_gate(model::SystemMetadataCommand{std::string(state::kLockDelayPrefix), ""}, call, {})
            .then([this, command = std::move(command), call, author = std::move(author),
                   done = std::move(done)](const Result<model::Outcome>& flush) mutable {
              if (flush.ok() || !leader_)
                return apply_here(std::move(command), call, author, flush.ok()).then(std::move(done));
              // The acquire itself was not logged, so its outcome is known.
              done(flush.status().code() == Code::kUnknownOutcome ? model::no_leader() : flush.status());
            });
      });
}

/// A proposal that has failed may still be applied, so the gate keeps it until a later one succeeds.
Async<model::Outcome> Server::append_through_gate(const model::Command& command, const Call& call,
                                                  std::string_view author) {
  const std::uint64_t number = acquires_.proposed(command, snapshot());
  return base::and_then_at_once<model::Outcome>(append_as(author, command, call),
                                                [this, number](model::Outcome outcome) {
                                                  acquires_.applied(number);
                                                  return outcome;
                                                });
}

}  // namespace discovery::server
