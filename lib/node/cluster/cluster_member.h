#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/cluster/client/datacenters.h"
#include "lib/cluster/gossip/serf.h"
#include "lib/cluster/raft/tcp_transport.h"
#include "lib/cluster/rpc/client.h"
#include "lib/cluster/rpc/grpc.h"
#include "lib/cluster/rpc/port.h"
#include "lib/cluster/rpc/server_methods.h"
#include "lib/cluster/rpc/service.h"
#include "lib/cluster/rpc/snapshots.h"
#include "lib/cluster/server/cluster_view.h"
#include "lib/cluster/server/log/raft_log.h"
#include "lib/cluster/server/requests/caller_backend.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/node/cluster/guarded_calls.h"
#include "lib/node/cluster/pools.h"
#include "lib/node/tls/agent_tls.h"
#include "lib/node/tls/enrolment.h"

namespace discovery::node {

/// What there is to be done about a cluster that has not begun.
struct FirstServers {
  std::vector<raft::Server> servers{};  ///< it can begin with these; none: not yet
  std::string why{};                    ///< what an operator has to mend first; empty: nothing
};
/// Whether enough of the `expect` servers are known that shall begin a cluster together.
FirstServers first_servers(const std::vector<server::KnownServer>& known, unsigned expect);

/// \name Why a server is not removed, or does not lead, in Consul's words
/// @{
Status not_in_cluster(const std::string& id, const std::string& address);
Status cannot_lead(const std::string& id, const std::string& self);
/// @}

/// A server's part in the cluster of its datacenter, beside its log: the port at which other agents find it,
/// what it knows of them by gossip, and how a cluster begins and is left.
///
/// Threads: the loop's. Blocks: where raft::Node::start() does.
class ClusterMember final : public server::Neighbours, public rpc::ServerCalls {
 public:
  struct Parts {
    env::Env& env;
    const agent::Config& config;  ///< the running one
    const agent::AgentIdentity& identity;
    AgentTls& tls;
    std::function<void(Status)> broken{};         ///< the disk has failed, or the log cannot be read
    std::function<void()> announce_leader{};      ///< tells all agents that this server leads
    std::function<void()> count_unknown_field{};  ///< see rpc::UnknownFields
    audit::Log* audit = nullptr;  ///< for requests at the server port; null: they are not recorded
  };

  explicit ClusterMember(Parts parts);
  ~ClusterMember() override;
  ClusterMember(const ClusterMember&) = delete;
  ClusterMember& operator=(const ClusterMember&) = delete;

  /// Whether an agent with this configuration has a part in a cluster: one in development has its data in
  /// memory, and is alone.
  static bool wanted(const agent::Config& config) {
    return config.server && config.gossip && !config.dev_mode && !config.data_dir.empty();
  }

  /// The server's log, which must go before this. Once.
  std::unique_ptr<server::RaftLog> make_log();
  /// What the server is to know of the others.
  void introduce(server::ServerOptions& options);

  /// The state of all datacenters, of which this one's is `server`. Once. `server` outlives this, or end() is
  /// called before it goes.
  model::Backend& attach(server::Server& server);
  /// Starts the server; with the members of raft/peers.json, if an operator has written that. Errors: as
  /// raft::Node::start(), and kInvalidArgument.
  Status start();
  /// Answers others from now on. Errors: as env::Env::listen().
  Status listen(server::Admission& admission);
  /// Tells `pools` to which cluster this server belongs.
  void announce_cluster(Pools& pools) const;
  /// Knows the others from now on. `pools` is null before it goes.
  void set_pools(Pools* pools);
  /// Something has happened to a member of a pool.
  void on_member(gossip::PoolKind pool, const gossip::Member& member);
  /// The first step of leaving: lets another server lead, if this one does; `done` comes in any case.
  void hand_over(UniqueFunction<void()> done);
  /// Whether it is about to go, so that it has nothing more to tell the catalog.
  bool leaves() const noexcept { return leaves_; }
  /// Calls `done` when the others have taken this server out of the cluster, or after a while.
  void await_removal(UniqueFunction<void()> done);
  /// Before it stops: sends callers to other servers, and lets one of those lead. Within `grace`.
  void drain(Duration grace, UniqueFunction<void()> done);
  /// Answers nobody any more.
  void end();

  /// \name As model::AgentControl says, on any server
  /// @{
  Async<Unit> remove_server(std::string id, std::string address, Call call) override;
  Async<Unit> transfer_leadership(std::string id, Call call) override;
  Async<model::SavedState> save_state(Call call, bool stale) override;
  Async<state::LeftOut> restore_archive(model::IncomingArchive archive, const Call& call);
  /// @}
  rpc::Port& port() noexcept { return port_; }
  const raft::Core& core() const { return log_->node().core(); }
  model::LogStanding standing() const { return log_->standing(); }
  /// Whether this server was told to begin a cluster alone.
  bool bootstraps() const { return parts_.config.bootstrap || parts_.config.bootstrap_expect == 1; }

  const std::map<base::Text, gossip::Member, std::less<>>& members() const override;
  std::string cluster_id() const override;
  void announce_leader() override {
    if (pools_ != nullptr) parts_.announce_leader();
  }
  void force_leave(const std::string& name) override;
  bool has_left(const std::string& id) const override { return left_.contains(id); }
  void request_leadership(UniqueFunction<void(Status)> done) override;
  void ask_standing(const std::string& address,
                    UniqueFunction<void(Result<model::LogStanding>)> done) override;
  void ask_peers(const std::string& address,
                 UniqueFunction<void(Result<std::vector<std::string>>)> done) override;

 private:
  /// What answers others, while there is a server.
  struct Answering {
    Answering(env::Env& env, server::Server& server, ClusterMember& member, server::Admission& admission);
    GuardedCalls guarded;  // nobody outside reaches the member but through it
    server::CallerBackend shedding;
    rpc::Service calls;
    rpc::Snapshots snapshots;
    rpc::GrpcService subscriptions;
  };

  model::LogStanding standing() override;
  Async<model::ReplicationStatus> replication(Call call) override;
  Async<acl::Uses> learn(Duration duration, bool alone, Call call) override;
  Async<model::ClusterState> cluster(Call call, Consistency consistency) override;
  Async<Unit> fire_event(std::string name, std::string message, Call call) override;
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) override;
  Async<std::vector<model::DatacenterPlaces>> datacenters() override;
  Async<Unit> restore_state(model::IncomingArchive archive, Call call) override;
  /// Whom a call is for: a server of another datacenter, the leader, or (null) this one. kUnavailable.
  Result<rpc::Client*> addressee(const Call& call, bool takes_leader);
  /// The same for an operation that cannot be repeated. If it needs the leader, a follower first waits for
  /// one that responds.
  Async<rpc::Client*> await_addressee(const Call& call, bool takes_leader);
  Async<Unit> remove_server_here(const std::string& id, const std::string& address);
  Async<Unit> transfer_leadership_here(std::string id);
  Async<model::SavedState> save_state_here(const Call& call, bool stale);
  rpc::RemoteCalls at(rpc::Client& client) const { return {parts_.env, client}; }
  rpc::Client& client_of(const std::string& address);
  std::unique_ptr<rpc::Client> make_client(const std::string& address) const;
  /// As far as this server knows without asking another.
  bool is_valid_token(const std::string& token);
  bool is_server_address(const std::string& host) const;
  bool may_join(raft::ClusterId cluster) const;
  void begin_cluster();
  void found_alone();
  void ask_first(const std::vector<raft::Server>& servers, std::size_t next, int attempt);

  const Parts parts_;
  mutable std::map<raft::ClusterId, Duration> first_refused_;  // by may_join()
  rpc::Port port_;
  raft::TcpTransport transport_;
  server::RaftLog* log_ = nullptr;
  server::Server* server_ = nullptr;
  Pools* pools_ = nullptr;
  std::unique_ptr<client::Datacenters> datacenters_;
  Result<std::vector<raft::Server>> recovery_ = std::vector<raft::Server>();  ///< what peers.json says
  std::unique_ptr<Answering> answering_;
  std::unique_ptr<Admissions> admissions_;  ///< null: client agents bring their certificates
  std::map<std::string, std::unique_ptr<rpc::Client>> clients_;  ///< of other servers, by address
  /// The IP addresses of the servers that gossip reports as present, by pool and name.
  std::map<std::pair<gossip::PoolKind, std::string>, std::string> server_hosts_;
  std::set<std::string> left_;  ///< IDs of Raft members that gossip last reported as leaving or left
  unsigned expect_;      ///< servers that begin a cluster together; 0: it is not for this one to begin one
  bool asking_ = false;  ///< whether others know of a cluster
  bool seeks_cluster_ = false;  ///< it founds a cluster alone only if `retry_join` finds none
  bool leaves_ = false;
  const std::unique_ptr<env::Timer> timer_, leaving_, draining_;
  base::Lifetime lifetime_;
  UniqueFunction<void()> drained_;
};

}  // namespace discovery::node
