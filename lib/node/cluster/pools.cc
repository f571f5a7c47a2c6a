#include "lib/node/cluster/pools.h"

#include <algorithm>
#include <chrono>
#include <span>
#include <string_view>

#include "lib/agent/local/anti_entropy.h"
#include "lib/cluster/gossip/remote_error.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/node/cluster/cluster_probe.h"
#include "lib/node/settings.h"
#include "lib/node/telemetry/exposure.h"

namespace discovery::node {
namespace {

using gossip::Member;
using gossip::PoolKind;
using gossip::Serf;
using gossip::Time;

const char* title(PoolKind kind) { return kind == PoolKind::kWan ? "WAN" : "LAN"; }

/// Who may be in a pool besides those that Consul refuses.
class Door {
 public:
  Door(env::Env& env, const agent::Config& config, PoolKind kind, bool alone,
       const gossip::PoolOptions& options)
      : env_(env),
        alone_(alone),
        datacenter_(config.datacenter),
        networks_(base::parse_cidrs((kind == PoolKind::kWan ? config.wan : config.lan).allowed_cidrs)),
        self_(options.serf.swim.name),
        log_unit_(options.log_unit),
        consul_(options.serf.swim.admit) {}

  Status operator()(std::span<const gossip::Node> nodes) {
    Status status = consul_(nodes);
    for (const gossip::Node& node : nodes) {
      if (status.ok() && !node.gone() && node.name != self_) status = look_at(node);
    }
    if (!status.ok() && env_.clock().monotonic() >= quiet_until_) {
      env_.log().write(Level::kWarn, log_unit_, "rejected a gossip member: " + status.message());
      quiet_until_ = env_.clock().monotonic() + kQuiet;
    }
    return status;
  }

 private:
  /// Others go on to tell of them.
  static constexpr Duration kQuiet = std::chrono::minutes(1);

  Status look_at(const gossip::Node& node) const {
    const std::string address = gossip::to_endpoint(node.address).address;
    const auto holds = [&](const base::Cidr& network) { return network.contains(address); };
    if (!networks_.empty() && std::none_of(networks_.begin(), networks_.end(), holds))
      return refuse(node, " is at " + address + ", which is in none of the allowed networks");
    const base::Labels tags = gossip::decode_tags(node.meta);
    const auto is = [&](const char* tag, std::string_view value) {
      const base::Text* const found = tags.find(tag);
      return found != nullptr && *found == value;
    };
    if (!alone_) return {};
    if (is("role", "node")) return refuse_alone(node, " is a client agent: ");
    if (is("role", "consul") && is("dc", datacenter_))
      return refuse_alone(node, " is a server of '" + datacenter_ + "' as well: ");
    return {};
  }
  static Status refuse(const gossip::Node& node, const std::string& why, base::Reason reason = {}) {
    return base::failure(Code::kPermissionDenied, reason, "Member '" + node.name + "'" + why);
  }
  static Status refuse_alone(const gossip::Node& node, const std::string& why) {
    return refuse(node, why + std::string(gossip::kRunsAloneText), base::Reason::kRunsAlone);
  }

  env::Env& env_;
  const bool alone_;
  const std::string datacenter_;
  const std::vector<base::Cidr> networks_;
  const std::string self_, log_unit_;
  const std::function<Status(std::span<const gossip::Node>)> consul_;
  Duration quiet_until_{};
};

base::Labels without_conditions(base::Labels tags) {
  if (tags.find(Pools::kConditionsTag) == nullptr) return tags;
  std::vector<base::Labels::value_type> items(tags.begin(), tags.end());
  std::erase_if(items, [](const auto& item) { return item.first.view() == Pools::kConditionsTag; });
  return base::Labels(std::move(items));
}

/// `tags` with as many of the conditions as fit.
base::Labels with_conditions(base::Labels tags, const std::vector<diagnosis::Condition>& conditions) {
  constexpr std::size_t kFramingBytes = 6;  // MessagePack's headers of the map, the key and the value
  tags = without_conditions(std::move(tags));
  const std::size_t used = gossip::encode_tags(tags).size() + Pools::kConditionsTag.size() + kFramingBytes;
  const std::size_t room = std::max(gossip::SwimOptions::kMaxMeta, used) - used;
  if (const std::string value = diagnosis::encode_conditions(conditions, room); !value.empty())
    tags.set(Pools::kConditionsTag, value);
  return tags;
}

model::Member to_model(const Member& from) {
  model::Member member;
  const env::Endpoint at = gossip::to_endpoint(from.address);
  member.name = from.name.str();
  member.address = at.address;
  member.port = at.port;
  member.tags = without_conditions(from.tags());
  if (const auto server = gossip::read_server(from); server && !server->cluster.empty()) {
    member.tags.set(gossip::kReleaseTag, server->release);
    member.tags.set("cluster", server->cluster);
  }
  member.status = static_cast<int>(from.status);
  member.protocol_min = from.versions[0];
  member.protocol_max = from.versions[1];
  member.protocol_current = from.versions[2];
  member.delegate_min = from.versions[3];
  member.delegate_max = from.versions[4];
  member.delegate_current = from.versions[5];
  return member;
}

gossip::KeyChange to_gossip(model::KeyOrder::Verb verb) {
  using Verb = model::KeyOrder::Verb;
  return verb == Verb::kInstall  ? gossip::KeyChange::kInstall
         : verb == Verb::kUse    ? gossip::KeyChange::kUse
         : verb == Verb::kRemove ? gossip::KeyChange::kRemove
                                 : gossip::KeyChange::kList;
}

Status no_wan() { return {Code::kFailedPrecondition, "WAN Federation is disabled"}; }

}  // namespace

Pools::Pools(Parts parts)
    : parts_(std::move(parts)),
      place_timer_(parts_.env.make_timer()),
      flood_timer_(parts_.env.make_timer()),
      challenger_timer_(parts_.env.make_timer()) {
  if (!parts_.config.server) return;
  for (Part* part : {&lan_, &wan_}) part->clusters.set_own(parts_.config.datacenter, {});
}

// --- the beginning ------------------------------------------------------------------------------------

Status Pools::start() {
  const agent::Config& config = parts_.config;
  if (!config.dev_mode && !config.data_dir.empty()) {
    if (Status made = parts_.env.files().make_directory(config.data_dir + "/serf"); !made.ok()) return made;
  }
  if (Status status = open(lan_); !status.ok()) return status;
  if (config.server && config.ports.serf_wan != agent::kPortOff) {
    if (Status status = open(wan_); !status.ok()) return status;
  }
  join_at_start(lan_);
  if (config.server) join_at_start(wan_);
  if (!config.disable_coordinates) tell_place_later();
  return {};
}

Status Pools::open(Part& part) {
  gossip::PoolOptions options = pool_options(parts_.config, parts_.identity.self.node_id, part.kind);
  const std::vector<std::string> keys = options.keys;
  if (const auto keyring = gossip::Keyring::create(keys); !keyring.ok())
    return invalid_argument("Failed to configure keyring: " + keyring.status().message());
  if (!own_cluster_.empty()) gossip::set_cluster_id(options.serf.tags, own_cluster_, own_members_);
  if (part.kind == PoolKind::kLan) {
    // Known from the start, so they need no announcement of their own.
    const auto risks = diagnosis::check_settings(exposure_of(parts_.config, !keys.empty()));
    options.serf.tags = with_conditions(std::move(options.serf.tags), risks);
  }
  options.serf.swim.admit = [this, &part,
                             consul = options.serf.swim.admit](std::span<const gossip::Node> nodes) {
    Status status = consul(nodes);
    if (status.ok()) status = part.clusters.admit(nodes);
    if (!status.ok()) note_refusal(status);
    return status;
  };
  options.would_refuse = [&part](const gossip::Node& peer) { return !part.clusters.admit({&peer, 1}).ok(); };
  options.serf.swim.admit = Door(parts_.env, parts_.config, part.kind, parts_.member == nullptr, options);
  auto pool = gossip::Pool::start(parts_.env, std::move(options),
                                  [this, &part](const gossip::SerfEvent& event) { take(part, event); });
  const std::string name = title(part.kind);
  if (!pool.ok())
    return {pool.status().code(), "Failed to start " + name + " Serf: " + pool.status().message()};
  part.pool = *std::move(pool);
  const std::vector<std::string>& used = part.pool->keyring().keys();
  if (!keys.empty() && std::find(used.begin(), used.end(), keys.front()) == used.end())
    parts_.env.log().write(
        Level::kWarn, "agent",
        "keyring doesn't include key provided with -encrypt, using keyring keyring=" + name);
  return {};
}

void Pools::join_at_start(Part& part) {
  const bool wan = part.kind == PoolKind::kWan;
  const agent::PoolConfig& from = wan ? parts_.config.wan : parts_.config.lan;
  if (from.retry_join.empty()) return;
  if (part.pool == nullptr) return give_up(no_wan());
  gossip::RetryJoinOptions options{.addresses = from.retry_join, .interval = from.retry_interval};
  options.max_attempts = static_cast<std::size_t>(from.retry_max);
  options.pool = title(part.kind);
  part.joiner = std::make_unique<cloud::Joiner>(parts_.env, options.pool);
  for (const std::string& entry : from.retry_join) {
    if (const Status added = part.joiner->add(entry); !added.ok()) return give_up(added);
  }
  const auto join_pool = [this, &part](const std::vector<std::string>& addresses, cloud::Joiner::Done done) {
    part.pool->join(addresses, true, [this, done = std::move(done)](Result<std::size_t> joined) mutable {
      const bool is_final = base::reason_of(joined.status()) == base::Reason::kRunsAlone;
      is_final ? give_up(joined.status()) : done(std::move(joined));
    });
  };
  part.joining = std::make_unique<gossip::RetryJoin>(
      parts_.env, std::move(options),
      [this, &part, join_pool](const auto&, auto done) {
        part.joiner->attempt(join_pool,
                             [this, &part, done = std::move(done)](Result<std::size_t> joined) mutable {
                               end_join_attempt(part, joined.status());
                               done(std::move(joined));
                             });
      },
      [this, wan, &part](const Result<std::size_t>& joined) {
        if (joined.ok()) return schedule_rejoin(part);
        give_up({joined.status().code(),
                 std::string("max join ") + (wan ? "WAN" : "LAN") + " retry exhausted, exiting"});
      });
}

/// Gossip reconnects only to addresses that it knows. Servers that have moved are found by their names.
void Pools::schedule_rejoin(Part& part) {
  const bool wan = part.kind == PoolKind::kWan;
  const agent::PoolConfig& config = wan ? parts_.config.wan : parts_.config.lan;
  if (!part.rejoining) part.rejoining = parts_.env.make_timer();
  const Duration interval = std::max<Duration>(config.retry_interval, std::chrono::seconds(1));
  part.rejoining->start(interval, [this, wan, &part] {
    if (!part.joining) return;  // the agent is leaving
    if (!is_lost(part) && (wan || cluster_conflict().empty())) return schedule_rejoin(part);
    parts_.env.log().write(Level::kInfo, "agent",
                           std::string("Looking for servers with retry_join cluster=") + title(part.kind));
    const auto join_pool = [&part](const std::vector<std::string>& addresses, cloud::Joiner::Done done) {
      part.pool->join(addresses, true, std::move(done));
    };
    part.joiner->attempt(join_pool, [this, &part](const Result<std::size_t>& joined) {
      end_join_attempt(part, joined.status());
      if (!joined.ok())
        parts_.env.log().write(
            Level::kWarn, "agent",
            "Join cluster failed, will retry: " + gossip::join_error_line(joined.status()));
      schedule_rejoin(part);
    });
  });
}

void Pools::after_first_join(UniqueFunction<void()> done) {
  if (tried_join_) return done();
  after_first_join_ = std::move(done);
}

bool Pools::is_lost(const Part& part) const {
  return part.kind == PoolKind::kWan ? !knows_other_datacenter()
                                     : parts_.lacks_servers && parts_.lacks_servers();
}

Status Pools::missed_join(const Part& part) const {
  if (part.last_join.ok() || !part.joining || !is_lost(part)) return {};
  return {Code::kUnavailable, std::string(title(part.kind)) + ": " + gossip::join_error_line(part.last_join)};
}

void Pools::end_join_attempt(Part& part, const Status& result) {
  part.last_join = result;
  if (part.kind != PoolKind::kLan) return;
  const bool was_known = !cluster_conflict().empty();
  note_refusal(part.pool->join_failure());
  // A join counts as successful if any address answers, even this agent's own.
  if (!was_known && !cluster_conflict().empty())
    parts_.env.log().write(Level::kError, "agent", part.pool->join_failure().message());
  tried_join_ = true;
  if (after_first_join_) std::exchange(after_first_join_, nullptr)();
}

/// `retry_join` is repeated while the refusal lasts, and renews it.
void Pools::note_refusal(const Status& status) {
  if (base::reason_of(status) != base::Reason::kOtherCluster) return;
  const std::size_t end = status.message().find(". " + std::string(gossip::ClusterChoice::kRemedy));
  refusal_ = status.message().substr(0, end);
  refusal_expires_ =
      parts_.env.clock().monotonic() + parts_.config.lan.retry_interval + std::chrono::seconds(30);
}

std::string Pools::cluster_conflict() const {
  if (parts_.env.clock().monotonic() < refusal_expires_) return refusal_;
  return lan_.clusters.conflict(parts_.config.datacenter);
}

Status Pools::join_failure() const {
  const Status lookup = lan_.joiner ? lan_.joiner->lookup_failure() : Status();
  if (lookup.ok() || members_alive() > 1) return lan_.pool->join_failure();
  return {Code::kUnavailable, lookup.message()};
}

bool Pools::knows_other_datacenter() const {
  const auto& members = wan_.pool->serf().members();
  return std::any_of(members.begin(), members.end(), [this](const auto& entry) {
    const auto server = gossip::read_server(entry.second);
    return server && server->datacenter != parts_.config.datacenter &&
           entry.second.status == Member::Status::kAlive;
  });
}

void Pools::give_up(const Status& why) {
  parts_.env.log().write(Level::kError, "agent", "Retry join failed: " + gossip::join_error_line(why));
  if (parts_.join_failed) parts_.join_failed(why);
}

// --- what comes from them -----------------------------------------------------------------------------

void Pools::report_members(const Part& part, const std::vector<Member>& members) {
  const std::string chosen = cluster();
  if (const std::string before = std::exchange(logged_cluster_, chosen);
      !before.empty() && before != chosen) {
    parts_.env.log().write(Level::kWarn, "agent",
                           "now using the servers of cluster " + base::go_quote(chosen) + " instead of " +
                               base::go_quote(before));
  }
  if (!parts_.member) return;
  for (const Member& member : members) parts_.member(part.kind, member);
}

void Pools::check_challengers_in(Duration pause) {
  static constexpr Duration kRecheckInterval = std::chrono::seconds(10);
  challenger_timer_->start(pause, [this] {
    for (Part* part : {&lan_, &wan_}) {
      for (const auto& challenger : part->clusters.challengers()) {
        check_challengers_in(kRecheckInterval);
        check_challenger(*part, challenger);
      }
    }
  });
}

void Pools::check_challenger(Part& part, const gossip::ClusterChoice::Challenger& challenger) {
  probe_cluster(
      parts_.backend, challenger.datacenter, lifetime_, [this, &part, challenger](ClusterState state) {
        if (state == ClusterState::kHasQuorum) return part.clusters.confirm_rival(challenger);
        const Duration now = parts_.env.clock().monotonic();
        report_members(part,
                       part.clusters.note_no_leader(challenger, state == ClusterState::kHasNoLeader, now));
      });
}

void Pools::count(std::string_view what) {
  parts_.metrics.add(parts_.metrics.series(metrics::Kind::kCounter, what));
}

void Pools::take(Part& part, const gossip::SerfEvent& event) {
  if (const auto* message = std::get_if<gossip::UserEventMessage>(&event)) {
    count("serf.events");
    if (part.kind == PoolKind::kLan) parts_.hear(*message);
  } else if (const auto* report = std::get_if<gossip::KeyReport>(&event)) {
    take_report(part, *report);
  } else if (std::holds_alternative<gossip::HasLeft>(event)) {
    part.left = true;
    finish_leaving();
  } else if (const auto* change = std::get_if<gossip::MemberEvent>(&event)) {
    using Kind = gossip::MemberEvent::Kind;
    if (change->kind == Kind::kLeave) count("serf.member.left");
    if (change->kind == Kind::kFailed) count("serf.member.failed");
    report_members(part, part.clusters.update(change->member));
    if (change->kind == Kind::kReap) report_members(part, part.clusters.forget(change->member.name));
    const auto server = gossip::read_server(change->member);
    if (server) check_challengers_in(Duration::zero());
    if (change->kind != Kind::kJoin) return;
    count("serf.member.join");
    if (server && parts_.member && part.kind == PoolKind::kLan) flood_in(Duration::zero());
    if (parts_.member || !server || server->datacenter == parts_.config.datacenter) return;
    parts_.env.log().write(Level::kWarn, "agent",
                           change->member.name + " is known, but requests for " + server->datacenter +
                               " are not forwarded: " + std::string(gossip::kRunsAloneText));
  }
}

/// Each server brings the others of its datacenter into the pool of all servers.
void Pools::flood_in(Duration pause) {
  flood_timer_->start(pause, [this] {
    if (wan_.pool == nullptr || wan_.left || !leaving_.empty()) return;
    flood_in(std::chrono::minutes(1));
    const std::vector<std::string> missing = gossip::missing_from_wan(lan_.pool->serf(), wan_.pool->serf());
    if (!missing.empty()) wan_.pool->join(missing, true, [](const Result<std::size_t>&) {});
  });
}

std::vector<std::string> Pools::nearest_datacenters() const {
  std::vector<std::string> names = {parts_.config.datacenter};
  if (wan_.pool == nullptr) return names;
  const Serf& serf = wan_.pool->serf();
  std::map<std::string, std::vector<Duration>> trips;
  for (const auto& [name, member] : serf.members()) {
    const auto server = gossip::read_server(member);
    if (!server || server->datacenter == names.front() || member.status == Member::Status::kLeft) continue;
    const model::Coordinate* const place = serf.place_of(name);
    trips[server->datacenter].push_back(place == nullptr ? Duration::max()
                                                         : model::estimate_rtt(serf.coordinate(), *place));
  }
  std::multimap<Duration, std::string> by_median;
  for (auto& [name, all] : trips) {
    std::sort(all.begin(), all.end());
    by_median.emplace(all[all.size() / 2], name);
  }
  for (auto& [median, name] : by_median) names.push_back(std::move(name));
  return names;
}

bool Pools::knows_datacenter(const std::string& datacenter) const {
  if (std::ranges::count(nearest_datacenters(), datacenter) > 0) return true;
  if (wan_.pool == nullptr) return false;
  return std::ranges::any_of(wan_.pool->snapshot().alive, [&](const auto& member) {
    const std::string_view name = member.first;  // "node.datacenter"
    return name.substr(name.rfind('.') + 1) == datacenter;
  });
}

std::vector<model::Member> Pools::members(bool wan) const {
  std::vector<model::Member> members;
  const Part& part = wan ? wan_ : lan_;
  if (part.pool == nullptr) return members;
  for (const auto& [name, member] : part.pool->serf().members()) members.push_back(to_model(member));
  return members;
}

std::size_t Pools::members_alive(std::string_view role) const {
  const auto& members = lan_.pool->serf().members();
  return static_cast<std::size_t>(std::count_if(members.begin(), members.end(), [&](const auto& member) {
    return member.second.status == Member::Status::kAlive &&
           (role.empty() || member.second.tags().contains_all({{"role", role}}));
  }));
}

std::vector<model::DatacenterPlaces> Pools::datacenters() const {
  std::map<std::string, std::vector<model::NodeCoordinate>> places;
  if (wan_.pool == nullptr) return {};
  const Serf& serf = wan_.pool->serf();
  for (const auto& [name, member] : serf.members()) {
    const auto server = gossip::read_server(member);
    const model::Coordinate* const place = serf.place_of(name);
    if (!server || place == nullptr || member.status == Member::Status::kLeft) continue;
    std::string node = name.str();
    if (const std::string suffix = "." + server->datacenter; node.ends_with(suffix))
      node.resize(node.size() - suffix.size());
    places[server->datacenter].push_back({std::move(node), "", *place});
  }
  std::vector<model::DatacenterPlaces> datacenters;
  datacenters.reserve(places.size());
  for (auto& [name, servers] : places) datacenters.push_back({name, std::move(servers)});
  return datacenters;
}

void Pools::add_stats(model::AgentStats& stats) const {
  for (const Part* part : {&lan_, &wan_}) {
    if (part->pool == nullptr) continue;
    const Serf& serf = part->pool->serf();
    const auto count = [&serf](Member::Status status) {
      return std::to_string(
          std::count_if(serf.members().begin(), serf.members().end(),
                        [&](const auto& member) { return member.second.status == status; }));
    };
    const auto queued = [&serf](gossip::Queue queue) {
      return std::to_string(serf.swim().queue(queue).size());
    };
    stats[part->kind == PoolKind::kWan ? "serf_wan" : "serf_lan"] = {
        {"coordinate_resets", std::to_string(serf.coordinate_resets())},
        {"encrypted", part->pool->keyring().empty() ? "false" : "true"},
        {"event_queue", queued(gossip::Queue::kEvents)},
        {"event_time", std::to_string(serf.event_clock())},
        {"failed", count(Member::Status::kFailed)},
        {"health_score", std::to_string(serf.swim().health_score())},
        {"intent_queue", queued(gossip::Queue::kIntents)},
        {"left", count(Member::Status::kLeft)},
        {"member_time", std::to_string(serf.clock())},
        {"members", std::to_string(serf.members().size())},
        {"query_queue", queued(gossip::Queue::kQueries)},
        {"query_time", std::to_string(serf.query_clock())}};
  }
}

// --- what is asked of them ----------------------------------------------------------------------------

Status Pools::fire(std::string name, std::string payload) {
  return lan_.pool
      ->act([&](Serf& serf, Time now) { return serf.fire(now, std::move(name), std::move(payload), false); })
      .status();
}

void Pools::announce(const std::vector<diagnosis::Condition>& conditions) {
  update_tags(lan_, [&](base::Labels tags) { return with_conditions(std::move(tags), conditions); });
}

void Pools::update_tags(Part& part, const std::function<base::Labels(base::Labels)>& change) {
  if (part.pool == nullptr || part.left || !leaving_.empty()) return;
  const auto& members = part.pool->serf().members();
  const auto self = members.find(std::string_view(part.pool->serf().options().swim.name));
  if (self == members.end() || self->second.status != Member::Status::kAlive) return;
  const base::Labels before = self->second.tags();
  const base::Labels tags = change(before);
  if (tags != before) part.pool->act([&](Serf& serf, Time now) { return serf.set_tags(now, tags).ok(); });
}

void Pools::set_cluster(const std::string& id, std::vector<std::string> members) {
  if (id.empty() || (id == own_cluster_ && members == own_members_)) return;
  own_cluster_ = id;
  own_members_ = std::move(members);
  for (Part* part : {&lan_, &wan_}) {
    update_tags(*part, [&](base::Labels tags) {
      const base::Text* const conditions = tags.find(kConditionsTag);
      const auto kept = diagnosis::decode_conditions(conditions != nullptr ? conditions->view() : "");
      gossip::set_cluster_id(tags, id, own_members_);
      return with_conditions(std::move(tags), kept);
    });
    report_members(*part, part->clusters.set_own(parts_.config.datacenter, id));
  }
}

Async<Unit> Pools::join(std::string address, bool wan) {
  if (part(wan).pool == nullptr) return no_wan();
  return Async<Unit>::pending([this, address = std::move(address), wan](Async<Unit>::Callback done) mutable {
    part(wan).pool->join(
        {address}, true, [done = std::move(done)](const Result<std::size_t>& joined) mutable {
          joined.ok() ? done(Unit{}) : done(Status(Code::kUnavailable, joined.status().message()));
        });
  });
}

Status Pools::force_leave(const std::string& node, bool prune, bool wan) {
  bool found = false;
  const auto remove = [&](const Part& part, const std::string& wanted) {
    if (part.pool == nullptr) return;
    const auto& members = part.pool->serf().members();
    const auto member = std::find_if(members.begin(), members.end(), [&](const auto& each) {
      return base::equal_ignoring_case(each.first, wanted);
    });
    if (member == members.end()) return;
    found = true;
    part.pool->act([&, name = member->first](Serf& serf, Time now) {
      serf.force_leave(now, name, prune);
      return true;
    });
  };
  const std::string suffix = "." + parts_.config.datacenter;
  if (!wan) remove(lan_, node);
  remove(wan_, wan || node.ends_with(suffix) ? node : node + suffix);
  return found ? Status() : Status(Code::kNotFound, "agent: No node found with name '" + node + "'");
}

void Pools::leave(UniqueFunction<void()> done) {
  leaving_.push_back(std::move(done));
  for (Part* part : {&lan_, &wan_}) {
    part->joining.reset();
    part->joiner.reset();
    if (part->pool == nullptr) {
      part->left = true;
    } else {
      part->pool->act([](Serf& serf, Time now) { return serf.leave(now), true; });
    }
  }
  finish_leaving();
}

void Pools::finish_leaving() {
  if (!lan_.left || !wan_.left) return;
  for (auto& done : std::exchange(leaving_, {})) done();
}

Async<std::vector<model::KeyringReport>> Pools::change_keys(model::KeyOrder order) {
  using Reports = std::vector<model::KeyringReport>;
  return Async<Reports>::pending([this, order = std::move(order)](Async<Reports>::Callback done) {
    const auto change = std::make_shared<KeyChange>();
    change->done = std::move(done);
    begin_change(order, change);
    if (change->pending == 0) change->done(std::move(change->reports));
  });
}

void Pools::begin_change(const model::KeyOrder& order, const std::shared_ptr<KeyChange>& change) {
  const Result<std::string> key = base::decode_base64(order.key);
  for (Part* part : {&wan_, &lan_}) {
    const bool wan = part->kind == PoolKind::kWan;
    if (part->pool == nullptr || (wan && order.local_only)) continue;
    model::KeyringReport& report = change->reports.emplace_back();
    report.wan = wan;
    report.datacenter = parts_.config.datacenter;
    const auto query = key.ok() ? part->pool->act([&](Serf& serf, Time now) {
      return serf.change_keys(now, to_gossip(order.verb), *key, order.relay_factor);
    })
                                : Result<std::uint64_t>(key.status());
    if (!query.ok()) {
      report.error = query.status().message();
      continue;
    }
    ++change->pending;
    changes_[{part->kind, *query}] = {change, change->reports.size() - 1};
  }
}

void Pools::take_report(Part& part, const gossip::KeyReport& report) {
  auto found = changes_.extract({part.kind, report.query});
  if (found.empty()) return;
  const auto [change, number] = found.mapped();
  model::KeyringReport& to = change->reports[number];
  to.messages = report.messages;
  to.keys.insert(report.keys.begin(), report.keys.end());
  to.primary.insert(report.primaries.begin(), report.primaries.end());
  to.members = report.nodes;
  to.error = report.status().message();
  if (--change->pending == 0) change->done(std::move(change->reports));
}

// --- where this node is -------------------------------------------------------------------------------

void Pools::tell_place_later() {
  const Duration interval = std::max<Duration>(
      kPlaceInterval, std::chrono::seconds(lan_.pool->serf().members().size()) / kPlacesPerSecond);
  place_timer_->start(interval + parts_.env.random().below(interval), [this] { tell_place(); });
}

/// Who stands still has nothing to tell.
void Pools::tell_place() {
  tell_place_later();
  const model::Coordinate place = coordinate();
  if (told_place_ == place) return;
  model::UpdateCoordinatesCommand command;
  command.updates.push_back({parts_.config.node_name, "", place});
  parts_.backend.apply(std::move(command))
      .then([this, place, life = lifetime_.token()](const Result<model::Outcome>& outcome) {
        if (life.expired()) return;
        coordinate_task_.report(agent::is_transient(outcome.status()) ? Status() : outcome.status());
        if (outcome.ok()) {
          told_place_ = place;
        } else {
          parts_.env.log().write(Level::kError, "agent",
                                 "Coordinate update error: " + std::string(outcome.status().message()));
        }
      });
}

}  // namespace discovery::node
