#include "lib/node/telemetry/doctor.h"

#include <algorithm>
#include <array>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/version.h>

#include "lib/cluster/server/log/raft_log.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/permission_watch.h"
#include "lib/net/tls/certificate.h"
#include "lib/node/telemetry/exposure.h"
#include "lib/node/telemetry/host_facts.h"
#include "lib/node/telemetry/server_metrics.h"
#include "lib/node/telemetry/state_checks.h"
#include "lib/node/tls/certificates.h"

namespace discovery::node {
namespace {

/// Nothing for a member that has left, or that is no agent.
std::optional<diagnosis::AgentFacts> agent_facts(const gossip::Member& member) {
  const bool alive = member.status == gossip::Member::Status::kAlive;
  if (!alive && member.status != gossip::Member::Status::kFailed) return std::nullopt;
  const base::Labels tags = member.tags();
  const auto tag = [&tags](std::string_view name) {
    const base::Text* const value = tags.find(name);
    return value == nullptr ? std::string() : value->str();
  };
  diagnosis::AgentFacts facts{member.name.str(), alive, tag(gossip::kReleaseTag), tag("build"),
                              diagnosis::decode_conditions(tag(Pools::kConditionsTag))};
  if (tag("role") == "node") return facts;
  const auto server = gossip::read_server(member.name, tags);
  if (!server) return std::nullopt;
  facts.server = true;
  facts.acls = server->acls == "1";
  facts.read_replica = !server->voter;
  facts.expect = server->expect;
  facts.bootstraps_alone = server->bootstrap;
  return facts;
}

diagnosis::RaftFacts raft_facts(const Result<model::ClusterState>& cluster, diagnosis::Time now) {
  // One late heartbeat makes a server unhealthy for a moment.
  constexpr std::chrono::seconds kShortestOutage{3};
  if (!cluster.ok()) return {.has_leader = false, .failure = cluster.status().message()};
  diagnosis::RaftFacts raft{.has_leader = cluster->leader() != nullptr};
  for (const model::ClusterServer& server : cluster->servers) {
    const bool alive = server.status == static_cast<int>(gossip::Member::Status::kAlive);
    raft.members.push_back({server.name.empty() ? server.address : server.name, server.votes,
                            server.healthy || (alive && server.stable_since + kShortestOutage > now)});
  }
  return raft;
}

std::vector<diagnosis::Certificate> mesh_certificates(const model::CaRoot& root) {
  std::vector<diagnosis::Certificate> certificates;
  const Result<tls::CertificateFacts> facts = tls::inspect_certificate(root.root_cert);
  if (!facts.ok()) return certificates;
  certificates.push_back({diagnosis::Symptom::kMeshRoot, facts->not_before, facts->not_after});
  // A root that signs leaves itself lists only its cross-signed copies as intermediates.
  if (facts->key_id == root.signing_key_id || root.intermediate_certs.empty()) return certificates;
  if (auto signer = read_validity(diagnosis::Symptom::kMeshIntermediate, root.intermediate_certs.back()))
    certificates.push_back(*std::move(signer));
  return certificates;
}

/// What gossip or Raft has seen of another cluster. Both arguments may be null.
std::string cluster_conflict(const Pools* pools, const server::Server* server) {
  const auto* const log = server != nullptr ? dynamic_cast<const server::RaftLog*>(&server->log()) : nullptr;
  std::string conflict = pools != nullptr ? pools->cluster_conflict() : std::string();
  if (conflict.empty() && log != nullptr) conflict = log->node().conflict();
  return conflict;
}

/// Other details can name nodes, services, checks, config entries or keys.
void drop_names(diagnosis::Condition& condition) {
  using enum diagnosis::Symptom;
  constexpr std::array kNameless{kAgentCertificate,
                                 kAgentCa,
                                 kIssuedCertificate,
                                 kMeshRoot,
                                 kMeshIntermediate,
                                 kDisk,
                                 kBackup,
                                 kAudit,
                                 kOpenApi,
                                 kPlainApi,
                                 kOpenRpc,
                                 kRpcWithoutAcls,
                                 kUnverifiedServers,
                                 kOpenGossip,
                                 kRemoteScripts,
                                 kOtherCluster,
                                 kNoBackups,
                                 kDnsWithoutToken,
                                 kServerCalls,
                                 kJoin,
                                 kFiles,
                                 kEnrolment,
                                 kMeshCa,
                                 kRaftSnapshot,
                                 kTelemetry,
                                 kTlsFiles,
                                 kLogFile,
                                 kStateSize};
  if (std::ranges::count(kNameless, condition.symptom) == 0) condition.detail.clear();
}

std::vector<model::Finding> to_findings(const std::vector<diagnosis::Problem>& problems) {
  std::vector<model::Finding> findings;
  findings.reserve(problems.size());
  for (const diagnosis::Problem& problem : problems) {
    findings.push_back(
        {std::string(problem.check), problem.severity, problem.node, problem.message, problem.remedy});
  }
  return findings;
}

}  // namespace

Doctor::Doctor(Parts parts) : parts_(std::move(parts)), timer_(parts_.env.make_timer()) {
  if (parts_.server == nullptr) return;
  const auto add = [this](std::string_view name, auto poll) {
    state_checks_.emplace_back(parts_.env, name, std::bind_front(std::move(poll), std::cref(*parts_.server)));
  };
  add("ca", check_mesh_ca);
  add("extension", check_envoy_extensions);
  add("jwks", check_key_servers);
  add("state", check_state_size);
  add("history", HistoryOverflowCheck());
}

void Doctor::start() { check(); }

diagnosis::Time Doctor::now() const {
  return std::chrono::floor<std::chrono::seconds>(parts_.env.clock().wall());
}

Async<std::vector<model::Finding>> Doctor::diagnose(const Call& call) {
  using Findings = std::vector<model::Finding>;
  constexpr Duration kServerTimeout = std::chrono::seconds(3);
  if (!call.datacenter.empty() && call.datacenter != parts_.config.datacenter)
    return invalid_argument("the doctor checks only the agent's own datacenter, " + parts_.config.datacenter);
  Call bounded = call;
  bounded.timeout = kServerTimeout;
  // The continuation uses nothing of the agent, which may be stopping by then.
  return Async<Findings>::pending([this, bounded](Async<Findings>::Callback done) {
    std::vector<diagnosis::AgentFacts> agents = survey(true);
    if (!may_read_all_names(bounded)) std::ranges::for_each(agents.front().conditions, drop_names);
    auto finish = [agents = std::move(agents), time = now(),
                   done = std::move(done)](const Result<model::ClusterState>& cluster) mutable {
      done(to_findings(diagnosis::diagnose({std::move(agents), raft_facts(cluster, time)}, time)));
    };
    parts_.control.cluster(bounded, Consistency::kStale).then(std::move(finish));
  });
}

/// The caller's token has just been resolved, so the answer comes at once. Otherwise it counts as no.
bool Doctor::may_read_all_names(const Call& call) const {
  const auto allowed = std::make_shared<bool>(false);
  model::Read read;
  read.call = call;
  parts_.state.query(model::GetIdentity{}, std::move(read))
      .then([allowed](const Result<model::Answer>& answer) {
        if (!answer.ok()) return;
        const acl::IdentityPtr who = model::identity_in(*answer);
        constexpr std::array kNamed{acl::Resource::kKey, acl::Resource::kNode, acl::Resource::kService};
        *allowed = !who || std::ranges::all_of(kNamed, [&](acl::Resource resource) {
          return who->rights->allows_all(resource, acl::Access::kRead);
        });
      });
  return *allowed;
}

/// Each agent logs its own conditions, and only servers what concerns the cluster.
void Doctor::check() {
  timer_->start(kInterval, [this] { check(); });
  std::vector<diagnosis::AgentFacts> agents = survey(parts_.server != nullptr);
  if (parts_.server == nullptr) {
    std::vector<diagnosis::Problem> problems;
    for (const diagnosis::Condition& condition : agents.front().conditions)
      problems.push_back(diagnosis::describe_condition(condition, parts_.config.node_name, now()));
    return report(problems);
  }
  for (std::size_t other = 1; other < agents.size(); ++other) agents[other].conditions.clear();
  // A server answers this from its own state, at once.
  parts_.control.cluster({}, Consistency::kStale)
      .then([this, agents = std::move(agents)](const Result<model::ClusterState>& cluster) mutable {
        report(diagnosis::diagnose({std::move(agents), raft_facts(cluster, now())}, now()));
      });
}

std::vector<diagnosis::AgentFacts> Doctor::survey(bool includes_others) {
  const agent::Config& config = parts_.config;
  std::vector<diagnosis::AgentFacts> agents = {
      {.name = config.node_name,
       .release = std::string(version()),
       .conditions = check_self(),
       .server = config.server,
       .acls = config.acl.enabled,
       .expect = static_cast<unsigned>(config.bootstrap_expect),
       .bootstraps_alone = config.bootstrap || config.bootstrap_expect == 1}};
  if (parts_.pools == nullptr) return agents;
  parts_.pools->announce(agents.front().conditions);
  if (!includes_others) return agents;
  for (const auto& [name, member] : parts_.pools->lan_members()) {
    if (name.view() == config.node_name) continue;
    if (auto facts = agent_facts(member)) agents.push_back(*std::move(facts));
  }
  return agents;
}

std::vector<diagnosis::Condition> Doctor::check_self() {
  using diagnosis::Severity;
  using diagnosis::Symptom;
  std::vector<diagnosis::Condition> conditions =
      diagnosis::check_certificates(certificates(), expiry_thresholds(parts_.config), now());
  if (auto disk = check_disk()) conditions.push_back(*std::move(disk));
  for (diagnosis::Condition& failure : check_tasks()) conditions.push_back(std::move(failure));
  if (std::string conflict = cluster_conflict(parts_.pools, parts_.server); !conflict.empty())
    conditions.push_back({Symptom::kOtherCluster, Severity::kCritical, {}, std::move(conflict)});
  resolve_rights();
  const bool has_gossip_key = parts_.pools != nullptr && parts_.pools->encrypted();
  for (diagnosis::Condition& risk :
       diagnosis::check_settings(exposure_of(parts_.config, has_gossip_key, rights_)))
    conditions.push_back(std::move(risk));
  return conditions;
}

std::vector<diagnosis::Condition> Doctor::check_tasks() {
  std::vector<diagnosis::TaskFailure> failures;
  for (const env::TaskRegister::Entry& task : env::TaskRegister::read(parts_.env)) {
    if (!task.status.ok()) failures.push_back({task.name, task.status.message(), task.failing_for});
  }
  return diagnosis::check_tasks(failures);
}

void Doctor::resolve_rights() {
  if (resolving_ > 0) return;
  const agent::AclTokensConfig& tokens = parts_.config.acl.tokens;
  resolve({}, rights_.anonymous);
  resolve(tokens.default_token, rights_.default_token);
  resolve(tokens.dns.empty() ? tokens.default_token : tokens.dns, rights_.dns);
}

void Doctor::resolve(const std::string& token, std::shared_ptr<const acl::Authorizer>& rights) {
  model::Read read;
  read.call = {.token = token, .timeout = kInterval};
  ++resolving_;
  parts_.state.query(model::GetIdentity{}, std::move(read))
      .then(lifetime_.guard([this, &rights](const Result<model::Answer>& answer) {
        --resolving_;
        if (answer.ok()) {
          const acl::IdentityPtr identity = model::identity_in(*answer);
          rights = identity
                       ? identity->rights
                       : std::make_shared<acl::Authorizer>(acl::Rules(), acl::Authorizer::Default::kAllow);
        } else if (answer.status().code() == Code::kUnauthenticated) {
          rights = std::make_shared<acl::Authorizer>(acl::Rules(), acl::Authorizer::Default::kDeny);
        }
      }));
}

std::optional<diagnosis::Condition> Doctor::check_disk() {
  const std::string& path = parts_.config.data_dir;
  if (path.empty() || parts_.config.dev_mode) return std::nullopt;
  // Simulated files are on no disk of this machine.
  const bool is_real = dynamic_cast<env::PosixFiles*>(&parts_.env.files()) != nullptr;
  const std::optional<diagnosis::DiskSpace> space = is_real ? disk_space(path) : std::nullopt;
  disk_severity_ = space ? diagnosis::check_disk(*space, disk_severity_) : std::nullopt;
  if (space) {
    metrics::Registry& registry = parts_.metrics;
    registry.set(registry.series(metrics::Kind::kGauge, "disk.free_bytes"),
                 static_cast<double>(space->free_bytes));
    registry.set(registry.series(metrics::Kind::kGauge, "disk.total_bytes"),
                 static_cast<double>(space->total_bytes));
  }
  // A quota can be exhausted on a disk with room.
  if (parts_.server != nullptr && has_full_disk(*parts_.server))
    disk_severity_ = diagnosis::Severity::kCritical;
  if (!disk_severity_) return std::nullopt;
  return diagnosis::Condition{diagnosis::Symptom::kDisk, *disk_severity_, {}, path};
}

std::vector<diagnosis::Certificate> Doctor::certificates() {
  if (model::AuthorityPtr current = parts_.server != nullptr ? parts_.server->authority() : nullptr;
      current != authority_) {
    authority_ = std::move(current);
    const model::CaRoot* const root = authority_ ? authority_->active_root() : nullptr;
    mesh_certificates_ = root != nullptr ? mesh_certificates(*root) : std::vector<diagnosis::Certificate>();
  }
  std::vector<diagnosis::Certificate> all = parts_.tls.certificates();
  all.insert(all.end(), mesh_certificates_.begin(), mesh_certificates_.end());
  return all;
}

void Doctor::report(const std::vector<diagnosis::Problem>& problems) {
  for (const auto& [problem, resolved] : journal_.update(problems, parts_.env.clock().monotonic())) {
    std::vector<env::LogDetail> details = {{"check", problem.check},
                                           {"severity", to_string(problem.severity)}};
    if (!problem.node.empty()) details.emplace_back("node", problem.node);
    details.emplace_back("problem", problem.message);
    if (!resolved) details.emplace_back("remedy", problem.remedy);
    env::log_event(parts_.env.log(), resolved ? Level::kInfo : Level::kWarn, "agent.doctor",
                   resolved ? "problem resolved" : "problem found", details);
  }
  metrics::Registry& registry = parts_.metrics;
  for (const std::string_view check : diagnosis::monitored_checks()) {
    diagnosis::Severity worst = diagnosis::Severity::kAdvice;
    for (const diagnosis::Problem& problem : problems) {
      if (problem.check == check) worst = std::max(worst, problem.severity);
    }
    registry.set(registry.series(metrics::Kind::kGauge, "doctor.severity", {{"check", std::string(check)}}),
                 static_cast<int>(worst));
  }
  std::optional<diagnosis::Time> ca_expiry;
  for (const diagnosis::Certificate& certificate : parts_.tls.certificates()) {
    if (certificate.kind == diagnosis::Symptom::kAgentCa)
      ca_expiry = std::min(ca_expiry.value_or(certificate.not_after), certificate.not_after);
  }
  metrics::Series* const gauge = registry.declare(metrics::Kind::kGauge, "agent.tls.ca.expiry");
  ca_expiry ? registry.set(gauge, static_cast<double>((*ca_expiry - now()).count())) : registry.unset(gauge);
}

}  // namespace discovery::node
