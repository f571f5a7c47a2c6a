#include "lib/cluster/server/autopilot.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/state/cluster.h"

namespace discovery::server {
namespace {

using gossip::Member;

/// Where one that does not answer in time is taken for what it was.
constexpr Duration kPatience = Autopilot::kInterval / 2;

}  // namespace

bool is_healthy(const model::ClusterServer& server, const model::LogStanding& leader,
                const model::AutopilotConfig& config) {
  const auto is = [&](Member::Status status) { return server.status == static_cast<int>(status); };
  if (!is(Member::Status::kAlive) && !is(Member::Status::kLeaving)) return false;
  if (!server.log.last_contact || *server.log.last_contact > config.last_contact_threshold) return false;
  return server.log.term == leader.term && server.log.index + config.max_trailing_logs >= leader.index;
}

Autopilot::Autopilot(env::Env& env, const state::Store& state, const RaftLog& log, Neighbours& neighbours,
                     std::string datacenter)
    : env_(env),
      state_(state),
      log_(log),
      neighbours_(neighbours),
      datacenter_(std::move(datacenter)),
      began_(env.clock().monotonic()),
      timer_(env.make_timer()),
      patience_(env.make_timer()) {}

model::AutopilotConfig Autopilot::config() const {
  const model::AutopilotConfigPtr config = state::find_autopilot(state_.snapshot());
  return config ? *config : model::AutopilotConfig();
}

std::optional<Duration> Autopilot::stable_for(const std::string& id) const {
  const auto seen = seen_.find(id);
  if (seen == seen_.end() || !seen->second.healthy) return std::nullopt;
  return env_.clock().monotonic() - seen->second.since;
}

/// Asks all who are there, and looks at what came once all have answered, or after a while.
void Autopilot::refresh() {
  timer_->start(kInterval, [this] { refresh(); });
  ++round_;
  index_at_poll_ = log_.standing().index;
  const std::string& self = log_.node().core().options().id;
  pending_ = 1;
  const auto end_one = [this, life = lifetime_.token(), round = round_] {
    if (life.expired() || round != round_ || pending_ == 0 || --pending_ > 0) return;
    patience_->cancel();
    end_round();
  };
  for (const KnownServer& server : known_servers(neighbours_, datacenter_)) {
    if (server.agent.id == self || server.status != Member::Status::kAlive) continue;
    ++pending_;
    neighbours_.ask_standing(server.address,
                             [this, end_one, id = server.agent.id, round = round_,
                              life = lifetime_.token()](const Result<model::LogStanding>& standing) {
                               if (life.expired()) return;
                               if (standing.ok() && round == round_) {
                                 seen_[id].log = *standing;
                                 seen_[id].answered = round;
                               }
                               end_one();
                             });
  }
  patience_->start(kPatience, [this] { end_round(); });
  end_one();
}

void Autopilot::on_raft_change() {
  constexpr Duration kReplicationDelay = std::chrono::milliseconds(100);
  const std::string& leader = log_.node().core().leader();
  if (std::exchange(leader_, leader) != leader && !leader.empty())
    timer_->start(kReplicationDelay, [this] { refresh(); });
}

void Autopilot::end_round() {
  index_to_reach_ = index_at_poll_;
  pending_ = 0;
  look();
  if (refreshed_) refreshed_();
}

void Autopilot::look() {
  const raft::Core& core = log_.node().core();
  const std::vector<KnownServer> known = known_servers(neighbours_, datacenter_);
  const state::Snapshot state = state_.snapshot();
  const model::AutopilotConfig config = this->config();
  seen_[core.options().id].log = log_.standing();
  model::LogStanding leader = seen_.contains(core.leader()) ? seen_[core.leader()].log : model::LogStanding();
  // The followers' indexes date from the last poll; under load the leader's current one is far ahead of them.
  if (core.role() == raft::Role::kLeader) leader.index = index_to_reach_;
  model::ClusterState cluster;
  for (const raft::Server& member : core.configuration().servers) {
    model::ClusterServer server{.id = member.id, .address = member.address};
    server.leads = member.id == core.leader();
    server.votes = member.votes();
    const auto there = std::find_if(known.begin(), known.end(),
                                    [&](const KnownServer& each) { return each.agent.id == member.id; });
    if (there != known.end()) {
      server.name = there->agent.name;
      server.version = there->agent.build.substr(0, there->agent.build.find(':'));
      server.raft_version = std::to_string(there->agent.raft_version);
      server.status = static_cast<int>(there->status);
      server.read_replica = !there->agent.voter;
      const auto* const node = state.table<state::NodeTable>().find(state::lower(server.name));
      if (node != nullptr) server.meta = node->value()->meta;
    }
    Seen& seen = seen_[member.id];
    server.log = seen.log;
    const bool healthy = !core.leader().empty() && is_healthy(server, leader, config);
    if (seen.wall == std::chrono::system_clock::time_point() || healthy != seen.healthy) {
      seen.healthy = healthy;
      seen.since = env_.clock().monotonic();
      seen.wall = env_.clock().wall();
    }
    server.healthy = healthy;
    server.stable_since = seen.wall;
    if (server.votes) cluster.voters.push_back(server.id);
    cluster.servers.push_back(std::move(server));
  }
  std::erase_if(seen_, [&](const auto& each) {
    return core.configuration().find(each.first) == nullptr && each.first != core.options().id;
  });
  std::stable_sort(cluster.voters.begin(), cluster.voters.end(), [&](const auto& a, const auto& b) {
    if (a == core.leader() || b == core.leader()) return a == core.leader() && a != b;
    const Seen& left = seen_[a];
    const Seen& right = seen_[b];
    if (left.healthy != right.healthy) return left.healthy;
    return left.healthy ? left.since < right.since : left.since > right.since;
  });
  cluster_ = std::move(cluster);
}

}  // namespace discovery::server
