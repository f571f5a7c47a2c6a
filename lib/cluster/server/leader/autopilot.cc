#include "lib/cluster/server/leader/autopilot.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/state/cluster.h"
#include "lib/foundation/env/computed_by.h"
#include "lib/model/errors.h"

namespace discovery::server {
namespace {

using gossip::Member;

/// A server that takes longer to answer a poll counts as unreachable.
constexpr Duration kPatience = Autopilot::kInterval / 2;
/// How often the state is searched for features in use while some server has a lower feature level.
constexpr Duration kFeatureScanInterval = std::chrono::seconds(4);
constexpr Duration kFeatureWarningInterval = std::chrono::minutes(1);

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
      patience_(env.make_timer()),
      scanner_(env.make_background_workers(1)) {}

model::AutopilotConfig Autopilot::config() const {
  const model::AutopilotConfigPtr config = state::find_autopilot(state_.snapshot());
  return config ? *config : model::AutopilotConfig();
}

std::optional<Duration> Autopilot::stable_for(const std::string& id) const {
  const auto seen = seen_.find(id);
  if (seen == seen_.end() || !seen->second.healthy) return std::nullopt;
  return env_.clock().monotonic() - seen->second.since;
}

/// Running servers have the operator's latest setting, so the records of dead ones count only in their
/// absence.
std::size_t Autopilot::min_voters() const {
  std::size_t running = 0, recorded = 0;
  for (const model::ClusterServer& server : cluster_.servers) {
    std::size_t& most = server.status == static_cast<int>(Member::Status::kAlive) ? running : recorded;
    most = std::max<std::size_t>(most, expects_.find(server.id).value_or(0));
  }
  return std::max<std::size_t>(config().min_quorum, running > 0 ? running : recorded);
}

/// A server that was removed while it was away still has its old vote in its log, so it must catch up first.
Status Autopilot::voting_status() const {
  if (const std::string_view obstacle = log_.node().obstacle(); !obstacle.empty())
    return {Code::kUnavailable, std::string(obstacle)};
  if (core().leader().empty() || !log_.node().broken().ok()) return model::no_leader();
  // A leader keeps its role only if no quorum has room, and then it still serves reads.
  if (core().disk_full() && core().role() != raft::Role::kLeader)
    return {Code::kUnavailable, "this server's disk is full"};
  const Index known = std::min(core().commit(), core().durable());
  const bool current = core().role() == raft::Role::kLeader || (index_to_join_ && known >= *index_to_join_);
  if (!current) return {Code::kUnavailable, "this server has not caught up with the leader yet"};
  if (!core().configuration().votes(core().options().id) ||
      core().log().configuration_index() > core().commit())
    return {Code::kUnavailable, "this server's promotion to voter is not committed yet"};
  return {};
}

// --- polling ----------------------------------------------------------------------------------------------

/// Asks all who are there, and looks at what came once all have answered, or after a while.
void Autopilot::refresh() {
  timer_->start(kInterval, [this] { refresh(); });
  ++round_;
  index_at_poll_ = log_.standing().index;
  index_to_store_ = core().last().term == core().term() ? core().last().index : core().commit();
  pending_ = 1;
  const auto end_one = [this, life = lifetime_.token(), round = round_] {
    if (life.expired() || round != round_ || pending_ == 0 || --pending_ > 0) return;
    patience_->cancel();
    end_round();
  };
  for (const KnownServer& server : known_servers(neighbours_, datacenter_)) {
    const bool runs = server.status == Member::Status::kAlive || server.status == Member::Status::kLeaving;
    if (server.agent.id == core().options().id || !runs) continue;
    ++pending_;
    neighbours_.ask_standing(server.address,
                             [this, end_one, id = server.agent.id, round = round_, leader = leader_,
                              life = lifetime_.token()](const Result<model::LogStanding>& standing) {
                               if (life.expired() || round != round_) return;
                               if (standing.ok()) take_answer(id, *standing);
                               if (standing.ok() && id == leader && id == leader_ && !index_to_join_)
                                 index_to_join_ = standing->index;
                               end_one();
                             });
  }
  patience_->start(kPatience, [this] { end_round(); });
  end_one();
}

void Autopilot::take_answer(const std::string& id, const model::LogStanding& standing) {
  Seen& seen = seen_[id];
  seen.log = standing;
  seen.answered = round_;
  seen.answered_at = env_.clock().monotonic();
  levels_.observe(id, standing.feature_level, log_.node().applied());
  if (core().role() != raft::Role::kLeader) sample_progress(seen, standing.index, index_to_store_);
}

void Autopilot::on_raft_change() {
  constexpr Duration kReplicationDelay = std::chrono::milliseconds(100);
  const std::string& leader = core().leader();
  if (std::exchange(leader_, leader) == leader) return;
  index_to_join_.reset();
  if (!leader.empty()) timer_->start(kReplicationDelay, [this] { refresh(); });
}

void Autopilot::end_round() {
  index_to_reach_ = index_at_poll_;
  ended_round_ = round_;
  pending_ = 0;
  look();
  scan_features();
  if (refreshed_) refreshed_();
}

// --- health -----------------------------------------------------------------------------------------------

/// A server with a full or hanging disk answers heartbeats and may lack only one entry, but stores nothing.
void Autopilot::sample_progress(Seen& seen, Index stored, Index target) {
  const Duration now = env_.clock().monotonic();
  const bool advanced = std::exchange(seen.stored, stored) != stored;
  if (stored >= target) {
    seen.behind_since.reset();
  } else if (advanced || !seen.behind_since) {
    seen.behind_since = now;
  }
  seen.stalled = seen.behind_since && now - *seen.behind_since >= 2 * core().options().election_timeout;
}

model::LogStanding Autopilot::standing_of(const std::string& id, Seen& seen) {
  const Duration now = env_.clock().monotonic();
  if (id == core().options().id) {
    sample_progress(seen, core().durable(), core().last().index);
    return log_.standing();
  }
  model::LogStanding standing = seen.log;
  standing.feature_level = feature_level_of(id);
  for (const raft::Progress& follower : core().followers()) {
    if (follower.id() != id) continue;
    standing.last_contact.reset();
    if (follower.answered > Duration::zero()) standing.last_contact = now - follower.answered;
    standing.index = follower.match();
    standing.term = core().log().term(follower.match()).value_or(standing.term);
    sample_progress(seen, follower.match(), core().last().index);
    return standing;
  }
  if (seen.answered < ended_round_ && standing.last_contact) *standing.last_contact += now - seen.answered_at;
  return standing;
}

void Autopilot::judge(model::ClusterServer& server, const model::LogStanding& leader,
                      const model::AutopilotConfig& config) {
  Seen& seen = seen_[server.id];
  server.log = standing_of(server.id, seen);
  const bool is_self = server.id == core().options().id;
  const bool silent = !is_self && core().role() != raft::Role::kLeader && seen.answered < ended_round_;
  const bool cannot_write = seen.stalled || (is_self && (core().disk_full() || !log_.node().broken().ok()));
  server.healthy = !core().leader().empty() && !silent && !cannot_write && is_healthy(server, leader, config);
  if (seen.wall == std::chrono::system_clock::time_point() || server.healthy != seen.healthy) {
    seen.healthy = server.healthy;
    seen.since = env_.clock().monotonic();
    seen.wall = env_.clock().wall();
  }
  server.stable_since = seen.wall;
}

void Autopilot::look() {
  const std::vector<KnownServer> known = known_servers(neighbours_, datacenter_);
  const state::Snapshot state = state_.snapshot();
  update_records(state, known);
  model::AutopilotConfig config = this->config();
  model::LogStanding leader{.term = core().term()};
  if (core().role() == raft::Role::kLeader) {
    // Under load the leader's current index is far ahead of the entries that followers have acknowledged.
    leader.index = index_to_reach_;
    // The leader dates a contact by when it sent the request, and sends none between heartbeats.
    config.last_contact_threshold += core().options().heartbeat;
  } else if (const auto seen = seen_.find(core().leader()); seen != seen_.end()) {
    leader.index = seen->second.log.index;
  }
  model::ClusterState cluster;
  for (const raft::Server& member : core().configuration().servers) {
    model::ClusterServer server{.id = member.id, .address = member.address};
    server.leads = member.id == core().leader();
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
    judge(server, leader, config);
    if (server.votes) cluster.voters.push_back(server.id);
    cluster.servers.push_back(std::move(server));
  }
  std::erase_if(seen_, [&](const auto& each) { return core().configuration().find(each.first) == nullptr; });
  sort_voters(cluster.voters);
  cluster_ = std::move(cluster);
}

void Autopilot::sort_voters(std::vector<std::string>& voters) {
  std::stable_sort(voters.begin(), voters.end(), [&](const auto& a, const auto& b) {
    if (a == core().leader() || b == core().leader()) return a == core().leader() && a != b;
    const Seen& left = seen_[a];
    const Seen& right = seen_[b];
    if (left.healthy != right.healthy) return left.healthy;
    return left.healthy ? left.since < right.since : left.since > right.since;
  });
}

// --- feature levels ---------------------------------------------------------------------------------------

/// Within a leader's term, the entries change only by its own writes or by a restore. So it reads them once,
/// and overwrites what a restore brings back.
void Autopilot::update_records(const state::Snapshot& state, const std::vector<KnownServer>& known) {
  const Index applied = log_.node().applied();
  const bool adopted = log_.node().leads() && std::exchange(adopted_in_term_, core().term()) == core().term();
  for (ServerRecords* records : {&levels_, &expects_}) {
    adopted ? records->confirm(applied) : records->adopt(state);
    records->retain(core().configuration());
  }
  levels_.observe(core().options().id, model::kFeatureLevel, applied);
  for (const KnownServer& server : known) expects_.observe(server.agent.id, server.agent.expect, applied);
}

std::vector<model::SystemMetadataCommand> Autopilot::record_updates() {
  look();
  const state::Snapshot state = state_.snapshot();
  std::vector<model::SystemMetadataCommand> commands = levels_.updates(state, core().configuration());
  for (auto& command : expects_.updates(state, core().configuration()))
    commands.push_back(std::move(command));
  for (const raft::Server& server : core().configuration().servers) {
    if (auto command = update_copy_level(server)) commands.push_back(*std::move(command));
  }
  return commands;
}

/// The level up to which a server's copy of the state is complete. An upgrade alone does not raise it.
std::optional<unsigned> Autopilot::copy_level(const std::string& id) const {
  const std::optional<unsigned> level = levels_.find(id);
  const std::optional<unsigned> recorded = state::copy_level(state_.snapshot(), id);
  return level && recorded ? std::min(level, recorded) : level;
}

/// An older non-voter is recorded until a scan clears it, because it may be upgraded at any time. The record
/// outlasts a removal, because the server can return with its data.
std::optional<model::SystemMetadataCommand> Autopilot::update_copy_level(const raft::Server& server) {
  const state::Snapshot state = state_.snapshot();
  const std::optional<unsigned> level = levels_.find(server.id);
  const std::optional<unsigned> recorded = state::copy_level(state, server.id);
  // A scan of an incomplete copy would miss the features that it has dropped.
  const bool is_scanned = !state::copy_level(state, core().options().id) &&
                          scanned_configuration_ == core().log().configuration_index();
  const unsigned needed =
      std::max(state::level_to_join(state), is_scanned ? in_use_.level : model::kFeatureLevel);
  if (!server.votes() && level && *level < needed) {
    if (recorded && recorded <= level) return std::nullopt;
    return model::SystemMetadataCommand{state::copy_level_key(server.id), std::to_string(*level)};
  }
  const Seen& seen = seen_[server.id];
  const bool is_rebuilt = server.id == core().options().id
                              ? log_.standing().state_rebuilt
                              : seen.log.state_rebuilt && seen.answered >= ended_round_;
  if (!recorded || (*recorded < needed && !(is_rebuilt && level > recorded))) return std::nullopt;
  return model::SystemMetadataCommand{state::copy_level_key(server.id), {}};
}

bool Autopilot::supports(const std::string& id, const FeatureUse& use) const {
  const std::optional<unsigned> level = levels_.find(id);
  return level && *level >= use.for_level(*level).level;
}

const model::ClusterServer* Autopilot::unpolled_server() {
  const auto is_known = [&](const auto& server) { return supports(server.id, {}); };
  if (std::ranges::all_of(core().configuration().servers, is_known)) return nullptr;
  for (const model::ClusterServer& server : cluster().servers) {
    if (!is_known(server) && server.status == static_cast<int>(Member::Status::kAlive)) return &server;
  }
  return nullptr;
}

/// The leader refuses writes above the level of any member, so a scan stays valid for the members that it
/// began with.
bool Autopilot::supports_state(const std::string& id) const {
  const std::optional<unsigned> level = copy_level(id);
  if (!level) return false;
  return *level >= model::kFeatureLevel || (scanned_configuration_ == core().log().configuration_index() &&
                                            *level >= in_use_.level && supports(id, in_use_));
}

void Autopilot::scan_features() {
  const Duration now = env_.clock().monotonic();
  const Index configuration = core().log().configuration_index();
  const bool mixed = std::any_of(cluster_.servers.begin(), cluster_.servers.end(), [&](const auto& server) {
    return copy_level(server.id).value_or(model::kFeatureLevel) < model::kFeatureLevel;
  });
  if (!mixed || log_.node().applied() < configuration) return;
  if (now < next_scan_ && configuration == scanned_configuration_) return;
  next_scan_ = now + kFeatureScanInterval;
  const auto scan = [state = std::make_shared<const state::Snapshot>(state_.snapshot())] {
    return Result<FeatureUse>(features_in_use(*state));
  };
  env::computed_by<FeatureUse>(*scanner_, scan)
      .then([this, configuration, life = lifetime_.token()](const Result<FeatureUse>& use) {
        if (life.expired() || !use.ok()) return;
        in_use_ = *use;
        scanned_configuration_ = configuration;
        guard_features();
      });
}

/// A server below the level in use can have a vote from a downgrade or from an earlier release. As leader it
/// would drop data from snapshots, and log no time for key history and protection to expire by.
void Autopilot::guard_features() {
  const Duration now = env_.clock().monotonic();
  const bool warns = now >= next_warning_;
  bool leader_lacks_level = false;
  std::string successor;
  for (const model::ClusterServer& server : cluster().servers) {
    const std::optional<unsigned> level = copy_level(server.id);
    if (successor.empty() && server.votes && server.healthy && level >= model::kFeatureLevel)
      successor = server.id;
    if (!level || (*level >= in_use_.level && supports(server.id, in_use_))) continue;
    const FeatureUse needed = in_use_.for_level(feature_level_of(server.id));
    leader_lacks_level = leader_lacks_level || server.leads;
    if (!warns && !server.leads) continue;
    next_warning_ = now + kFeatureWarningInterval;
    const bool is_upgraded = level < levels_.find(server.id);
    const char* const has = server.leads  ? " leads with"
                            : is_upgraded ? " has stored its state with"
                                          : " has";
    env_.log().write(Level::kWarn, "autopilot",
                     "the server at " + server.address + has + " feature level " + std::to_string(*level) +
                         ", but the cluster uses level " + std::to_string(needed.level) + " (" +
                         needed.feature + ")" + (server.votes ? "" : ", so it gets no vote") +
                         (is_upgraded ? ": stop it, rename raft in its data directory and start it again"
                                      : ": upgrade or remove it, or stop using that feature"));
  }
  if (!leader_lacks_level || successor != core().options().id) return;
  neighbours_.request_leadership([this, life = lifetime_.token()](const Status& status) {
    if (life.expired() || status.ok()) return;
    env_.log().write(Level::kWarn, "autopilot", "failed to take over leadership: " + status.message());
  });
}

}  // namespace discovery::server
