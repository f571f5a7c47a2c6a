// How a cluster gets its ID, and how servers of different clusters keep apart.
//
// A leader may propose an ID only if no member can have another. Snapshots do not carry the ID, because
// Consul and earlier releases would drop it. So the leader must have the log from its first entry, or have
// heard from every member. Followers take the ID from the leader's messages, before they store any of its
// entries.

#include <algorithm>
#include <variant>

#include "lib/cluster/raft/core.h"

namespace discovery::raft {

ClusterClaim Core::claim() const noexcept {
  if (hard_.cluster != 0) return {hard_.cluster, true};
  return {role_ == Role::kLeader ? log_.identity().id : 0, false};
}

/// A leader without an ID that is no voter here either belongs to another cluster, or was promoted while this
/// server was away. In the second case no other leader will call, so the server follows it after a while.
bool Core::admits(Time now, const Message& message) const {
  constexpr int kTimeoutsWithoutLeader = 10;
  if (is_answer(message)) return true;
  if (message.cluster.id != 0 || hard_.cluster == 0) return !claim().conflicts_with(message.cluster);
  const bool from_leader = std::holds_alternative<AppendRequest>(message.body) ||
                           std::holds_alternative<SnapshotRequest>(message.body);
  if (!from_leader || message.from == leader_ || configuration().votes(message.from)) return true;
  return role_ != Role::kLeader &&
         now >= std::max(contact_, started_) + kTimeoutsWithoutLeader * options_.election_timeout;
}

/// Later messages wait until the ID is on disk.
void Core::adopt_cluster(ClusterId id) {
  if (id == 0 || hard_.cluster != 0) return;
  hard_.cluster = id;
  ++promises_;
  output_.changed = true;
}

bool Core::lacks_identity() const noexcept {
  return claim().id == 0 && options_.new_cluster_id != 0 && !staged_;
}

/// The data of a new leader's first entry.
base::Text Core::founding_identity() const {
  const bool has_whole_log = log_.base().term == 0;
  if (!lacks_identity() || (!has_whole_log && configuration().servers.size() > 1)) return {};
  return format_cluster_id(options_.new_cluster_id);
}

void Core::propose_identity() {
  if (lacks_identity() && ready() && may_append(0).ok() &&
      std::all_of(followers_.begin(), followers_.end(),
                  [](const Progress& each) { return each.unidentified; }))
    append(EntryType::kNoop, format_cluster_id(options_.new_cluster_id));
}

}  // namespace discovery::raft
