// Restoring a server's state from a snapshot archive.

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

/// A snapshot whose state has loaded in a trial.
struct CheckedImage {
  raft::StoredSnapshot saved;
  FeatureUse use;
  model::NodePtr agentless_node;
  Index last_index = 0;
};

namespace {

/// Loads the state beside the running one, because a state that cannot be read must not enter the log.
Result<CheckedImage> check_image(const base::Blob& archive) {
  Result<raft::StoredSnapshot> read = raft::open_archive(archive);
  if (!read.ok()) return read.status();
  try {
    StateMachine trial([](Index, const state::Touched&, const state::Aftermath&) {});
    if (const auto loaded = trial.restore(read->meta.index, read->state); !loaded.ok())
      return loaded.status();
    const state::Snapshot tried = trial.store().snapshot();
    return CheckedImage{*std::move(read), features_in_use(tried), state::agentless_node(tried),
                        tried.last_index()};
  } catch (const std::bad_alloc&) {
    return Status(Code::kResourceExhausted,
                  "the leader has too little memory to load the snapshot in addition to its state; nothing "
                  "was changed");
  }
}

/// Whether external checks depend on the servers follows from their settings, which no restore changes.
/// `current` is the agentless node of the running state, or null.
base::Blob keep_external_checks_claim(const CheckedImage& image, const model::NodePtr& current) {
  const model::NodePtr& saved = image.agentless_node;
  if (!current || (saved && state::claims_external_checks(current) == state::claims_external_checks(saved)))
    return image.saved.state;
  model::Node node;
  if (saved) {
    node = *saved;
  } else {
    node.name = current->name;
    node.datacenter = current->datacenter;
    node.index.create = image.last_index;
  }
  node.index.modify = image.last_index;
  node.meta = current->meta;
  return state::with_node(image.saved.state, node);
}

std::string missing_level_message(const FeatureUse& use, const std::string& address) {
  return "this snapshot needs feature level " + std::to_string(use.level) + " (" + use.feature +
         "), which the server at " + address +
         " has not reported: upgrade, start or remove that server first";
}

}  // namespace

Async<state::LeftOut> Server::restore_state(model::IncomingArchive archive, const Call& call) {
  if (!is_local(call.datacenter)) return model::no_path();
  if (!leader_) return model::no_leader();
  return base::and_then<state::LeftOut>(uploads_.receive(std::move(archive), temporary_path()),
                                        [this](const base::Blob& stored) { return restore_archive(stored); });
}

/// Waits like a write for members that have yet to report their feature level.
Async<Unit> Server::await_feature_levels(const FeatureUse& use) {
  if (use.level == 0 || !autopilot_ || autopilot_->unpolled_server() == nullptr) return Unit();
  return route_.ask<Unit>(
      [this, use](model::Backend& /*leader*/) -> Async<Unit> {
        const model::ClusterServer* const server = leader_ ? autopilot_->unpolled_server() : nullptr;
        if (server == nullptr) return Unit();
        return Status(Code::kNotLeader, missing_level_message(use, server->address));
      },
      /*stop=*/{});
}

Async<state::LeftOut> Server::restore_archive(const base::Blob& archive) {
  return base::and_then<state::LeftOut>(
      env::computed_by<CheckedImage>(*archivist_,
                                     [archive = until_stopped(archive)] { return check_image(archive); }),
      [this](CheckedImage image) {
        Async<Unit> levels = await_feature_levels(image.use);
        return base::and_then<state::LeftOut>(
            std::move(levels),
            [this, image = std::move(image)](Unit) mutable { return replace_state(std::move(image)); });
      });
}

Async<state::LeftOut> Server::replace_state(CheckedImage image) {
  if (!leader_) return model::no_leader();
  if (const model::ClusterServer* const old = server_below(image.use.level))
    return invalid_argument(missing_level_message(image.use, old->address));
  if (Status status = image.use.vault_ca ? check_vault_support() : Status(); !status.ok()) return status;
  // The cluster that saved the archive went on to later indexes, which are the fences of its locks.
  const std::optional<std::string> own = log_->cluster_id();
  Index from = image.saved.meta.index;
  if (own && (own->empty() || *own != image.saved.meta.cluster_id || from > log_->last_index()))
    from = raft::index_after_lost_history(from, env_.clock().wall());
  return log_->replace_state(
      [this, image = std::move(image)] {
        return keep_external_checks_claim(image, state::agentless_node(store().snapshot()));
      },
      from);
}

}  // namespace discovery::server
