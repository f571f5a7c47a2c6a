#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/local/config.h"
#include "lib/cluster/auth/tokens.h"
#include "lib/cluster/server/replicated_log.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/frontend/http/site.h"
#include "lib/model/agent/agent_control.h"
#include "lib/model/agent/local_agent.h"
#include "lib/node/cluster_member.h"
#include "lib/node/pools.h"

namespace discovery::server {
class Server;
}

namespace discovery::node {

/// What surrounds an agent, and does for it what it cannot do itself. All of it may be left out.
struct AgentHost {
  using Done = std::function<void(Status)>;
  using Loaded = std::function<void(Result<agent::Config>)>;

  /// Reads the configuration anew and says, on any thread and exactly once, what it is now: the running one
  /// with all that a reload may change. Called on the loop, so it must not block. Left out: the configuration
  /// stays as it was, and its definitions are registered again.
  std::function<void(Loaded done)> load_config{};
  /// The agent has taken over a reloaded configuration. Called on the loop.
  std::function<void(const agent::Config& config)> reloaded{};
  /// The agent was asked to leave and has: the program ends it now, from another thread.
  std::function<void()> left{};
  /// It was told to join others, and cannot, now or ever: a program should end with this. Left out: it goes
  /// on alone. Called on the loop, also while it starts.
  std::function<void(Status)> join_failed{};
  /// The disk has failed: the agent answers, but takes no more changes. Called on the loop, once.
  std::function<void(Status)> broken{};
  /// What the env logs to, for those who follow the log.
  std::shared_ptr<env::LogTap> log{};
  /// Makes the log of commands that a server takes part in. Left out: one that it leads alone, in data_dir if
  /// there is one, else in memory.
  std::function<std::unique_ptr<server::ReplicatedLog>(env::Env&)> make_log{};
  /// The web interface, for those who switch it on. Left out: there is none.
  http::SiteBundle site{};
  /// Whether it leaves its pools whenever it is stopped in good order, and not only when it is asked to.
  bool leaves_when_stopped = false;
  /// DNS over UDP has threads and sockets of its own, which a simulated world does not.
  bool dns_over_udp = true;
};

// --- control -----------------------------------------------------------------------------------------------

/// What an agent says of its inner state, in Consul's words
/// (https://developer.hashicorp.com/consul/commands/info). The agent must answer at once; the pointers may be
/// null. Threads: the loop.
model::AgentStats collect_stats(const agent::AgentIdentity& identity, model::LocalAgent& agent,
                                const server::Server* server, const ClusterMember* cluster,
                                const Pools* pools);

/// The AgentControl of one running agent.
/// Threads: the loop's. Blocks: as model::AgentControl says.
class Control final : public model::AgentControl {
 public:
  /// What it works on; all of it outlives it.
  struct Parts {
    env::Env& env;
    const agent::AgentIdentity& identity;
    const agent::Config& config;  ///< the running one
    const AgentHost& host;
    /// Takes over a configuration, or leaves all as it is and says why.
    std::function<Status(agent::Config fresh)> apply;
    /// Likewise, of tokens alone.
    std::function<Status(agent::AclTokensConfig fresh)> apply_tokens;
    std::function<model::AgentStats()> stats;
    server::Server* server;      ///< null: it is a client agent
    rpc::ClusterCalls* servers;  ///< null: its server is alone
    Pools* pools;                ///< null: the agent is in none
    ClusterMember* cluster;      ///< null: either of these
    auth::Identities& identities;
  };

  explicit Control(Parts parts) : parts_(std::move(parts)) {}
  ~Control() override { lifetime_.end(); }
  Control(const Control&) = delete;
  Control& operator=(const Control&) = delete;

  Async<Unit> reload(Call call) override;
  Async<Unit> leave(Call call) override;
  Async<Unit> join(std::string address, bool wan, Call call) override;
  Async<Unit> force_leave(std::string node, bool prune, bool wan, Call call) override;
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) override;
  Async<model::ClusterState> cluster(Call call) override;
  Async<Unit> remove_server(std::string id, std::string address, Call call) override;
  Async<Unit> transfer_leadership(std::string id, Call call) override;
  Async<model::ReplicationStatus> replication(Call call) override;
  Async<acl::Uses> learn(Duration duration, Call call) override;
  model::Coordinate coordinate() override;
  Async<std::vector<model::DatacenterPlaces>> datacenters() override;
  Async<model::SavedState> save_state(Call call, bool stale) override;
  Async<std::map<std::string, std::size_t>> restore_state(std::string archive, Call call) override;
  model::AgentStats stats() override { return parts_.stats(); }
  std::string runtime_config() override;
  std::string host() override;
  Status set_token(std::string_view name, std::string token) override;
  const std::string& default_token() const override { return parts_.config.acl.tokens.default_token; }

 private:
  void begin_reload(Async<Unit>::Callback done);
  Status take_over(Result<agent::Config> fresh);

  Parts parts_;
  bool reloading_ = false;
  base::Lifetime lifetime_;
};

// --- backups -----------------------------------------------------------------------------------------------

/// Saves the state to a directory now and then, if it has changed: files that `snapshot restore` takes. Older
/// ones go. Threads: the loop's.
class Backups {
 public:
  static constexpr Duration kInterval = std::chrono::hours(1);
  static constexpr std::size_t kKept = 30;

  /// Nothing is saved if `directory` is empty. What it is given outlives it.
  Backups(env::Env& env, model::AgentControl& control, std::string directory, const std::string& datacenter);
  ~Backups() { lifetime_.end(); }
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  /// Makes the directory. kPermissionDenied, kUnavailable: nothing could be saved there.
  Status start();

 private:
  void wait();
  void save();
  struct Copy;
  void write(const std::shared_ptr<Copy>& copy);
  Status write_piece(Copy& copy);
  void go_on(const std::shared_ptr<Copy>& copy);

  env::Env& env_;
  model::AgentControl& control_;
  const std::string directory_;
  const std::string prefix_;
  Index saved_ = 0;
  const std::unique_ptr<env::Timer> timer_;
  const std::unique_ptr<env::Workers> disk_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
