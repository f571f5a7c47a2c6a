#include "lib/node/cluster/cluster_member.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "lib/agent/config/connection_limits.h"
#include "lib/cluster/gossip/consul_pool.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/acl/share.h"
#include "lib/node/settings.h"

namespace discovery::node {

// --- cluster member ----------------------------------------------------------------------------------------

namespace {

constexpr Duration kCallTimeout = std::chrono::seconds(10);

/// What a server answers to Status.RaftStats.
struct StandingReply {
  std::string last_contact;
  std::uint64_t last_term = 0, last_index = 0;
  unsigned feature_level = 0;
  bool state_rebuilt = false;
};
template <class Archive, codec::Described<StandingReply> R>
void describe(Archive& archive, R& reply) {
  archive.field("FeatureLevel", reply.feature_level);
  archive.field("LastContact", reply.last_contact);
  archive.field("LastIndex", reply.last_index);
  archive.field("LastTerm", reply.last_term);
  archive.field("StateRebuilt", reply.state_rebuilt);
}

Result<model::LogStanding> read_standing(std::string_view bytes) {
  StandingReply reply;
  if (Status status = codec::from_msgpack(bytes, reply); !status.ok()) return status;
  model::LogStanding standing{{}, reply.last_term, reply.last_index, reply.feature_level};
  standing.state_rebuilt = reply.state_rebuilt;
  if (reply.last_contact == "never") return standing;
  const auto contact = base::parse_go_duration(reply.last_contact);
  if (!contact.ok()) return contact.status();
  standing.last_contact = *contact;
  return standing;
}

raft::TcpTransport::Options transport_options(const agent::Config& config, AgentTls& tls) {
  const Duration patience = std::chrono::seconds(config.raft_multiplier);
  return {.address = server_address(config),
          .heartbeat_timeout = patience,
          .dial = tls.dial(config.datacenter, patience)};
}

/// A row of peers.json
/// (https://developer.hashicorp.com/consul/tutorials/datacenter-operations/recovery-outage).
struct RecoveredPeer {
  std::string id, address;
  bool non_voter = false;
};
template <class Archive, codec::Described<RecoveredPeer> R>
void describe(Archive& archive, R& peer) {
  archive.field("id", peer.id);
  archive.field("address", peer.address);
  archive.field("non_voter", peer.non_voter);
}

std::string peers_file(const agent::Config& config) { return config.data_dir + "/raft/peers.json"; }

/// None where there is no such file.
Result<std::vector<raft::Server>> read_peers(env::Files& files, const std::string& path,
                                             const std::string& self) {
  constexpr std::size_t kMostBytes = std::size_t{1} << 20;
  const auto wrong = [&](const std::string& why) {
    return invalid_argument("recovery failed to parse " + path + ": " + why +
                            R"(. It lists the servers that are left: [{"id": ")" + self +
                            R"(", "address": "IP:8300"}, ...])");
  };
  raft::Configuration members;
  const Result<std::string> text = base::decode_user_file(path, files.read(path, kMostBytes));
  if (text.status().code() == Code::kNotFound) return members.servers;
  if (!text.ok()) return text.status();
  std::vector<RecoveredPeer> peers;
  if (Status status = codec::from_json(*text, peers); !status.ok()) return wrong(status.message());
  for (const RecoveredPeer& peer : peers) {
    if (env::Endpoint::parse(peer.address, 0).value_or(env::Endpoint()).port == 0)
      return wrong(base::go_quote(peer.address) + " is not an IP address with a port");
    members.servers.push_back(
        {peer.non_voter ? raft::Server::kNonVoter : raft::Server::kVoter, peer.id, peer.address});
  }
  if (members.find(self) == nullptr) return wrong("it does not list this server");
  return members.servers;
}

}  // namespace

FirstServers first_servers(const std::vector<server::KnownServer>& known, unsigned expect) {
  FirstServers first;
  std::size_t voters = 0;
  for (const server::KnownServer& each : known) {
    if (each.status == gossip::Member::Status::kLeft) continue;
    // After a quick rebuild, gossip still lists the previous servers.
    const bool alive = each.status == gossip::Member::Status::kAlive;
    const bool shares_address = std::ranges::count(known, each.address, &server::KnownServer::address) > 1;
    if (!alive && (shares_address || !each.agent.cluster.empty())) continue;
    if (std::ranges::count(first.servers, each.address, &raft::Server::address) > 0) return {};
    if (each.agent.expect != 0 && each.agent.expect != expect)
      return {{},
              each.agent.name + " expects " + std::to_string(each.agent.expect) +
                  " servers, but this server expects " + std::to_string(expect) +
                  "; set the same bootstrap_expect on all servers"};
    if (each.agent.bootstrap)
      return {{},
              each.agent.name +
                  " is in bootstrap mode; remove bootstrap from it, or bootstrap_expect from this server"};
    voters += each.agent.voter ? 1 : 0;
    first.servers.push_back(
        {each.agent.voter ? raft::Server::kVoter : raft::Server::kNonVoter, each.agent.id, each.address});
  }
  if (voters < expect) return {};
  // Several may begin at once: then it has to be the same.
  std::sort(first.servers.begin(), first.servers.end(),
            [](const raft::Server& a, const raft::Server& b) { return a.id < b.id; });
  return first;
}

ClusterMember::ClusterMember(Parts parts)
    : parts_(std::move(parts)),
      port_(parts_.env, {.max_per_address = static_cast<std::size_t>(
                             std::max(parts_.config.limits.rpc_max_conns_per_client, 0)),
                         .first_byte = timeout_or_none(parts_.config.limits.rpc_handshake_timeout)}),
      transport_(parts_.env, transport_options(parts_.config, parts_.tls)),
      expect_(static_cast<unsigned>(std::max(parts_.config.bootstrap_expect, 0))),
      timer_(parts_.env.make_timer()),
      leaving_(parts_.env.make_timer()),
      draining_(parts_.env.make_timer()) {}

ClusterMember::~ClusterMember() = default;

std::unique_ptr<server::RaftLog> ClusterMember::make_log() {
  const agent::Config& config = parts_.config;
  raft::NodeOptions options = raft_options(config, parts_.identity.self.node_id);
  options.on_fatal = parts_.broken;
  recovery_ = read_peers(parts_.env.files(), peers_file(config), options.core.id);
  if (recovery_.ok()) options.recover = *recovery_;
  // Data from a time before there were clusters name nobody: they are this server's own.
  seeks_cluster_ = bootstraps() && !config.lan.retry_join.empty();
  options.bootstraps_new = bootstraps() && !seeks_cluster_;
  options.may_join = std::bind_front(&ClusterMember::may_join, this);
  if (expect_ == 1) expect_ = 0;
  auto log = std::make_unique<server::RaftLog>(parts_.env, std::move(options), &transport_);
  log_ = log.get();
  log_->on_change([this] {
    if (pools_ != nullptr) announce_cluster(*pools_);
  });
  return log;
}

void ClusterMember::introduce(server::ServerOptions& options) {
  options.rpc_address = server_address(parts_.config);
  options.raft_log = log_;
  options.neighbours = this;
  options.dial = [this](const std::string& address) { return make_client(address); };
  options.wan = [this]() -> model::Backend& { return *datacenters_; };
}

ClusterMember::Answering::Answering(env::Env& env, server::Server& server, ClusterMember& member,
                                    server::Admission& admission)
    : guarded(member, server),
      shedding(*member.datacenters_, {.admission = &admission}),
      calls(env, shedding, guarded,
            {.datacenter = member.parts_.config.datacenter,
             .default_allow = default_policies(member.parts_.config).intention_allow,
             .count_unknown_field = member.parts_.count_unknown_field,
             .audit = member.parts_.audit,
             .cluster = [&member] { return member.core().cluster_id(); },
             .present_token = std::bind_front(&rpc::Port::present_token, &member.port_)}),
      snapshots(env, guarded, {.max_archive_bytes = agent::snapshot_limit(member.parts_.config)},
                member.parts_.count_unknown_field, member.parts_.audit),
      subscriptions(env, *member.datacenters_, guarded, member.parts_.count_unknown_field,
                    member.parts_.audit) {
  snapshots.report_tokens(std::bind_front(&rpc::Port::present_token, &member.port_));
  subscriptions.report_tokens(std::bind_front(&rpc::Port::present_token, &member.port_));
}

model::Backend& ClusterMember::attach(server::Server& server) {
  server_ = &server;
  client::Datacenters::Options options;
  options.own = parts_.config.datacenter;
  options.nearest = [this] {
    return pools_ != nullptr ? pools_->nearest_datacenters() : std::vector{parts_.config.datacenter};
  };
  options.exists = [this](const std::string& datacenter) {
    return pools_ != nullptr && pools_->knows_datacenter(datacenter);
  };
  options.dial = [this](const std::string& datacenter) { return parts_.tls.dial(datacenter); };
  datacenters_ = std::make_unique<client::Datacenters>(parts_.env, server, std::move(options));
  return *datacenters_;
}

Status ClusterMember::start() {
  if (!recovery_.ok()) return recovery_.status();
  if (Status status = Admissions::check(parts_.config); !status.ok()) return status;
  if (Status status = server_->start(); !status.ok() || recovery_->empty()) return status;
  parts_.env.log().write(Level::kWarn, "agent.server",
                         "the Raft configuration was replaced with peers.json, and the file was deleted");
  return parts_.env.files().remove(peers_file(parts_.config));
}

Status ClusterMember::listen(server::Admission& admission) {
  using rpc::Protocol;
  answering_ = std::make_unique<Answering>(parts_.env, *server_, *this, admission);
  port_.set_guard(parts_.tls);
  if (config::ranks_connections(parts_.config))
    port_.set_ranking({std::bind_front(&ClusterMember::is_valid_token, this),
                       std::bind_front(&ClusterMember::is_server_address, this)});
  port_.serve(Protocol::kRaft, [this](auto stream) { transport_.accept(std::move(stream)); });
  port_.serve(Protocol::kEnrolment, [this](auto stream) {
    if (admissions_) admissions_->accept(std::move(stream));
  });
  const auto serve = [this](Protocol protocol, void (*take)(Answering&, std::unique_ptr<env::Stream>)) {
    port_.serve(protocol, [this, take](std::unique_ptr<env::Stream> stream) {
      if (answering_) take(*answering_, std::move(stream));
    });
  };
  serve(Protocol::kCalls, [](Answering& to, auto stream) { to.calls.accept(std::move(stream)); });
  serve(Protocol::kManyCalls,
        [](Answering& to, auto stream) { to.calls.accept_multiplexed(std::move(stream)); });
  serve(Protocol::kSnapshot, [](Answering& to, auto stream) { to.snapshots.accept(std::move(stream)); });
  serve(Protocol::kGrpc, [](Answering& to, auto stream) { to.subscriptions.accept(std::move(stream)); });
  return port_.listen({parts_.config.bind_addr, static_cast<std::uint16_t>(parts_.config.ports.server)});
}

bool ClusterMember::is_valid_token(const std::string& token) {
  if (server_ == nullptr) return false;
  bool valid = false;
  if (Async<acl::IdentityPtr> known = server_->access().resolve(token, false); known.ready())
    known.then([&](const Result<acl::IdentityPtr>& who) {
      valid = who.ok() && acl::share_for(*who) == acl::Share::kWhole;
    });
  return valid;
}

bool ClusterMember::is_server_address(const std::string& host) const {
  if (log_ == nullptr) return false;
  const std::string prefix = host.find(':') == std::string::npos ? host + ":" : "[" + host + "]:";
  return std::ranges::any_of(core().configuration().servers,
                             [&](const auto& one) { return one.address.starts_with(prefix); }) ||
         std::ranges::any_of(server_hosts_, [&](const auto& one) { return one.second == host; });
}

void ClusterMember::end() {
  port_.set_budget(nullptr);
  answering_.reset();
  admissions_.reset();
  timer_->cancel();
  leaving_->cancel();
  pools_ = nullptr;
  server_ = nullptr;
  log_ = nullptr;
  clients_.clear();
  datacenters_->end();
}

void ClusterMember::announce_cluster(Pools& pools) const {
  // Agents must not follow a recovery that no leader has taken up.
  if (core().leader().empty() && log_->node().awaits_survivors()) return;
  std::vector<std::string> ids;
  for (const raft::Server& server : core().configuration().servers) ids.push_back(server.id);
  if (ids.empty()) ids.push_back(core().options().id);  // an empty list would vouch for every server
  std::string id = cluster_id();
  if (id.empty() && pools_ != nullptr) {
    // The leader may have removed this server before it heard that the ID in its log was committed.
    const std::string proposed = raft::format_cluster_id(core().log().identity().id);
    for (const auto& known : server::known_servers(*this, parts_.config.datacenter)) {
      if (known.agent.cluster == proposed) id = proposed;
    }
  }
  pools.set_cluster(id, std::move(ids));
}

void ClusterMember::set_pools(Pools* pools) {
  pools_ = pools;
  admissions_.reset();
  if (pools_ == nullptr) return;
  if (parts_.config.auto_encrypt.allow_tls || parts_.config.auto_config.authorizes)
    admissions_ = std::make_unique<Admissions>(Admissions::Parts{
        parts_.env, parts_.config, parts_.tls, *server_, *pools_, parts_.count_unknown_field, parts_.audit});
  if (seeks_cluster_) pools_->after_first_join([this] { found_alone(); });
  begin_cluster();
}

void ClusterMember::on_member(gossip::PoolKind pool, const gossip::Member& member) {
  const auto peer = gossip::read_server(member);
  const bool gone =
      member.status == gossip::Member::Status::kFailed || member.status == gossip::Member::Status::kLeft;
  const std::pair key(pool, std::string(member.name));
  server_hosts_.erase(key);
  if (peer && !gone) server_hosts_.emplace(key, gossip::to_endpoint(member.address).address);
  if (pool == gossip::PoolKind::kWan) return datacenters_->on_member(member);
  if (peer) {
    const env::Endpoint at{gossip::to_endpoint(member.address).address, peer->port};
    transport_.set_address(peer->id, gone ? std::string() : at.to_string());
    const bool leaves =
        member.status == gossip::Member::Status::kLeaving || member.status == gossip::Member::Status::kLeft;
    if (leaves) left_.insert(peer->id);
    std::erase_if(left_, [&](const std::string& id) {
      return (id == peer->id && !leaves) || log_ == nullptr || core().configuration().find(id) == nullptr;
    });
  }
  if (server_ != nullptr) server_->on_member(member.name);
  if (log_ != nullptr && core().cluster_id() == 0 && core().log().identity().id != 0) {
    parts_.env.post(lifetime_.guard([this] {
      if (pools_ != nullptr) announce_cluster(*pools_);
    }));
  }
  begin_cluster();
}

// --- what is known of others, and asked -------------------------------------------------------------------

const std::map<base::Text, gossip::Member, std::less<>>& ClusterMember::members() const {
  static const std::map<base::Text, gossip::Member, std::less<>> nobody;
  return pools_ == nullptr ? nobody : pools_->lan_members();
}

std::string ClusterMember::cluster_id() const {
  return log_ == nullptr ? std::string() : raft::format_cluster_id(core().cluster_id());
}

void ClusterMember::force_leave(const std::string& name) {
  if (pools_ != nullptr) (void)pools_->force_leave(name, false, false);
}

void ClusterMember::request_leadership(UniqueFunction<void(Status)> done) {
  const Result<rpc::Client*> leader = addressee({}, true);
  if (!leader.ok() || *leader == nullptr) return done(model::no_leader());
  // Without a probe: a leader that must be replaced may not answer reads.
  rpc::ask_to_transfer(parts_.env, (*leader)->options().dial, (*leader)->server(), core().options().id,
                       {.token = server_->access().server_token(), .timeout = kCallTimeout})
      .then([done = std::move(done)](const Result<Unit>& moved) mutable { done(moved.status()); });
}

std::unique_ptr<rpc::Client> ClusterMember::make_client(const std::string& address) const {
  rpc::Client::Options options;
  options.datacenter = parts_.config.datacenter;
  options.dial = parts_.tls.dial(options.datacenter);
  options.cluster = [this] { return log_ != nullptr ? core().cluster_id() : 0; };
  options.hold = {};  // whoever asks knows when to ask again, and whom
  if (server_ != nullptr) options.find_key = std::bind_front(&server::Server::find_key, server_);
  auto client = std::make_unique<rpc::Client>(parts_.env, std::move(options));
  client->set_servers({address});
  return client;
}

rpc::Client& ClusterMember::client_of(const std::string& address) {
  std::unique_ptr<rpc::Client>& client = clients_[address];
  if (!client) client = make_client(address);
  return *client;
}

void ClusterMember::ask_standing(const std::string& address,
                                 UniqueFunction<void(Result<model::LogStanding>)> done) {
  constexpr char kNoArguments = '\x80';  // an empty map
  client_of(address)
      .call("Status.RaftStats", std::string(1, kNoArguments), {.timeout = kCallTimeout})
      .then([done = std::move(done)](const Result<std::string>& reply) mutable {
        reply.ok() ? done(read_standing(*reply)) : done(reply.status());
      });
}

void ClusterMember::ask_peers(const std::string& address,
                              UniqueFunction<void(Result<std::vector<std::string>>)> done) {
  model::Read read;
  read.call.timeout = kCallTimeout;
  client_of(address)
      .query(model::ListPeers{}, std::move(read))
      .then([done = std::move(done)](const Result<model::Answer>& answer) mutable {
        if (!answer.ok()) return done(answer.status());
        const auto* names = std::get_if<model::Names>(&answer->value());
        done(names == nullptr ? std::vector<std::string>() : *names);
      });
}

model::LogStanding ClusterMember::standing() {
  model::LogStanding result = log_ == nullptr ? model::LogStanding() : log_->standing();
  result.defaults = default_policies(parts_.config);
  return result;
}

}  // namespace discovery::node
