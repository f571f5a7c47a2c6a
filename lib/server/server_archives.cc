// How a server saves its state for somebody, and takes another one.

#include <memory>
#include <optional>
#include <utility>

#include "lib/raft/snapshot.h"
#include "lib/server/server.h"

namespace discovery::server {

Async<model::SavedState> Server::save_state(const Call& call) {
  if (!is_local(call.datacenter)) return no_path();
  return Async<model::SavedState>::pending([this](Async<model::SavedState>::Callback done) {
    struct Job {
      std::optional<state::Snapshot> state;
      Result<std::string> archive = std::string();
      Async<model::SavedState>::Callback done;
    };
    raft::SnapshotMeta meta;
    meta.index = log_->last_index();
    meta.term = log_->term();
    for (std::string& address : log_->peer_addresses())
      meta.servers.push_back({0, options_.node.id.str(), std::move(address)});
    auto job = std::make_unique<Job>(Job{machine_.store().snapshot(), std::string(), std::move(done)});
    auto work = [job = job.get(), meta, now = env_.clock().wall()] {
      job->archive = raft::make_archive(meta, now, [&](const raft::StateSink& sink) {
        state::write_image(*job->state, sink);
        return true;
      });
      job->state.reset();
    };
    const auto shared = std::make_shared<std::unique_ptr<Job>>(std::move(job));
    const Status begun = archivist_->run(std::move(work), [shared, index = meta.index] {
      Job& ended = **shared;
      if (!ended.archive.ok()) return ended.done(ended.archive.status());
      ended.done(model::SavedState{*std::move(ended.archive), index});
    });
    if (!begun.ok()) (*shared)->done(begun);
  });
}

/// A state that cannot be read must not come into the log: it is tried beside the running one first.
Async<state::LeftOut> Server::restore_state(std::string archive, const Call& call) {
  if (!is_local(call.datacenter)) return no_path();
  if (!leader_) return no_leader();
  return Async<state::LeftOut>::pending([this, archive = std::move(archive)](
                                            Async<state::LeftOut>::Callback done) mutable {
    struct Job {
      std::string archive;
      Result<std::string> image = std::string();
      Index index = 0;
      Async<state::LeftOut>::Callback done;
    };
    auto job = std::make_unique<Job>(Job{std::move(archive), std::string(), 0, std::move(done)});
    auto work = [job = job.get()] {
      Result<raft::Snapshot> read = raft::read_archive(job->archive);
      job->archive = {};
      StateMachine trial([](Index, const state::Touched&, const state::Aftermath&) {});
      const Status good = read.ok() ? trial.restore(read->meta.index, read->state).status() : read.status();
      if (good.ok()) job->index = read->meta.index;
      job->image = good.ok() ? Result<std::string>(std::move(read->state)) : good;
    };
    const auto shared = std::make_shared<std::unique_ptr<Job>>(std::move(job));
    const Status begun = archivist_->run(std::move(work), [this, shared] {
      Job& ended = **shared;
      if (!ended.image.ok()) return ended.done(ended.image.status());
      log_->replace_state(*std::move(ended.image), ended.index).then(std::move(ended.done));
    });
    if (!begun.ok()) (*shared)->done(begun);
  });
}

}  // namespace discovery::server
