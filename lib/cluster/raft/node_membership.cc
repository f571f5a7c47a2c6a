#include <algorithm>
#include <utility>

#include "lib/cluster/raft/node.h"

namespace discovery::raft {
namespace {

constexpr Duration kWatchInterval = std::chrono::milliseconds(100);
/// How often somebody new must have had the whole log, as it was then, to be taken for somebody who keeps up.
constexpr int kStagingRounds = 2;

}  // namespace

void Node::follow_leadership() {
  if (!broken_.ok()) return;
  const bool ready = core_->ready();
  if (leads_ && (!ready || core_->term() != ready_in_)) {
    leads_ = false;
    // What becomes of the entries that are under way shows soon, as a rule.
    const Time soon = now() + 3 * options_.core.election_timeout;
    for (Waiting& each : waiting_) each.due = std::min(each.due, soon);
    consumer_.lead(false);
  }
  if (!ready || leads_) return;
  if (std::exchange(ready_in_, core_->term()) != core_->term()) ready_at_ = core_->commit();
  if (applied_ < ready_at_ || replacement_) return;
  if (skip_due_) return skip_lost_indexes();
  leads_ = true;
  consumer_.lead(true);
}

void Node::watch() {
  if (watching_ || (waiting_.empty() && readers_.empty())) return;
  watching_ = true;
  late_->start(kWatchInterval, [this] { end_late(); });
}

/// Tells those whose time is over.
void Node::end_late() {
  watching_ = false;
  const Time moment = now();
  fail_waiting([&](const Waiting& each) { return each.due <= moment; },
               {Code::kUnknownOutcome, "the change was not committed in time; it may still commit"});
  for (Reader& reader : readers_) reader.failed |= reader.due <= moment;
  answer_readers();
  watch();
}

/// That ends: the change is accepted, or the leader finds itself without a majority.
bool Node::changes_members() const {
  return core_->role() == Role::kLeader && core_->log().configuration_index() > core_->commit();
}

bool Node::reconfiguring() const {
  return replacing() || changes_members() ||
         std::ranges::any_of(staged_, [this](const Staged& each) { return answers(each.change.id); });
}

void Node::change_next() {
  if (changes_members()) return;
  for (Staged& each : std::exchange(queued_, {})) change(each.change, std::move(each.done));
}

/// Gives those a vote who have the log now.
void Node::promote_staged() {
  for (std::size_t i = 0; i < staged_.size();) {
    Staged& each = staged_[i];
    const auto& followers = core_->followers();
    const auto progress = std::find_if(followers.begin(), followers.end(), [&](const Progress& follower) {
      return follower.id() == each.change.id;
    });
    const Server* const member = core_->configuration().find(each.change.id);
    const bool gone = each.cancelled || progress == followers.end() || member == nullptr ||
                      member->address != each.change.address;
    if (gone || !answers(each.change.id) || progress->restoring) {
      each.rounds = 0;
    } else if (progress->match() >= each.goal) {
      each.goal = core_->last().index;
      ++each.rounds;
    }
    const bool is_busy = changes_members() || replacement_ || core_->transferring() || core_->disk_full();
    if (!gone && (each.rounds < kStagingRounds || is_busy)) {
      ++i;
      continue;
    }
    Staged ended = std::move(each);
    staged_.erase(staged_.begin() + static_cast<std::ptrdiff_t>(i));
    if (!gone) {
      change(ended.change, std::move(ended.done));
    } else {
      ended.done(
          {Code::kUnknownOutcome,
           (core_->role() == Role::kLeader ? "a later change replaced this one; " : "leadership was lost; ") +
               ended.change.id + " may remain in the cluster as a non-voter"});
    }
  }
}

void Node::finish_transfer() {
  if (!handed_over_ || core_->transferring()) return;
  const bool failed = core_->role() == Role::kLeader;
  std::exchange(handed_over_, nullptr)(failed ? Status(Code::kUnavailable,
                                                       "leadership transfer timed out; this server is still "
                                                       "the leader, but a slow successor may yet take over")
                                              : Status());
}

}  // namespace discovery::raft
