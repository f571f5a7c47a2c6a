// The driver's side of staged snapshots (core_staging.cc). A snapshot is written on a worker before the core
// hears of it, so that votes and entries never wait for the disk behind it.

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "lib/cluster/raft/node.h"
#include "lib/cluster/raft/snapshot_transfer.h"
#include "lib/cluster/raft/storage_loader.h"

namespace discovery::raft {
namespace {

constexpr Duration kStoreRetryInterval = std::chrono::seconds(2);
/// A staged snapshot has the node's timeout to reach a quorum, and a second more for each of these.
constexpr std::uint64_t kSlowestBytesPerSecond = std::uint64_t{4} << 20;

Position position_of(const SnapshotRequest* snapshot) {
  return snapshot != nullptr ? snapshot->mark.last : Position();
}

}  // namespace

void Node::tend_staging() {
  if (!broken_.ok() || staged_files_ == nullptr) return;
  watch_spreading();
  if (!staging_busy_) sweep_staged();
  if (!staging_busy_) store_incoming();
  if (!staging_busy_) begin_replacement();
}

void Node::store_staged(const SnapshotRequest& snapshot, UniqueFunction<void(Status)> done) {
  struct Storing {
    Status result;
    UniqueFunction<void(Status)> done;
  };
  const auto storing = std::make_shared<Storing>(Storing{{}, std::move(done)});
  const auto work = [this, storing, snapshot, wall = env_.clock().wall()] {
    storing->result = staged_files_->store(meta_of(snapshot.mark), wall, snapshot.content(), ending_);
  };
  const auto finish = [this, storing] {
    staging_busy_ = false;
    sweep_due_ = true;
    if (broken_.ok()) std::exchange(storing->done, nullptr)(storing->result);
    settle_soon();
  };
  staging_busy_ = true;
  if (Status begun = staging_worker_->run(work, finish); !begun.ok()) {
    storing->result = std::move(begun);
    finish();
  }
}

/// Runs when no file is in transit, so that only the core's staged snapshot is needed.
void Node::sweep_staged() {
  const Position kept = position_of(core_->staged());
  if ((!sweep_due_ && kept == swept_for_) || !core_->staging_written()) return;
  const auto work = [this, kept, installed = installed_] { staged_files_->sweep(kept, installed); };
  const auto done = [this] {
    staging_busy_ = false;
    settle_soon();
  };
  sweep_due_ = false;
  swept_for_ = kept;
  if (starting_) return work();
  staging_busy_ = staging_worker_->run(work, done).ok();
}

// --- as a follower --------------------------------------------------------------------------------------

/// Only the latest request waits.
void Node::queue_snapshot(Message message) {
  if (const std::optional<Message> replaced = std::exchange(incoming_, std::move(message))) {
    send({replaced->to, replaced->from, core_->term(), replaced->ticket,
          SnapshotReply{AppendReply::Outcome::kRefused}});
  }
  settle_soon();
}

void Node::store_incoming() {
  if (!incoming_ || now() < store_again_at_) return;
  Message message = *std::exchange(incoming_, std::nullopt);
  const SnapshotRequest snapshot = std::get<SnapshotRequest>(message.body);
  if (!core_->would_stage(message, snapshot)) return deliver(std::move(message));
  store_staged(snapshot, [this, message = std::move(message)](const Status& stored) mutable {
    if (!admits(message)) return refuse(message);
    if (stored.ok()) return core_->receive(now(), std::move(message));
    report_failure("store a snapshot from the leader", stored);
    store_again_at_ = now() + kStoreRetryInterval;
    std::optional<Message> later = std::exchange(incoming_, std::move(message));
    if (later) queue_snapshot(*std::move(later));
  });
}

// --- as the leader --------------------------------------------------------------------------------------

/// A server of Consul or of version 0.2 installs a snapshot at once and cannot go back. It gets a staged one
/// only if no quorum can be had without it.
void Node::send_staged(Message message) {
  const Configuration& members = core_->configuration();
  const Server* const to = members.find(message.to);
  const auto stages = [&](const Server& server) {
    return server.id == options_.core.id || (consumer_.stages_snapshots(server.id) && answers(server.id));
  };
  watch_spreading();
  const bool current = spreading_ && std::get<SnapshotRequest>(message.body).mark.last == core_->log().base();
  if (!current || to == nullptr || transport_ == nullptr || !answers(to->id) ||
      (!stages(*to) && (!to->votes() || members.quorum(stages))))
    return deliver(*lost_answer(message));
  spreading_->irrevocable |= !stages(*to);
  std::get<SnapshotRequest>(message.body).stored =
      std::make_shared<const base::Blob>(core_->staged()->content());
  transfer_->send(*to, std::move(message));
}

void Node::watch_spreading() {
  const SnapshotRequest* const staged = core_->staged();
  if (staged == nullptr || core_->role() != Role::kLeader) return spreading_.reset();
  if (!spreading_) {
    const std::uint64_t limit = options_.snapshot_rate;
    const std::uint64_t rate =
        limit == 0 ? kSlowestBytesPerSecond : std::min(kSlowestBytesPerSecond, limit / 2 + 1);
    const std::chrono::seconds transfer(staged->content().size() / rate);
    spreading_ = Spreading{now() + options_.timeout + transfer};
  }
  if (now() < spreading_->due) return;
  note(Level::kError, "stepping down, because no quorum of servers has stored the snapshot at index " +
                          std::to_string(staged->mark.last.index) + "; check their disks");
  core_->abandon_staged(now(), !spreading_->irrevocable);
  spreading_.reset();
  settle_soon();
}

void Node::replace(UniqueFunction<base::Blob()> state, Index from, UniqueFunction<void(Status)> done) {
  if (!broken_.ok()) return done(broken_);
  if (replacement_) return done({Code::kFailedPrecondition, "another restore is in progress"});
  replacement_.emplace(
      Replacement{std::move(state), from, core_->term(), now() + options_.timeout, std::move(done)});
  settle_soon();
}

/// As soon as all earlier entries are applied.
void Node::begin_replacement() {
  if (!replacement_ || !replacement_->state) return;
  Result<SnapshotMark> mark = core_->plan_replacement(replacement_->from);
  if (mark.status().code() == Code::kFailedPrecondition) {
    if (now() >= replacement_->due)
      end_replacement(
          {Code::kUnavailable, "earlier changes were not committed in time; nothing was changed"});
    return;
  }
  if (!mark.ok()) return end_replacement(mark.status());
  if (mark->last.term != replacement_->term)
    return end_replacement({Code::kNotLeader, "leadership was lost; nothing was changed"});
  const auto state = std::make_shared<const base::Blob>(std::exchange(replacement_->state, nullptr)());
  const SnapshotRequest snapshot{.mark = *std::move(mark), .stored = state};
  store_staged(snapshot, [this, snapshot](const Status& stored) {
    if (stored.ok()) return commit_replacement(snapshot);
    end_replacement(
        {Code::kUnavailable,
         "nothing was changed, because the leader cannot store the snapshot: " + stored.message()});
  });
}

/// It has no timeout of its own: watch_spreading() ends the leadership, and with it the wait.
void Node::commit_replacement(SnapshotRequest snapshot) {
  const Result<Index> behind = core_->replace(now(), std::move(snapshot));
  if (!behind.ok()) return end_replacement(behind.status());
  const auto report = [this, index = *behind - 1, term = core_->term()](Status status) {
    const bool applied = applied_ >= index && core_->log().term(index) == term;
    if (status.ok() || applied) return end_replacement({});
    if (status.code() == Code::kUnavailable) return end_replacement(std::move(status));  // a lone full disk
    end_replacement({Code::kUnknownOutcome,
                     "leadership lost before the restore was confirmed; it takes effect on all servers or on "
                     "none, and the leader's log names the cause"});
  };
  wait(*behind, kNever, std::make_unique<OwnProposal>(report));
}

void Node::end_replacement(Status status) {
  if (replacement_) std::exchange(replacement_, std::nullopt)->done(std::move(status));
}

}  // namespace discovery::raft
