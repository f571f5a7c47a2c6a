// Restoring a server's state from a snapshot archive.

#include <memory>
#include <new>
#include <string>
#include <utility>

#include "lib/cluster/raft/node.h"
#include "lib/cluster/raft/snapshot.h"
#include "lib/cluster/server/feature_use.h"
#include "lib/cluster/server/server.h"
#include "lib/cluster/state/agentless.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/env/computed_by.h"

namespace discovery::server {
namespace {

/// Whether external checks depend on the servers follows from their settings, which no restore changes.
/// `former` is the agentless node before the restore, or null.
Async<state::LeftOut> keep_external_checks_claim(Server& server, const model::NodePtr& former,
                                                 state::LeftOut left_out) {
  const model::NodePtr restored = state::agentless_node(server.store().snapshot());
  if (!former ||
      (restored && state::claims_external_checks(former) == state::claims_external_checks(restored)))
    return Result<state::LeftOut>(std::move(left_out));
  return Async<state::LeftOut>::pending([&server, former, left_out = std::move(left_out)](auto done) {
    server.propose(model::TxnCommand{{model::NodeOperation{"set", *former}}}, {})
        .then([left_out, done = std::move(done)](const Result<model::Outcome>& written) mutable {
          if (written.ok() && written->result) return done(std::move(left_out));
          done(Status(Code::kUnknownOutcome,
                      "the snapshot was restored, but the node _agentless and its metadata may not have been "
                      "kept; check them. " +
                          written.status().message()));
        });
  });
}

}  // namespace

Async<state::LeftOut> Server::restore_state(model::IncomingArchive archive, const Call& call) {
  if (!is_local(call.datacenter)) return model::no_path();
  if (!leader_) return model::no_leader();
  return base::and_then<state::LeftOut>(uploads_.receive(std::move(archive), temporary_path()),
                                        [this](const base::Blob& stored) { return restore_archive(stored); });
}

/// A state that cannot be read must not come into the log: it is tried beside the running one first.
Async<state::LeftOut> Server::restore_archive(const base::Blob& archive) {
  const auto use = std::make_shared<FeatureUse>();
  auto unpack = [use, archive = until_stopped(archive)]() -> Result<raft::StoredSnapshot> {
    Result<raft::StoredSnapshot> read = raft::open_archive(archive);
    if (!read.ok()) return read;
    try {
      StateMachine trial([](Index, const state::Touched&, const state::Aftermath&) {});
      if (const auto tried = trial.restore(read->meta.index, read->state); !tried.ok()) return tried.status();
      *use = features_in_use(trial.store().snapshot());
    } catch (const std::bad_alloc&) {
      return Status(Code::kResourceExhausted,
                    "the leader has too little memory to load the snapshot in addition to its state; nothing "
                    "was changed");
    }
    return read;
  };
  return base::and_then<state::LeftOut>(
      env::computed_by<raft::StoredSnapshot>(*archivist_, std::move(unpack)),
      [this, use](raft::StoredSnapshot good) -> Async<state::LeftOut> {
        if (const model::ClusterServer* const old = server_below(use->level)) {
          return invalid_argument("this snapshot needs feature level " + std::to_string(use->level) + " (" +
                                  use->feature + "), which the server at " + old->address +
                                  " has not reported: upgrade, start or remove that server first");
        }
        if (Status status = use->vault_ca ? check_vault_support() : Status(); !status.ok()) return status;
        // The cluster that saved the archive went on to later indexes, which are the fences of its locks.
        const std::optional<std::string> own = log_->cluster_id();
        Index from = good.meta.index;
        if (own && (own->empty() || *own != good.meta.cluster_id || from > log_->last_index()))
          from = raft::index_after_lost_history(from, env_.clock().wall());
        return base::and_then<state::LeftOut>(
            log_->replace_state(std::move(good.state), from),
            [this, former = state::agentless_node(store().snapshot())](state::LeftOut left_out) {
              return keep_external_checks_claim(*this, former, std::move(left_out));
            });
      });
}

}  // namespace discovery::server
