#include "lib/node/agent_stack.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "lib/agent/agentless/agentless_agent.h"
#include "lib/agent/agentless/stall_monitor.h"
#include "lib/agent/agentless/unchecked.h"
#include "lib/agent/local/config.h"
#include "lib/agent/local/event_codec.h"
#include "lib/agent/local/guarded_agent.h"
#include "lib/agent/local/local_agent.h"
#include "lib/agent/local/node_events.h"
#include "lib/agent/stack/program_backend.h"
#include "lib/agent/stack/stack.h"
#include "lib/audit/audited_backend.h"
#include "lib/cluster/ca/guarded_leaves.h"
#include "lib/cluster/ca/leaves.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/foundation/metrics/pusher.h"
#include "lib/frontend/http/api.h"
#include "lib/node/agent_mesh.h"
#include "lib/node/agent_tokens.h"
#include "lib/node/backup/backups.h"
#include "lib/node/cluster/cluster_member.h"
#include "lib/node/cluster/pools.h"
#include "lib/node/cluster/role.h"
#include "lib/node/control.h"
#include "lib/node/data_dir.h"
#include "lib/node/definitions.h"
#include "lib/node/node_id.h"
#include "lib/node/registrar.h"
#include "lib/node/serving/front_ends.h"
#include "lib/node/serving/grpc_parts.h"
#include "lib/node/serving/listeners.h"
#include "lib/node/serving/request_chain.h"
#include "lib/node/serving/sync_backend.h"
#include "lib/node/settings.h"
#include "lib/node/telemetry/audit_trail.h"
#include "lib/node/telemetry/audited_agent.h"
#include "lib/node/telemetry/doctor.h"
#include "lib/node/telemetry/gauges.h"
#include "lib/node/telemetry/stats.h"
#include "lib/node/watch_plan.h"
#include "lib/node/watches.h"

namespace discovery::node {
namespace {

using agent::Config;
using env::Endpoint;

std::string first_of(const std::vector<Endpoint>& endpoints) {
  return endpoints.empty() ? std::string() : endpoints.front().to_string();
}

/// After an election, agents spread their anti-entropy runs over this time.
constexpr Duration kSyncSpread = std::chrono::seconds(3);

/// The gossip rounds in which a stopping agent announces that it leaves.
constexpr int kPartingRounds = 3;

/// The parts of a configuration that need reading, which can fail.
struct Inputs {
  Definitions definitions;
  WatchPlans watches;
  AgentTls::Setup tls;
};

Result<Inputs> read_inputs(const Config& config, const AgentTls& tls) {
  Result<Definitions> definitions = read_definitions(config);
  if (!definitions.ok()) return definitions.status();
  Result<WatchPlans> watches = read_watches(config);
  if (!watches.ok()) return watches.status();
  Result<AgentTls::Setup> setup = tls.load(config);
  if (!setup.ok()) return setup.status();
  return Inputs{*std::move(definitions), *std::move(watches), *std::move(setup)};
}

class WholeAgent final : public AgentStack {
 public:
  WholeAgent(env::Env& env, Config config, const std::string& node_id, AgentHost host,
             std::shared_ptr<void> data_dir_lock, Inputs inputs, std::unique_ptr<AuditTrail> audit)
      : env_(env),
        host_(std::move(host)),
        data_dir_lock_(std::move(data_dir_lock)),
        audit_(std::move(audit)),
        config_(std::move(config)),
        initial_(std::move(inputs)),
        identity_(make_identity(config_, node_id)),
        metrics_(env.clock(), metrics_options(config_)),
        loops_(env,
               config_.event_loops > 0 ? static_cast<std::size_t>(config_.event_loops) : host_.default_loops),
        tls_(env),
        role_((config_.server ? make_server_role : make_client_role)(role_parts())),
        components_(role_->components()),
        state_(role_->state()),
        chain_(config_, metrics_, state_, components_.admission),
        agent_options_(local_agent_options()),
        audited_state_(config_.server ? chain_.rate_limited() : state_, {audit_->log(), "cpp"}),
        program_(audited_state_, program_token(config_.acl.tokens)),
        agent_(std::make_unique<agent::NodeAgent>(env, sync_state_, identity_, agent_options_)),
        guarded_(*agent_, callers(), config_.node_name, config_.acl.conceal),
        cluster_checks_(make_cluster_checks()),
        agentless_(make_agentless_agent()),
        events_(std::make_unique<agent::NodeEvents>(agent::NodeEvents::Parts{
            env, config_.node_name, config_.datacenter,
            [this](const auto& fits) { return agent_->any_service(fits); }, send_event(),
            [this] { return chain_.admit_event(); }, forward_event()})),
        guarded_events_(*events_, callers()),
        audited_agent_(*agent_, std::bind_front(&WholeAgent::begin_audit, this)),
        audited_events_(*events_, std::bind_front(&WholeAgent::begin_audit, this)),
        comparing_(env.make_timer()),
        parting_(env.make_timer()),
        pools_(make_pools()),
        leaves_(std::make_unique<mesh::Leaves>(env, state_, config_.datacenter)),
        guarded_leaves_(*leaves_, state_),
        mesh_(std::make_unique<AgentMesh>(env, config_, state_, guarded_leaves_, *agent_)),
        registrar_(env, *agent_),
        control_({env, identity_, config_, host_,
                  [this](Config fresh) { return take_over(std::move(fresh)); },
                  [this](agent::AclTokensConfig fresh) { return take_over_tokens(std::move(fresh)); },
                  [this] { return stats(); }, components_.server, components_.servers, pools_.get(),
                  components_.cluster, components_.identities}),
        api_(chain_.http(), agentless_ ? *agentless_ : guarded_agent(), env, api_options(),
             api_surroundings()),
        front_ends_({env,
                     loops_,
                     config_,
                     tls_,
                     grpc_,
                     {api_, state_, components_.server, chain_.http_limits()},
                     components_.cluster != nullptr ? &components_.cluster->port() : nullptr,
                     components_.server != nullptr ? &components_.server->logins() : nullptr}),
        gauges_(env, metrics_, components_.server, [this] { return front_ends_.http_counters(); }),
        backups_(env, metrics_, config_, make_backup_source(*role_, config_, identity_.self.node_id)),
        doctor_(
            {env, config_, identity_, metrics_, tls_, state_, control_, components_.server, pools_.get()}),
        watches_(env, api_, *events_, agent_options_.checker.tls, agent_options_.checker.tls_unverified,
                 config_.proxies),
        listeners_({env, config_, tls_, metrics_, chain_.rate_limited(), front_ends_, host_.dns_over_udp,
                    host_.add_grpc_services != nullptr}) {
    connect_parts();
  }

  /// The local agent and the state fail their pending requests when they are destroyed, and the responses go
  /// out through the API, so these are destroyed before it.
  ~WholeAgent() override {
    loops_.stop();
    audit_->detach();
    grpc_services_.reset();
    stop_accepting();
    if (agentless_) agentless_->stop();
    cluster_checks_.reset();
    unchecked_marker_.reset();
    stall_monitor_.reset();
    role_->detach();
    pools_.reset();
    events_.reset();
    mesh_.reset();
    leaves_.reset();
    agent_.reset();
    role_->stop();
  }
  WholeAgent(const WholeAgent&) = delete;
  WholeAgent& operator=(const WholeAgent&) = delete;

  Status start() override {
    facts_.node_id = identity_.self.node_id;
    facts_.advertised = advertised_address(config_);
    Result<std::shared_ptr<const dns::Zone>> zone = listeners_.make_zone(config_);
    if (!zone.ok()) return zone.status();
    listeners_.set_zone(*std::move(zone));
    tls_.use(std::move(initial_.tls));
    if (Status status = backups_.load_epoch(); !status.ok()) return status;
    if (Status status = role_->start(); !status.ok()) return status;
    if (cluster_checks_) cluster_checks_->start();
    if (components_.server != nullptr) {
      if (!cluster_checks_) unchecked_marker_.emplace(env_, *components_.server);
      stall_monitor_.emplace(env_, *components_.server, cluster_checks_ != nullptr);
    }
    if (Status status = agent_->load(); !status.ok()) return status;
    registrar_.apply(std::move(initial_.definitions), false);
    agent_->restore();
    agent_->sync_after_start();
    if (Status status = backups_.start(); !status.ok()) return status;
    if (pusher_) pusher_->start();
    gauges_.start();
    watches_.replace(std::move(initial_.watches));
    if (Status status = listeners_.start(); !status.ok()) return status;
    facts_.http = listeners_.http_endpoints();
    facts_.grpc_port = config_.ports.grpc;
    if (tls_.serves_grpc() || accepts_peers(config_)) facts_.grpc_tls_port = config_.ports.grpc_tls;
    facts_.dns = listeners_.dns_endpoints();
    if (Status status = role_->join(pools_.get(), grpc_); !status.ok()) return status;
    facts_.encrypted = pools_ && pools_->encrypted();
    doctor_.start();
    return {};
  }

  void shutdown(Duration grace, UniqueFunction<void()> done) override {
    grpc_.shutdown();
    stop_accepting();
    // Connections and the cluster drain concurrently.
    const auto both = std::make_shared<std::pair<int, UniqueFunction<void()>>>(2, std::move(done));
    const auto one_done = [both] {
      if (--both->first == 0) both->second();
    };
    front_ends_.shutdown(grace, one_done);
    role_->drain(grace, one_done);
  }

  Parts parts() override {
    const bool audited = audit_->log() != nullptr;
    return {
        .env = &env_,
        .backend = &program_,
        .local = audited ? static_cast<model::LocalAgent*>(&audited_agent_) : agent_.get(),
        .events = audited ? static_cast<model::EventBus*>(&audited_events_) : events_.get(),
        .metrics = &metrics_,
        .ends_with_process = components_.server != nullptr && (config_.dev_mode || config_.data_dir.empty()),
        .max_value_size = config_.limits.kv_max_value_size,
        .max_operations = config_.limits.txn_max_operations,
        .mesh = &mesh_->manager()};
  }
  std::string http_address() const override { return first_of(facts_.http); }
  std::string dns_address() const override { return first_of(facts_.dns); }
  model::AgentControl& control() override { return control_; }
  agent::NodeAgent& node_agent() override { return *agent_; }
  std::shared_ptr<audit::Entry> begin_audit(model::Activity activity, const Call& call) override {
    const std::string& token = call.token.empty() ? program_token(config_.acl.tokens) : call.token;
    return audit::begin({audit_->log(), "cpp"}, {token, call.datacenter}, std::move(activity));
  }
  const AgentFacts& facts() const override { return facts_; }
  const dns::Zone& zone() const override { return listeners_.zone(); }
  http1::Handler& http_api() override { return api_; }
  const Config& config() const override { return config_; }
  Status reconfigure(Config fresh) override { return take_over(std::move(fresh)); }
  Status set_tokens(agent::AclTokensConfig tokens) override { return take_over_tokens(std::move(tokens)); }

  Status readiness() override {
    if (!pools_) return {};
    if (leaves()) return {Code::kFailedPrecondition, "this agent has left the cluster"};
    if (const Status issued = role_->certificate_failure(); !issued.ok())
      return {issued.code(), "auto_encrypt: " + issued.message()};
    if (!role_->lacks_servers()) {
      const Status voting = role_->cluster_status();
      return voting.ok() ? agent_->sync_status() : voting;
    }
    if (Status joined = pools_->join_failure(); !joined.ok()) return joined;
    std::string cause = role_->describe_missing_servers(*pools_);
    if (config_.bootstrap_expect > 0)
      cause += ", bootstrap_expect: " + std::to_string(config_.bootstrap_expect);
    return {Code::kUnavailable, std::move(cause)};
  }

 private:
  Role::Parts role_parts() {
    return {.env = env_,
            .config = config_,
            .identity = identity_,
            .host = host_,
            .metrics = metrics_,
            .tls = tls_,
            .announce_leader = [this] { events_->announce_leader(); },
            .sync = [this] { agent_->sync_after_start(); },
            .holds_tokens = [this] { return agent_->holds_tokens(); },
            .set_intention_default =
                [this](bool allow) {
                  if (mesh_) mesh_->manager().set_default_allow(allow);
                },
            .leave_pools = std::bind_front(&WholeAgent::leave_pools, this),
            .audit = audit_->log()};
  }

  std::unique_ptr<Pools> make_pools() {
    if (!config_.gossip) return nullptr;
    return std::make_unique<Pools>(Pools::Parts{.env = env_,
                                                .config = config_,
                                                .identity = identity_,
                                                .backend = {state_, &config_.acl.tokens},
                                                .metrics = metrics_,
                                                .hear = [this](const auto& message) { hear(message); },
                                                .join_failed = host_.join_failed,
                                                .member = role_->member_handler(),
                                                .lacks_servers = [this] { return role_->lacks_servers(); }});
  }

  std::unique_ptr<agentless::ClusterChecks> make_cluster_checks() {
    if (!config_.agentless.enabled || components_.server == nullptr) return nullptr;
    // The caller retries for as long as it leads.
    const auto transfer = [this](const std::string& id) {
      control_.transfer_leadership(id, {.token = components_.server->access().server_token()})
          .then([](const Result<Unit>&) {});
    };
    return std::make_unique<agentless::ClusterChecks>(
        env_, *components_.server,
        agentless::ClusterChecks::Options{config_.node_name, config_.datacenter, agentless_policy(config_),
                                          agent_options_.checker, transfer, config_.data_dir});
  }

  std::unique_ptr<agentless::AgentlessAgent> make_agentless_agent() {
    if (!cluster_checks_) return nullptr;
    return std::make_unique<agentless::AgentlessAgent>(
        agentless::AgentlessAgent::Parts{env_, *components_.server, chain_.http(), *cluster_checks_, *agent_,
                                         guarded_agent(), config_.acl.conceal});
  }

  Status agentless_health() const {
    if (cluster_checks_) return cluster_checks_->health();
    return unchecked_marker_ ? unchecked_marker_->health() : Status();
  }

  /// The links that need all members constructed.
  void connect_parts() {
    audit_->attach(state_, metrics_);
    if (host_.add_grpc_services) {
      const model::ServerView view = config_.server ? components_.server->view() : model::ServerView();
      grpc_services_ = host_.add_grpc_services(
          {env_, grpc_, state_, mesh_->proxies(), mesh_->manager(), metrics_, chain_.rate_limited(), view,
           [this] { return listeners_.dns_setup(); }, loops_, audit_->log()});
    }
    tls_.on_checks_changed([this](const AgentTls::ForChecks& own) {
      const health::Checker::Options& usual = agent_options_.checker;
      agent_->checker().set_tls(own.verified ? own.verified : usual.tls,
                                own.unverified ? own.unverified : usual.tls_unverified, own.server_name);
    });
    metrics_.on_collect([this] { show_counters(); });
    agent_->set_membership([this] {
      const gossip::Pool* const lan = pools_ ? pools_->lan_pool() : nullptr;
      return lan ? agent::Membership{pools_->join_failure(), lan->name_conflict()} : agent::Membership();
    });
    if (pools_) agent_->set_pools([this](bool wan) { return pools_->members(wan); });
    if (const auto push = push_options(config_); push.wanted()) pusher_.emplace(env_, metrics_, push);
  }

  void stop_accepting() {
    listeners_.stop();
    api_.end_feeds();
    watches_.replace({});
  }

  void leave_pools(Duration grace, UniqueFunction<void()> done) {
    if (!host_.leaves_when_stopped || pools_->members_alive() < 2) return done();
    pools_->leave([] {});
    parting_->start(std::min(grace, kPartingRounds * config_.lan.gossip_interval), std::move(done));
  }

  agent::NodeAgent::Options local_agent_options() const {
    agent::NodeAgent::Options options = agent_options(config_);
    options.check_override = host_.check_override;
    return options;
  }
  bool may_have_acls() const { return config_.acl.enabled || !config_.server; }
  model::LocalAgent& guarded_agent() {
    return may_have_acls() ? static_cast<model::LocalAgent&>(guarded_) : *agent_;
  }
  agent::Callers callers() { return {state_, std::bind_front(&Role::enforces_acls, role_.get())}; }

  http::Options api_options() const {
    http::Options options = http_options(config_);
    options.learned = components_.learned;
    options.check_override = host_.check_override;
    return options;
  }

  http::Surroundings api_surroundings() {
    return {&control_,
            may_have_acls() ? static_cast<model::EventBus*>(&guarded_events_) : events_.get(),
            &metrics_,
            host_.log,
            config_.server ? components_.server->chronicle() : nullptr,
            host_.site,
            &guarded_leaves_,
            [this](const std::string& id) { return mesh_->proxies().status(id); },
            std::make_shared<http::SharedContext>(),
            &timings_,
            nullptr,
            [this] { return chain_.admit_transaction(); },
            [this] { return cluster_status(); },
            audit_->log(),
            [this](const Call& call) { return doctor_.diagnose(call); }};
  }

  /// The part of readiness that needs no token.
  Status cluster_status() {
    if (pools_ && leaves()) return {Code::kFailedPrecondition, "this agent has left the cluster"};
    const Status status = role_->cluster_status();
    return status.ok() && cluster_checks_ ? cluster_checks_->readiness() : status;
  }
  /// Sends events to other datacenters; null on a standalone server.
  std::function<Async<Unit>(std::string, std::string, Call)> forward_event() const {
    if (components_.servers == nullptr) return nullptr;
    return std::bind_front(&rpc::ClusterCalls::fire_event, components_.servers);
  }
  bool leaves() const {
    const auto self = pools_->lan_members().find(std::string_view(config_.node_name));
    return (components_.cluster != nullptr && components_.cluster->leaves()) ||
           self->second.status != gossip::Member::Status::kAlive;
  }
  /// What the last leader may not have heard, the next one is told.
  void hear(const gossip::UserEventMessage& message) {
    if (message.name == agent::kNewLeaderEvent) {
      env::log_event(env_.log(), Level::kInfo, config_.server ? "agent.server" : "agent.client",
                     "New leader elected", {{"payload", message.payload}});
      comparing_->start(env_.random().below(kSyncSpread), [this] {
        role_->on_new_leader();
        if (!leaves()) agent_->sync_after_start();
      });
    }
    events_->hear(message);
  }
  /// How events get into the pool; null without one.
  std::function<Status(std::string, std::string)> send_event() {
    if (!config_.gossip) return nullptr;
    return [this](std::string name, std::string payload) {
      return pools_->fire(std::move(name), std::move(payload));
    };
  }

  /// Takes over what may change. What can fail comes first, so that all of it happens or nothing.
  Status take_over(Config fresh) {
    if (Status status = load_tokens(env_, fresh); !status.ok()) return status;
    Result<std::shared_ptr<const dns::Zone>> zone = listeners_.make_zone(fresh);
    if (!zone.ok()) return zone.status();
    Result<Inputs> inputs = read_inputs(fresh, tls_);
    if (!inputs.ok()) return inputs.status();
    if (Status status = tls_.check_replacement(inputs->tls); !status.ok()) return status;

    config_ = std::move(fresh);
    tls_.use(std::move(inputs->tls));
    use_tokens(*std::move(zone));
    const agent::NodeAgent::Reloadable reloaded = reloadable_agent_options(config_);
    agent_->reconfigure(reloaded);
    if (components_.server != nullptr) components_.server->set_node_meta(reloaded.node_meta);
    if (cluster_checks_) cluster_checks_->set_discard_output(config_.discard_check_output);
    role_->on_reload();
    metrics_.set_filter(config_.telemetry.prefix_filter, config_.telemetry.filter_default);
    // Without a data directory nothing is known of what callers registered: a reload forgets it.
    registrar_.apply(std::move(inputs->definitions), config_.dev_mode && !host_.keeps_registrations);
    watches_.replace(std::move(inputs->watches));
    return {};
  }

  Status take_over_tokens(agent::AclTokensConfig fresh) {
    Config changed = config_;
    changed.acl.tokens = std::move(fresh);
    Result<std::shared_ptr<const dns::Zone>> zone = listeners_.make_zone(changed);
    if (!zone.ok()) return zone.status();
    config_.acl.tokens = std::move(changed.acl.tokens);
    use_tokens(*std::move(zone));
    return {};
  }

  /// What was refused before may be allowed now.
  void use_tokens(std::shared_ptr<const dns::Zone> zone) {
    listeners_.set_zone(std::move(zone));
    front_ends_.reconfigure();
    const bool token_changed = program_.set_token(program_token(config_.acl.tokens));
    role_->on_tokens_changed();
    mesh_->proxies().on_tokens_changed();
    if (config_.acl.enabled || token_changed) agent_->sync_after_start();
  }

  model::AgentStats stats() {
    model::AgentStats stats =
        collect_stats(identity_, *agent_, components_.server, components_.cluster, pools_.get());
    role_->add_stats(stats);
    // A simulated machine has no /dev, and the host's threads would make its runs differ.
    if (!env_.files().open("/dev/null", env::Files::Access::kRead).ok()) stats["runtime"]["goroutines"] = "1";
    if (config_.acl.enabled) stats["consul"]["acl"] = "enabled";
    return stats;
  }

  void show_counters() {
    metrics::Series* const expiry = metrics_.declare(metrics::Kind::kGauge, "agent.tls.cert.expiry");
    if (const auto end = tls_.certificate_expiry())
      metrics_.set(expiry, std::chrono::duration<double>(*end - env_.clock().wall()).count());
    timings_.flush();
    front_ends_.flush_metrics();
    listeners_.collect_metrics();
    metrics_.set(metrics_.series(metrics::Kind::kGauge, "serf.member.alive"),
                 pools_ ? static_cast<double>(pools_->members_alive()) : 1);
    metrics_.set(metrics_.series(metrics::Kind::kGauge, "members.clients"),
                 pools_ ? static_cast<double>(pools_->members_alive("node")) : 0);
  }

  env::Env& env_;
  const AgentHost host_;
  const std::shared_ptr<void> data_dir_lock_;  // outlives all that may write there
  const std::unique_ptr<AuditTrail> audit_;    // outlives all requests
  Config config_;
  Inputs initial_;  // until start()
  const agent::AgentIdentity identity_;
  metrics::Registry metrics_;
  std::optional<metrics::Pusher> pusher_;
  metrics::Buffer timings_{env_, metrics_};
  env::Loops loops_;
  AgentTls tls_;
  const std::unique_ptr<Role> role_;
  const Role::Components components_;
  model::Backend& state_;
  SyncBackend sync_state_{state_};
  RequestChain chain_;
  const agent::NodeAgent::Options agent_options_;
  audit::AuditedBackend audited_state_;
  ProgramBackend program_;
  std::unique_ptr<agent::NodeAgent> agent_;
  agent::GuardedAgent guarded_;
  std::unique_ptr<agentless::ClusterChecks> cluster_checks_;    // null without agentless.enabled
  const std::unique_ptr<agentless::AgentlessAgent> agentless_;  // likewise
  std::optional<agentless::UncheckedMarker> unchecked_marker_;  // at a server without it
  std::optional<agentless::StallMonitor> stall_monitor_;        // at every server
  std::unique_ptr<agent::NodeEvents> events_;
  agent::GuardedEvents guarded_events_;
  AuditedAgent audited_agent_;
  AuditedEvents audited_events_;
  const std::unique_ptr<env::Timer> comparing_, parting_;
  std::unique_ptr<Pools> pools_;  // null: it is in none
  std::unique_ptr<mesh::Leaves> leaves_;
  mesh::GuardedLeaves guarded_leaves_;
  std::unique_ptr<AgentMesh> mesh_;
  Registrar registrar_;
  Control control_;
  http::Api api_;
  grpc::Server grpc_{env_, grpc_options(config_)};
  FrontEnds front_ends_;
  Gauges gauges_;
  Backups backups_;
  env::BackgroundTask backup_task_{env_, "backup", [this] { return backups_.health(); }};
  env::BackgroundTask audit_task_{env_, "audit", [this] { return audit_->health(); }};
  env::BackgroundTask tls_task_{env_, "tls", [this] { return tls_.trial(); }};
  env::BackgroundTask log_task_{env_, "log", host_.log_health};
  env::BackgroundTask agentless_task_{env_, "agentless", [this] { return agentless_health(); }};
  Doctor doctor_;
  Watches watches_;
  std::shared_ptr<void> grpc_services_;
  Listeners listeners_;
  AgentFacts facts_;
};

}  // namespace

Result<std::unique_ptr<AgentStack>> AgentStack::create(env::Env& env, Config config, AgentHost host) {
  config.server = config.server || !config.gossip;  // who is in no pool would find none
  drop_unusable_grpc_defaults(env, config, host.add_grpc_services != nullptr);
  Result<Inputs> inputs = read_inputs(config, AgentTls(env));  // before anything is written
  if (!inputs.ok()) return inputs.status();
  Result<std::shared_ptr<void>> lock = lock_data_dir(env, config);
  if (!lock.ok()) return lock.status();
  if (Status status = load_tokens(env, config); !status.ok()) return status;
  const Result<std::string> node_id = find_node_id(env, config);
  if (!node_id.ok()) return node_id.status();
  Result<std::unique_ptr<AuditTrail>> audit = AuditTrail::open(env, config);
  if (!audit.ok()) return audit.status();
  return std::unique_ptr<AgentStack>(std::make_unique<WholeAgent>(env, std::move(config), *node_id,
                                                                  std::move(host), *std::move(lock),
                                                                  *std::move(inputs), *std::move(audit)));
}

}  // namespace discovery::node
