#include "lib/node/cluster_member.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/agent/local/node_events.h"
#include "lib/cluster/gossip/consul_pool.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/go_format.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/foundation/codec/record_reader.h"
#include "lib/node/settings.h"

namespace discovery::node {

using acl::Access;
using acl::Resource;

template <class T>
Async<T> GuardedCalls::with(const Call& call, acl::Use right, std::function<Async<T>()> then) {
  return base::and_then<T>(server_.identify(call.token),
                           [right = std::move(right), then = std::move(then)](const acl::IdentityPtr& who) {
                             const Status status =
                                 who ? who->require(right.resource, right.access, right.name) : Status();
                             return status.ok() ? then() : Async<T>(status);
                           });
}

Async<model::ClusterState> GuardedCalls::cluster(Call call) {
  return with<model::ClusterState>(call, {.resource = Resource::kOperator, .access = Access::kRead},
                                   [this, call] { return calls_.cluster(call); });
}

Async<Unit> GuardedCalls::remove_server(std::string id, std::string address, Call call) {
  return with<Unit>(call, {.resource = Resource::kOperator, .access = Access::kWrite},
                    [this, id, address, call] { return calls_.remove_server(id, address, call); });
}

Async<Unit> GuardedCalls::transfer_leadership(std::string id, Call call) {
  return with<Unit>(call, {.resource = Resource::kOperator, .access = Access::kWrite},
                    [this, id, call] { return calls_.transfer_leadership(id, call); });
}

Async<Unit> GuardedCalls::fire_event(std::string name, std::string message, Call call) {
  return with<Unit>(call, {.resource = Resource::kEvent, .name = name, .access = Access::kWrite},
                    [this, name, message, call] { return calls_.fire_event(name, message, call); });
}

Async<std::vector<model::KeyringReport>> GuardedCalls::change_keys(model::KeyOrder order, Call call) {
  return with<std::vector<model::KeyringReport>>(
      call,
      {.resource = Resource::kKeyring,
       .access = order.verb == model::KeyOrder::Verb::kList ? Access::kRead : Access::kWrite},
      [this, order, call] { return calls_.change_keys(order, call); });
}

/// Whoever has the whole state has all secrets.
Async<model::SavedState> GuardedCalls::save_state(Call call, bool stale) {
  return with<model::SavedState>(call, {.resource = Resource::kAcl, .access = Access::kWrite},
                                 [this, call, stale] { return calls_.save_state(call, stale); });
}

Async<Unit> GuardedCalls::restore_state(std::string archive, Call call) {
  return with<Unit>(call, {.resource = Resource::kAcl, .access = Access::kWrite},
                    [this, archive = std::move(archive), call]() mutable {
                      return calls_.restore_state(std::move(archive), call);
                    });
}

Async<acl::Uses> GuardedCalls::learn(Duration duration, bool alone, Call call) {
  return with<acl::Uses>(call, {.resource = Resource::kAcl, .access = Access::kWrite},
                         [this, duration, alone, call] { return calls_.learn(duration, alone, call); });
}

// --- cluster member ----------------------------------------------------------------------------------------

namespace {

/// How often a server is asked before it is taken for one that knows of no cluster, and how long at first
/// until it is asked again.
constexpr int kMostAttempts = 6;
constexpr Duration kFirstPause = std::chrono::seconds(1);
/// Until then others should have noted that this server leaves.
constexpr Duration kRemovalPatience = std::chrono::seconds(5);
constexpr Duration kRemovalInterval = std::chrono::milliseconds(50);
constexpr Duration kCallTimeout = std::chrono::seconds(10);
/// So long a server that stops still answers what it has begun.
constexpr Duration kDrainTime = std::chrono::milliseconds(200);

/// What a server answers to Status.RaftStats.
struct StandingReply {
  std::string last_contact;
  std::uint64_t last_term = 0, last_index = 0;
  unsigned feature_level = 0;
};
template <class Archive, codec::Described<StandingReply> R>
void describe(Archive& archive, R& reply) {
  archive.field("FeatureLevel", reply.feature_level);
  archive.field("LastContact", reply.last_contact);
  archive.field("LastIndex", reply.last_index);
  archive.field("LastTerm", reply.last_term);
}

Status no_pools() { return {Code::kUnavailable, "this server is in no pool yet"}; }

/// An operation of the node's as one that is consumed.
template <class Begin>
Async<Unit> changing(Begin begin) {
  return Async<Unit>::pending([begin = std::move(begin)](Async<Unit>::Callback done) mutable {
    begin([done = std::move(done)](Status status) mutable {
      status.ok() ? done(Unit{}) : done(std::move(status));
    });
  });
}

Result<model::LogStanding> read_standing(std::string_view bytes) {
  StandingReply reply;
  if (Status status = codec::from_msgpack(bytes, reply); !status.ok()) return status;
  model::LogStanding standing{{}, reply.last_term, reply.last_index, reply.feature_level};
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
      return wrong(base::go_quote(peer.address) + " is no IP address with a port");
    members.servers.push_back(
        {peer.non_voter ? raft::Server::kNonVoter : raft::Server::kVoter, peer.id, peer.address});
  }
  if (members.find(self) == nullptr) return wrong("this server is not in it");
  return members.servers;
}

}  // namespace

FirstServers first_servers(const std::vector<server::KnownServer>& known, unsigned expect) {
  FirstServers first;
  std::size_t voters = 0;
  for (const server::KnownServer& each : known) {
    if (each.status == gossip::Member::Status::kLeft) continue;
    if (each.agent.expect != 0 && each.agent.expect != expect)
      return {{},
              each.agent.name + " expects " + std::to_string(each.agent.expect) + " servers, and this one " +
                  std::to_string(expect) + ": all must expect the same"};
    if (each.agent.bootstrap) return {{}, each.agent.name + " is in bootstrap mode, and begins alone"};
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
  options.bootstraps_new = config.bootstrap || expect_ == 1;
  if (expect_ == 1) expect_ = 0;
  auto log = std::make_unique<server::RaftLog>(parts_.env, std::move(options), &transport_);
  log_ = log.get();
  return log;
}

void ClusterMember::introduce(server::ServerOptions& options) {
  options.rpc_address = server_address(parts_.config);
  options.raft_log = log_;
  options.neighbours = this;
  options.dial = [this](const std::string& address) { return make_client(address); };
  options.wan = [this]() -> model::Backend& { return *datacenters_; };
}

ClusterMember::Answering::Answering(env::Env& env, server::Server& server, ClusterMember& member)
    : guarded(member, server),
      calls(env, *member.datacenters_, guarded,
            {.datacenter = member.parts_.config.datacenter,
             .default_allow = member.parts_.config.default_intention_policy.empty()
                                  ? member.parts_.config.acl.default_policy != "deny"
                                  : member.parts_.config.default_intention_policy == "allow"}),
      snapshots(env, guarded, {.max_archive_bytes = agent::snapshot_limit(member.parts_.config)}),
      subscriptions(env, *member.datacenters_, guarded) {}

model::Backend& ClusterMember::attach(server::Server& server) {
  server_ = &server;
  client::Datacenters::Options options;
  options.own = parts_.config.datacenter;
  options.nearest = [this] {
    return pools_ != nullptr ? pools_->nearest_datacenters() : std::vector{parts_.config.datacenter};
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
                         "the cluster is those of peers.json now; the file is deleted");
  return parts_.env.files().remove(peers_file(parts_.config));
}

Status ClusterMember::listen() {
  using rpc::Protocol;
  answering_ = std::make_unique<Answering>(parts_.env, *server_, *this);
  port_.set_guard(parts_.tls);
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

void ClusterMember::end() {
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

void ClusterMember::set_pools(Pools* pools) {
  pools_ = pools;
  admissions_.reset();
  if (pools_ == nullptr) return;
  if (parts_.config.auto_encrypt.allow_tls || parts_.config.auto_config.authorizes)
    admissions_ = std::make_unique<Admissions>(
        Admissions::Parts{parts_.env, parts_.config, parts_.tls, *server_, *pools_});
  begin_cluster();
}

void ClusterMember::on_member(gossip::PoolKind pool, const gossip::Member& member) {
  if (pool == gossip::PoolKind::kWan) return datacenters_->on_member(member);
  if (const auto peer = gossip::read_server(member)) {
    const env::Endpoint at{gossip::to_endpoint(member.address).address, peer->port};
    const bool gone =
        member.status == gossip::Member::Status::kFailed || member.status == gossip::Member::Status::kLeft;
    transport_.set_address(peer->id, gone ? std::string() : at.to_string());
  }
  if (server_ != nullptr) server_->on_member(member.name);
  begin_cluster();
}

// --- how a cluster begins ---------------------------------------------------------------------------------

void ClusterMember::begin_cluster() {
  if (expect_ == 0 || asking_ || log_ == nullptr || pools_ == nullptr) return;
  if (log_->has_cluster()) {
    expect_ = 0;
    return;
  }
  const FirstServers first = first_servers(server::known_servers(*this, parts_.config.datacenter), expect_);
  if (!first.why.empty()) parts_.env.log().write(Level::kError, "agent.server", first.why);
  if (first.servers.empty()) return;
  asking_ = true;
  ask_first(first.servers, 0, 0);
}

/// Who knows of a cluster already will see to it that this server is taken up there.
void ClusterMember::ask_first(const std::vector<raft::Server>& servers, std::size_t next, int attempt) {
  if (next < servers.size() && servers[next].id == parts_.identity.self.node_id)
    return ask_first(servers, next + 1, 0);
  if (next < servers.size()) {
    return ask_peers(servers[next].address, [this, servers, next, attempt](const auto& peers) {
      if (log_ == nullptr) return;
      if (peers.ok() && !peers->empty()) {
        parts_.env.log().write(
            Level::kInfo, "agent.server",
            "Existing Raft peers reported by server, disabling bootstrap mode: " + servers[next].address);
        asking_ = false;
        expect_ = 0;
      } else if (peers.ok() || attempt + 1 == kMostAttempts) {
        ask_first(servers, next + 1, 0);
      } else {
        timer_->start(kFirstPause * (1 << attempt),
                      [this, servers, next, attempt] { ask_first(servers, next, attempt + 1); });
      }
    });
  }
  asking_ = false;
  expect_ = 0;
  if (log_->has_cluster()) return;
  parts_.env.log().write(
      Level::kInfo, "agent.server",
      "Found expected number of peers, attempting bootstrap: " + std::to_string(servers.size()));
  if (Status begun = log_->bootstrap(servers); !begun.ok())
    parts_.env.log().write(Level::kError, "agent.server", "Failed to bootstrap cluster: " + begun.message());
}

// --- how it is left ---------------------------------------------------------------------------------------

void ClusterMember::hand_over(UniqueFunction<void()> done) {
  leaves_ = true;
  raft::Node& node = log_->node();
  if (!node.leads() || node.core().configuration().voters() < 2) return done();
  node.transfer({}, [this, done = std::move(done)](const Status& handed_over) mutable {
    if (!handed_over.ok())
      parts_.env.log().write(Level::kWarn, "agent.server", "leadership stays here: " + handed_over.message());
    done();
  });
}

void ClusterMember::drain(Duration grace, UniqueFunction<void()> done) {
  if (!answering_ || core().configuration().voters() < 2) return done();
  answering_->calls.drain();
  drained_ = std::move(done);
  const auto end = [this] {
    if (drained_) std::exchange(drained_, nullptr)();
  };
  draining_->start(grace, end);
  hand_over([this, end] { draining_->start(kDrainTime, end); });
}

void ClusterMember::await_removal(UniqueFunction<void()> done) {
  const Duration until = parts_.env.clock().monotonic() + kRemovalPatience;
  const auto shared = std::make_shared<UniqueFunction<void()>>(std::move(done));
  const auto look = std::make_shared<std::function<void()>>();
  *look = [this, until, shared, weak = std::weak_ptr(look)] {
    const raft::Core& core = log_->node().core();
    const bool alone = core.configuration().servers.size() < 2;
    const bool removed = core.configuration().find(core.options().id) == nullptr;
    if (alone || removed || parts_.env.clock().monotonic() >= until) return (*shared)();
    leaving_->start(kRemovalInterval, [look = weak.lock()] { (*look)(); });
  };
  (*look)();
}

// --- what operators want ----------------------------------------------------------------------------------

Status not_in_cluster(const std::string& id, const std::string& address) {
  const std::string peer = id.empty() ? "address " + base::go_quote(address) : "id " + base::go_quote(id);
  return {Code::kNotFound, peer + " was not found in the Raft configuration"};
}

Status cannot_lead(const std::string& id, const std::string& self) {
  if (id == self) return {Code::kFailedPrecondition, "cannot transfer leadership to itself"};
  return {Code::kNotFound, "Could not find address for server id " + id};
}

Async<Unit> ClusterMember::remove_server(std::string id, std::string address, Call call) {
  const Result<rpc::Client*> other = addressee(call, true);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).remove_server(std::move(id), std::move(address), std::move(call));
  const auto& servers = core().configuration().servers;
  const auto found = std::find_if(servers.begin(), servers.end(), [&](const raft::Server& each) {
    return id.empty() ? each.address == address : each.id == id;
  });
  if (found == servers.end()) return not_in_cluster(id, address);
  return changing([this, id = found->id](UniqueFunction<void(Status)> done) {
    log_->node().change({raft::Change::Kind::kRemove, id, {}}, std::move(done));
  });
}

Async<Unit> ClusterMember::transfer_leadership(std::string id, Call call) {
  const Result<rpc::Client*> other = addressee(call, true);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).transfer_leadership(std::move(id), std::move(call));
  if (id.empty() && core().configuration().voters() < 2)
    return Status(Code::kFailedPrecondition, "cannot find peer");
  if (id == core().options().id || (!id.empty() && core().configuration().find(id) == nullptr))
    return cannot_lead(id, core().options().id);
  return changing([this, id = std::move(id)](UniqueFunction<void(Status)> done) {
    log_->node().transfer(id, std::move(done));
  });
}

Result<rpc::Client*> ClusterMember::addressee(const Call& call, bool takes_leader) {
  if (server_ == nullptr) return server::no_leader();
  if (!datacenters_->is_here(call.datacenter)) return datacenters_->route(call.datacenter);
  if (!takes_leader || server_->leader() != nullptr) return static_cast<rpc::Client*>(nullptr);
  const std::string leader = log_->leader_address();
  if (leader.empty() || core().role() == raft::Role::kLeader) return server::no_leader();
  return &client_of(leader);
}

// --- what is known of others, and asked -------------------------------------------------------------------

const std::map<base::Text, gossip::Member, std::less<>>& ClusterMember::members() const {
  static const std::map<base::Text, gossip::Member, std::less<>> nobody;
  return pools_ == nullptr ? nobody : pools_->lan_members();
}

void ClusterMember::force_leave(const std::string& name) {
  if (pools_ != nullptr) (void)pools_->force_leave(name, false, false);
}

std::unique_ptr<rpc::Client> ClusterMember::make_client(const std::string& address) const {
  rpc::Client::Options options;
  options.datacenter = parts_.config.datacenter;
  options.dial = parts_.tls.dial(options.datacenter);
  options.hold = {};  // whoever asks knows when to ask again, and whom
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
  return log_ == nullptr ? model::LogStanding() : log_->standing();
}

// --- what others ask of this server -----------------------------------------------------------------------

Async<model::ClusterState> ClusterMember::cluster(Call call) {
  const Result<rpc::Client*> other = addressee(call, false);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).cluster(std::move(call));
  return *server_->cluster();
}

Async<Unit> ClusterMember::fire_event(std::string name, std::string message, Call call) {
  const Result<rpc::Client*> other = addressee(call, false);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).fire_event(std::move(name), std::move(message), std::move(call));
  if (pools_ == nullptr) return no_pools();
  const Status fired = pools_->fire(std::string(agent::kUserEventPrefix) + name, std::move(message));
  return fired.ok() ? Async<Unit>(Unit{}) : Async<Unit>(fired);
}

/// In this server's pools, and then in those of the other datacenters, one after another.
Async<std::vector<model::KeyringReport>> ClusterMember::change_keys(model::KeyOrder order, Call call) {
  using Reports = std::vector<model::KeyringReport>;
  if (pools_ == nullptr) return no_pools();
  Async<Reports> all = pools_->change_keys(order);
  if (std::exchange(order.local_only, true)) return all;
  for (const std::string& name : pools_->nearest_datacenters()) {
    if (datacenters_->is_here(name)) continue;
    call.datacenter = name;
    all = base::and_then<Reports>(std::move(all), [this, order, call](Reports reports) -> Async<Reports> {
      const Result<rpc::Client*> other = addressee(call, false);
      if (!other.ok()) return other.status();
      return base::and_then<Reports>(at(**other).change_keys(order, call),
                                     [reports = std::move(reports)](Reports more) {
                                       more.insert(more.begin(), reports.begin(), reports.end());
                                       return more;
                                     });
    });
  }
  return all;
}

Async<std::vector<model::DatacenterPlaces>> ClusterMember::datacenters() {
  return pools_ == nullptr ? std::vector<model::DatacenterPlaces>() : pools_->datacenters();
}

Async<model::ReplicationStatus> ClusterMember::replication(Call call) {
  const Result<rpc::Client*> other = addressee(call, true);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).replication(std::move(call));
  return server_->leader()->replication();
}

Async<acl::Uses> ClusterMember::learn(Duration duration, bool alone, Call call) {
  const Result<rpc::Client*> other = addressee(call, false);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).learn(duration, alone, std::move(call));
  std::vector<Async<acl::Uses>> lessons;
  lessons.push_back(server_->access().identities().learn(duration));
  for (const server::KnownServer& each : server::known_servers(*this, parts_.config.datacenter)) {
    if (!alone && each.status == gossip::Member::Status::kAlive &&
        each.agent.id != parts_.identity.self.node_id)
      lessons.push_back(at(client_of(each.address)).learn(duration, true, call));
  }
  return base::concatenate(std::move(lessons));
}

Async<model::SavedState> ClusterMember::save_state(Call call, bool stale) {
  const Result<rpc::Client*> other = addressee(call, !stale);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).save_state(std::move(call), stale);
  return server_->save_state(call);
}

Async<state::LeftOut> ClusterMember::restore_archive(std::string archive, Call call) {
  const Result<rpc::Client*> other = addressee(call, true);
  if (!other.ok()) return other.status();
  if (*other != nullptr)
    return base::and_then<state::LeftOut>(at(**other).restore_state(std::move(archive), std::move(call)),
                                          [](Unit) { return state::LeftOut(); });
  return server_->restore_state(std::move(archive), call);
}

Async<Unit> ClusterMember::restore_state(std::string archive, Call call) {
  return base::and_then<Unit>(restore_archive(std::move(archive), std::move(call)),
                              [](const state::LeftOut&) { return Unit(); });
}

}  // namespace discovery::node
