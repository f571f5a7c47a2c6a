// Restoring a server's state from a snapshot archive.

#include <memory>
#include <new>
#include <utility>

#include "lib/cluster/raft/snapshot.h"
#include "lib/cluster/server/server.h"
#include "lib/cluster/state/acl.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/env/computed_by.h"
#include "lib/model/extensions.h"

namespace discovery::server {
namespace {

/// A command that needs the same extension as some record of `state`, if any record needs one.
model::Command extension_sample(const state::Snapshot& state) {
  if (!state.table<state::HistoryPolicyTable>().empty()) return model::HistoryCommand{};
  if (!state.table<state::ProtectionTable>().empty()) return model::ProtectionCommand{};
  for (const auto kind : {model::AclKind::kToken, model::AclKind::kRole, model::AclKind::kBindingRule}) {
    auto change = std::make_shared<model::AclChange>();
    change->records = state::list_acl_records(state, {.kind = kind});
    model::Command command = model::AclCommand{std::move(change)};
    if (!model::extension_used(command).empty()) return command;
  }
  model::RegisterCommand entry;
  state.table<state::ServiceTable>().scan("", [&](const state::ServiceTable::Leaf& leaf) {
    if (!entry.service && !leaf.value()->ports.empty()) entry.service = *leaf.value();
  });
  state.table<state::CheckTable>().scan("", [&](const state::CheckTable::Leaf& leaf) {
    const model::HealthCheck& check = *leaf.value();
    if (!entry.check && check.definition && !check.definition->session_name.empty()) entry.check = check;
  });
  return entry;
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
  const auto sample = std::make_shared<model::Command>();
  auto unpack = [sample, archive = until_stopped(archive)]() -> Result<raft::StoredSnapshot> {
    Result<raft::StoredSnapshot> read = raft::open_archive(archive);
    if (!read.ok()) return read;
    try {
      StateMachine trial([](Index, const state::Touched&, const state::Aftermath&) {});
      if (const auto tried = trial.restore(read->meta.index, read->state); !tried.ok()) return tried.status();
      *sample = extension_sample(trial.store().snapshot());
    } catch (const std::bad_alloc&) {
      return Status(Code::kResourceExhausted,
                    "the leader lacks the memory to load the snapshot beside its state; nothing was changed");
    }
    return read;
  };
  return base::and_then<state::LeftOut>(
      env::computed_by<raft::StoredSnapshot>(*archivist_, std::move(unpack)),
      [this, sample](raft::StoredSnapshot good) -> Async<state::LeftOut> {
        if (Status status = check_feature_level(*sample); !status.ok()) return status;
        return log_->replace_state(std::move(good.state), good.meta.index);
      });
}

}  // namespace discovery::server
