// Refuses the requests of other clusters, and reports them.

#include <string>
#include <utility>

#include "lib/cluster/raft/node.h"

namespace discovery::raft {
namespace {

constexpr Duration kConflictReportInterval = std::chrono::seconds(30);

std::string describe_cluster(ClusterId id) {
  return id == 0 ? "a cluster without an ID" : "cluster " + format_cluster_id(id);
}

}  // namespace

bool Node::admits(const Message& message) const {
  if (!core_->admits(message)) return false;
  if (core_->cluster_id() != 0 || message.cluster.id == 0 || is_answer(message)) return true;
  // The members' IDs may match, but a whole log of that cluster would contain the cluster's ID.
  const Log& log = core_->log();
  if (dates_from_founding(message.cluster.id) && log.base().term == 0 && log.last().index > 2 &&
      log.identity().id == 0)
    return false;
  return !options_.may_join || message.from == core_->leader() ||
         core_->configuration().find(message.from) != nullptr || options_.may_join(message.cluster.id);
}

/// The reply has the request's term, so that neither cluster disturbs the other's leader.
void Node::refuse(const Message& request) {
  const std::string conflict = report_conflict(request);
  std::optional<Message> reply = lost_answer(request);
  if (!reply) return;
  reply->term = request.term;
  reply->cluster = core_->claim();
  if (std::holds_alternative<CommandReply>(reply->body))
    reply->body = CommandReply{CommandReply::Outcome::kRefused, conflict + "; nothing was changed"};
  send(*std::move(reply));
}

std::string Node::report_conflict(const Message& message) {
  std::string conflict = (message.from.empty() ? "another server" : "server " + message.from) +
                         " belongs to " + describe_cluster(message.cluster.id) + ", but server " +
                         options_.core.id + " to " + describe_cluster(core_->claim().id);
  if (now() >= next_conflict_report_) {
    next_conflict_report_ = now() + kConflictReportInterval;
    std::string remedy =
        "To move a server into the other cluster, stop it, rename its Raft directory (here " +
        options_.directory + "), empty any custom stores, and let it join again";
    if (message.cluster.id == 0)
      remedy =
          "If that server joined this cluster while this one was away, transfer its leadership. " + remedy;
    if (awaits_survivors())
      remedy =
          "All survivors need the same peers.json; if they have it, list only the one that recovered the "
          "most entries, and stop the others. " +
          remedy;
    note(Level::kError, conflict + ". Both keep their data. " + remedy);
  }
  conflict_ = conflict;
  conflict_at_ = now();
  return conflict;
}

std::string_view Node::conflict() const {
  return now() - conflict_at_ < kConflictReportInterval ? std::string_view(conflict_) : std::string_view();
}

/// The commit index is saved, so that a restart does not let that leader truncate the log.
void Node::stop_diverged() {
  watermark_.raise(watermark_at(0));
  break_down({Code::kDataLoss,
              "the log of the leader " + core_->leader() +
                  " contradicts entries that are committed here. That leader belongs to another cluster, was "
                  "recovered from lost quorum, or has lost a restore"},
             "To keep this server's data, stop that leader and start this server again. To take the leader's "
             "data, rename the directory " +
                 options_.directory + " and start this server again");
}

}  // namespace discovery::raft
