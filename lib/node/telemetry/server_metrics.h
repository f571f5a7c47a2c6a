#pragma once

#include <deque>
#include <utility>
#include <vector>

#include "lib/cluster/raft/node.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"

namespace discovery::node {

/// Whether the server's latest write to its Raft log failed for lack of space.
bool has_full_disk(const server::Server& server);

/// Samples a server's leadership, Raft and CA state into Consul's key metrics (docs/reference/metrics.md).
/// Threads: the loop's. Its arguments outlive every use of it.
class ServerMetrics {
 public:
  /// REQUIRES: the server has started.
  ServerMetrics(env::Env& env, metrics::Registry& registry, const server::Server& server);

 private:
  void collect();
  void collect_raft(const raft::Node& node);
  void collect_ca();
  void collect_replication();
  void collect_peerings();
  void collect_protections();
  Duration oldest_log_age(const raft::Core& core);
  metrics::Series* gauge(const char* name) { return registry_.declare(metrics::Kind::kGauge, name); }
  metrics::Series* counter(const char* name) { return registry_.declare(metrics::Kind::kCounter, name); }
  metrics::Series* sample(const char* name) { return registry_.declare(metrics::Kind::kSample, name); }

  Clock& clock_;
  metrics::Registry& registry_;
  const server::Server& server_;
  raft::NodeStats reported_;
  Duration reported_at_ = clock_.monotonic();
  /// When each snapshot index was first seen. Entries carry no timestamps, and the log is cut at snapshots.
  std::deque<std::pair<Index, Duration>> snapshots_;
  std::vector<metrics::Series*> lags_;            ///< the replication lags that were last reported
  std::vector<metrics::Series*> peering_health_;  ///< likewise
  std::vector<metrics::Series*> protections_;     ///< likewise

  metrics::Series* const is_leader_ = gauge("server.isLeader");
  metrics::Series* const protected_services_ = gauge("protection.active");
  metrics::Series* const history_bytes_ = gauge("kv.history.bytes");
  metrics::Series* const disk_full_ = gauge("raft.disk_full");
  metrics::Series* const leaderships_ = counter("raft.state.leader");
  metrics::Series* const elections_ = counter("raft.state.candidate");
  metrics::Series* const last_contact_ = sample("raft.leader.lastContact");
  metrics::Series* const log_age_ = gauge("raft.leader.oldestLogAge");
  metrics::Series* const last_restore_ = gauge("raft.fsm.lastRestoreDuration");
  metrics::Series* const install_ = sample("raft.rpc.installSnapshot");
  metrics::Series* const main_saturation_ = sample("raft.thread.main.saturation");
  metrics::Series* const fsm_saturation_ = sample("raft.thread.fsm.saturation");
  metrics::Series* const root_expiry_ = gauge("mesh.active-root-ca.expiry");
  metrics::Series* const signing_expiry_ = gauge("mesh.active-signing-ca.expiry");
};

}  // namespace discovery::node
