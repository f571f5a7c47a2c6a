// Restoring a server's state from a snapshot archive.

#include <memory>
#include <new>
#include <optional>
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

/// Whether external checks depend on the servers follows from their settings, which no restore changes. So
/// this returns the agentless node to put into the `restored` state, if any. `former` is the current one.
std::optional<model::Node> node_to_keep(const model::NodePtr& former, const state::Snapshot& restored) {
  const model::NodePtr saved = state::agentless_node(restored);
  if (!former || (saved && state::claims_external_checks(former) == state::claims_external_checks(saved)))
    return std::nullopt;
  model::Node node;
  if (saved) {
    node = *saved;
  } else {
    node.name = former->name;
    node.datacenter = former->datacenter;
    node.index = {restored.last_index(), restored.last_index()};
  }
  node.meta = former->meta;
  return node;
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
  auto unpack = [use, archive = until_stopped(archive),
                 former = state::agentless_node(store().snapshot())]() -> Result<raft::StoredSnapshot> {
    Result<raft::StoredSnapshot> read = raft::open_archive(archive);
    if (!read.ok()) return read;
    try {
      StateMachine trial([](Index, const state::Touched&, const state::Aftermath&) {});
      if (const auto tried = trial.restore(read->meta.index, read->state); !tried.ok()) return tried.status();
      *use = features_in_use(trial.store().snapshot());
      if (const std::optional<model::Node> node = node_to_keep(former, trial.store().snapshot()))
        read->state = state::with_node(std::move(read->state), *node);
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
        return log_->replace_state(std::move(good.state), from);
      });
}

}  // namespace discovery::server
