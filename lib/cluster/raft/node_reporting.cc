// Log lines about elections, unreachable followers and storage failures.

#include <string>

#include "lib/cluster/raft/node.h"

namespace discovery::raft {

std::string_view Node::obstacle() const noexcept {
  if (core_->abstaining() && core_->repairing()) {
    return "this server has lost damaged data, and does not vote until it has caught up. Start a majority of "
           "the servers that have intact data, or recover from the lost quorum";
  }
  if (core_->abstaining()) {
    return "this server started with an empty disk, and does not vote until it has caught up. Start a "
           "majority of "
           "the servers that have data, or recover from the lost quorum";
  }
  if (core_->outranked()) {
    return "a Consul server in peers.json has more entries than this server. If no leader is elected, "
           "recover "
           "with only the Consul servers in peers.json, then add this one with an empty raft directory";
  }
  if (core_->leader().empty() && awaits_survivors()) {
    return "the recovery waits for the servers in peers.json. Start them all; if one is lost, restart the "
           "others with a peers.json without it";
  }
  if (core_->staged() != nullptr && core_->role() == Role::kLeader && !leads_)
    return "a restored snapshot is staged here, and too few servers have stored it; start them or free their "
           "disks";
  if (skip_due_ && core_->role() == Role::kLeader)
    return "the leader is writing a snapshot to complete a recovery; if this lasts, free its disk and see "
           "its log";
  return {};
}

void Node::report_role() {
  if ((core_->abstaining() || core_->outranked()) && !std::exchange(reported_abstaining_, true))
    note(Level::kWarn, std::string(obstacle()));
  const Role role = core_->role();
  if (role == reported_role_ && core_->term() == reported_term_ && core_->leader() == reported_leader_)
    return;
  const std::string term = "term=" + std::to_string(core_->term());
  if (role == Role::kCandidate) {
    ++stats_.elections;
    note(Level::kInfo, "entering candidate state: " + term);
  } else if (role == Role::kLeader) {
    ++stats_.leaderships;
    note(Level::kInfo, "election won: " + term);
  } else if (role == Role::kPreCandidate) {
    note(Level::kWarn, "heartbeat timeout reached, starting election: " + term);
  } else {
    note(Level::kInfo, "entering follower state: " + term + " leader-id=" + core_->leader());
  }
  reported_role_ = role;
  reported_term_ = core_->term();
  reported_leader_ = core_->leader();
  role_since_ = now();
  unreachable_.clear();
}

/// One line when a follower stops answering, and one when it answers again.
void Node::report_followers() {
  if (now() - role_since_ < options_.core.election_timeout) return;
  for (const Progress& follower : core_->followers()) {
    const Server* const server = core_->configuration().find(follower.id());
    if (server == nullptr) continue;
    if (answers(server->id)) {
      if (unreachable_.erase(server->id) > 0) note(Level::kInfo, "contact restored: server-id=" + server->id);
    } else if (unreachable_.insert(server->id).second) {
      note(Level::kWarn, "failed to contact: server-id=" + server->id + " address=" + server->address);
    }
  }
}

/// Rate-limited, because the core retries with every heartbeat.
void Node::report_failure(std::string_view action, const Status& status) {
  constexpr Duration kReportInterval = std::chrono::seconds(10);
  if (status.ok() || now() < next_failure_report_) return;
  next_failure_report_ = now() + kReportInterval;
  note(Level::kError, "failed to " + std::string(action) + ": " + status.message());
}

}  // namespace discovery::raft
