#include "lib/node/telemetry/server_metrics.h"

#include <algorithm>
#include <chrono>

#include "lib/model/mesh/authority.h"
#include "lib/net/tls/certificate.h"

namespace discovery::node {

bool has_full_disk(const server::Server& server) {
  const auto* const log = dynamic_cast<const server::RaftLog*>(&server.log());
  return log != nullptr && log->node().core().disk_full();
}

ServerMetrics::ServerMetrics(env::Env& env, metrics::Registry& registry, const server::Server& server)
    : clock_(env.clock()), registry_(registry), server_(server) {
  registry_.on_collect([this] { collect(); });
  collect();
}

void ServerMetrics::collect() {
  registry_.set(is_leader_, server_.leader() != nullptr ? 1 : 0);
  if (const auto* const log = dynamic_cast<const server::RaftLog*>(&server_.log())) collect_raft(log->node());
  registry_.set(disk_full_, has_full_disk(server_) ? 1 : 0);
  collect_ca();
  collect_replication();
  collect_peerings();
  collect_protections();
  registry_.set(history_bytes_,
                server_.leader() != nullptr ? static_cast<double>(server_.leader()->history_bytes()) : 0);
}

void ServerMetrics::collect_protections() {
  std::vector<metrics::Series*> ended = std::exchange(protections_, {});
  if (server_.leader() != nullptr) {
    for (const ProtectionStatus& status : server_.leader()->active_protections()) {
      protections_.push_back(registry_.series(metrics::Kind::kGauge, "protection.instances",
                                              {{"service", status.policy.service}}));
      registry_.set(protections_.back(), static_cast<double>(status.protected_instances));
      std::erase(ended, protections_.back());
    }
  }
  for (metrics::Series* series : ended) registry_.unset(series);
  registry_.set(protected_services_, static_cast<double>(protections_.size()));
}

void ServerMetrics::collect_peerings() {
  std::vector<metrics::Series*> ended = std::exchange(peering_health_, {});
  if (server_.leader() != nullptr && server_.leader()->peerings() != nullptr) {
    for (const peering::Manager::Summary& peer : server_.leader()->peerings()->summaries()) {
      const auto series = [&](const char* name) {
        return registry_.series(metrics::Kind::kGauge, name,
                                {{"peer_name", peer.name}, {"peer_id", peer.id}});
      };
      registry_.set(series("peering.exported_services"), static_cast<double>(peer.exported_services));
      registry_.set(series("peering.imported_services"), static_cast<double>(peer.imported_services));
      registry_.set(peering_health_.emplace_back(series("peering.healthy")), peer.healthy ? 1 : 0);
      std::erase(ended, peering_health_.back());
    }
  }
  // Ends alerts about a deleted peering or a former leader.
  for (metrics::Series* health : ended) registry_.unset(health);
}

void ServerMetrics::collect_replication() {
  using Seconds = std::chrono::duration<double>;
  const std::vector<metrics::Series*> reported = std::exchange(lags_, {});
  if (server_.leader() == nullptr) {
    for (metrics::Series* lag : reported) registry_.set(lag, 0);  // ends alerts about a former leader
    return;
  }
  for (const server::Replication& replication : server_.leader()->replications()) {
    const server::Replication::Progress& progress = replication.progress();
    for (const server::Replication::Table& table : progress.tables) {
      const auto series = [&](const char* suffix) {
        return registry_.series(metrics::Kind::kGauge,
                                "leader.replication." + std::string(table.name) + suffix);
      };
      registry_.set(series(".status"),
                    !progress.failing && progress.last_success != Duration::zero() ? 1 : 0);
      registry_.set(series(".index"), static_cast<double>(table.replicated));
      registry_.set(lags_.emplace_back(series(".lag")), Seconds(replication.lag()).count());
      if (progress.last_error != Duration::zero())
        registry_.set(series(".last_error_age"),
                      Seconds(clock_.wall().time_since_epoch() - progress.last_error).count());
    }
  }
}

void ServerMetrics::collect_raft(const raft::Node& node) {
  using metrics::to_milliseconds;
  const raft::NodeStats& stats = node.stats();
  const Duration now = clock_.monotonic();
  const auto count = [this](metrics::Series* series, std::uint64_t events) {
    if (events > 0) registry_.add(series, static_cast<double>(events));
  };
  count(leaderships_, stats.leaderships - reported_.leaderships);
  count(elections_, stats.elections - reported_.elections);
  if (stats.restores > reported_.restores) registry_.add(install_, to_milliseconds(stats.last_restore));
  registry_.set(last_restore_, to_milliseconds(stats.last_restore));
  const Duration log_age = oldest_log_age(node.core());
  registry_.set(log_age_, node.leads() ? to_milliseconds(log_age) : 0);
  for (const raft::Progress& follower : node.core().followers()) {
    if (follower.answered > Duration::zero() && node.core().configuration().votes(follower.id()))
      registry_.add(last_contact_, to_milliseconds(now - follower.answered));
  }
  if (const double interval = to_milliseconds(now - reported_at_); interval > 0) {
    registry_.add(main_saturation_, std::min(1.0, to_milliseconds(stats.busy - reported_.busy) / interval));
    registry_.add(fsm_saturation_,
                  std::min(1.0, to_milliseconds(stats.applying - reported_.applying) / interval));
  }
  reported_ = stats;
  reported_at_ = now;
}

Duration ServerMetrics::oldest_log_age(const raft::Core& core) {
  if (snapshots_.empty() || snapshots_.back().first != core.snapshot_index())
    snapshots_.emplace_back(core.snapshot_index(), clock_.monotonic());
  while (snapshots_.size() > 1 && snapshots_[1].first <= core.log().base().index) snapshots_.pop_front();
  return clock_.monotonic() - snapshots_.front().second;
}

void ServerMetrics::collect_ca() {
  const model::AuthorityPtr authority = server_.authority();
  const model::CaRoot* const root = authority ? authority->active_root() : nullptr;
  if (root == nullptr) return;
  const auto report = [this](metrics::Series* series, const tls::CertificateFacts& certificate) {
    const auto left = certificate.not_after - std::chrono::floor<std::chrono::seconds>(clock_.wall());
    registry_.set(series, static_cast<double>(left.count()));
  };
  auto signer = tls::inspect_certificate(root->root_cert);
  if (!signer.ok()) return;
  report(root_expiry_, *signer);
  // A root that signs leaves itself lists only its cross-signed copies as intermediates.
  if (signer->key_id != root->signing_key_id && !root->intermediate_certs.empty())
    signer = tls::inspect_certificate(root->intermediate_certs.back());
  if (signer.ok()) report(signing_expiry_, *signer);
}

}  // namespace discovery::node
