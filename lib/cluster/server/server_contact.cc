// Keeps queries from waiting on a state that no longer follows the cluster's.

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/cluster/server/server.h"
#include "lib/model/staleness.h"

namespace discovery::server {
namespace {

constexpr Duration kContactCheckInterval = std::chrono::milliseconds(250);
/// How long a stale query blocks at a lagging server: for a leader, and again if none answers it.
constexpr Duration kLaggingWait = std::chrono::seconds(1);

}  // namespace

query::Engine::Owner Server::engine_owner() {
  query::Engine::Owner owner;
  owner.update_meta = [this](Meta& meta) {
    const Meta current = current_meta();
    meta.known_leader = current.known_leader;
    meta.last_contact = current.last_contact;
  };
  owner.serves = [this](Consistency consistency) {
    if (consistency == Consistency::kStale) return contact_ != Contact::kLagging;
    return leader_ && (may_answer(Consistency::kDefault) || log_->last_contact() == Duration::zero());
  };
  owner.reroute = [this](model::Query query, model::Read read, query::Engine::Done done) {
    query_here(std::move(query), std::move(read)).then(std::move(done));
  };
  return owner;
}

Status Server::readiness() const {
  if (Status status = voting_status(); !status.ok() || !autopilot_ || has_caught_up()) return status;
  return {Code::kUnavailable, "this server has not caught up with the leader yet"};
}

Server::Contact Server::measure_contact() const {
  if (log_->last_contact() <= model::kMaxLag) return Contact::kCurrent;
  const Duration silence = env_.clock().monotonic() - options_.raft_log->node().core().last_contact();
  const bool has_leader = !leader_address().empty() || contact_ == Contact::kLagging;  // also in a handover
  return has_leader && silence < model::kMaxLag / 2 ? Contact::kLagging : Contact::kCutOff;
}

/// Repeats until this server leads with a current state.
void Server::check_contact() {
  if (!autopilot_) return;
  if (leader_) access_.update_trust(/*lagging=*/false);
  if (!leader_ || access_.is_too_old())
    contact_check_->start(kContactCheckInterval, [this] { check_contact(); });
  if (leader_) return;
  const Contact before = std::exchange(contact_, measure_contact());
  const Duration now = env_.clock().monotonic();
  if (contact_ != before) set_lease({});
  access_.update_trust(contact_ == Contact::kLagging);
  if (contact_ == Contact::kCurrent) access_.on_caught_up();
  if (contact_ == Contact::kCurrent || (contact_ == before && now - waits_ended_at_ < model::kMaxLag)) return;
  waits_ended_at_ = now;
  engine_.reroute_unserved();
  engine_.end_waits();
}

/// A stale read must not fail for want of a leader, so the local state remains its fallback.
Async<model::Answer> Server::query_while_lagging(model::Query query, model::Read read) {
  return Async<model::Answer>::pending(
      [this, query = std::move(query), read = std::move(read)](Async<model::Answer>::Callback done) mutable {
        model::Read current = read;
        current.consistency = Consistency::kDefault;
        Async<model::Answer> forwarded = forward(query, std::move(current), kLaggingWait);
        forwarded.then([this, query = std::move(query), read = std::move(read),
                        done = std::move(done)](Result<model::Answer> answer) mutable {
          const Code code = answer.status().code();
          const bool unanswered = code == Code::kUnavailable || code == Code::kNotLeader ||
                                  code == Code::kDeadlineExceeded || code == Code::kCancelled;
          if (!unanswered || read.call.stop.stop_requested()) return done(std::move(answer));
          read.wait = read.wait > Duration::zero() ? std::min(read.wait, kLaggingWait) : kLaggingWait;
          query_here(std::move(query), std::move(read), /*own_state=*/true).then(std::move(done));
        });
      });
}

}  // namespace discovery::server
