#include <algorithm>
#include <utility>

#include "lib/cluster/raft/node.h"

namespace discovery::raft {
namespace {

/// From the beginning of one snapshot to that of the next: what is applied in such a time is soon replayed.
constexpr Duration kSnapshotSpacing = std::chrono::milliseconds(250);
constexpr Duration kSnapshotPause = std::chrono::minutes(1);
/// For so long after a snapshot the writes that came before it make the next one hurry.
constexpr Duration kBurstCounts = std::chrono::minutes(1);

}  // namespace

/// After many changes at once the older snapshot may need more of the log than the state itself takes. With
/// the two snapshots it is to stay below three times the state, though files go only as a whole.
bool Node::log_piles_up() const {
  return bytes_between_snapshots_ + bytes_since_snapshot_ >
         std::max(4 * options_.snapshot_bytes, state_bytes_ - state_bytes_ / 8);
}

/// Whether a restart would spend longer on the log than on the snapshot. Many small entries take far longer
/// than their bytes say.
bool Node::replay_is_long() const {
  const Index entries = applied_ - std::min(applied_, core_->snapshot_index());
  return 2 * bytes_since_snapshot_ + entries * kEntryCost >= state_bytes_;
}

void Node::snapshot_if_due() {
  const std::uint64_t most = std::max(options_.snapshot_bytes, state_bytes_ / 2);
  const std::uint64_t behind = most + most / 4;
  const bool after_burst = bytes_between_snapshots_ > behind && now() < burst_counts_until_;
  // A running snapshot keeps overwritten values in memory.
  const bool overtaken = snapshotting_ && bytes_since_snapshot_ > bytes_in_snapshot_ + most / 4;
  snapshots_->hurry(bytes_since_snapshot_ > behind || after_burst || overtaken);
  const bool due = bytes_since_snapshot_ >= options_.snapshot_bytes && replay_is_long();
  if (due || (bytes_since_snapshot_ > 0 && log_piles_up())) take_snapshot();
}

void Node::take_snapshot() {
  if (snapshotting_ || installing_ || starting_ || !broken_.ok() || now() < no_snapshot_before_) return;
  if (skip_due_) return;
  if (applied_ == 0 || applied_ < core_->log().base().index) return;  // another state is about to come
  struct Taken {
    WriteState write;
    std::uint64_t bytes = 0;
    Result<Index> oldest = Index{0};
  };
  const SnapshotMark mark = core_->log().mark(applied_);
  auto taken = std::make_shared<Taken>(Taken{consumer_.snapshot()});
  if (!taken->write) return;
  no_snapshot_before_ = now() + kSnapshotSpacing;
  later_.run_after(kSnapshotSpacing, [this] { settle_soon(); });
  auto work = [this, taken, mark, wall = env_.clock().wall()] {
    const auto counted = [&](const StateSink& sink) {
      return taken->write([&](std::string_view piece) {
        taken->bytes += piece.size();
        return !ending_ && sink(piece);
      });
    };
    taken->oldest = snapshots_->save(meta_of(mark), wall, counted, SnapshotStore::kKept);
    taken->write = nullptr;
    keep_reserve();
  };
  bytes_in_snapshot_ = bytes_since_snapshot_;
  auto done = [this, taken, mark] {
    snapshotting_ = false;
    snapshot_task_.report(taken->oldest.status());
    if (taken->oldest.ok()) {
      bytes_since_snapshot_ -= std::min(bytes_in_snapshot_, bytes_since_snapshot_);
      bytes_between_snapshots_ = bytes_in_snapshot_;
      burst_counts_until_ = now() + kBurstCounts;
      state_bytes_ = taken->bytes;
      core_->snapshot_saved(mark);
      drop_until_ = *taken->oldest;  // from the older one as well all can be brought back
      // The older one gives way only to one of a later entry. A follower has to wait for the leader's next.
      if (bytes_since_snapshot_ == 0 && log_piles_up() && leads_ && !replacement_)
        (void)core_->propose(now(), EntryType::kNoop, {});
    } else {
      no_snapshot_before_ = now() + kSnapshotPause;
      note(Level::kError, "failed to write a snapshot: " + taken->oldest.status().message());
    }
    settle_soon();
  };
  snapshotting_ = snapshot_worker_->run(std::move(work), std::move(done)).ok();
}

}  // namespace discovery::raft
