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
  if (!core_->admits(now(), message)) return false;
  if (core_->cluster_id() != 0 || !options_.may_join || is_answer(message)) return true;
  return message.cluster.id == 0 || message.from == core_->leader() ||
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
    note(Level::kError, conflict +
                            ". Both keep their data. To move a server into the other cluster, stop it, "
                            "rename its Raft directory (here " +
                            options_.directory + ") and start it again");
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
