#include <algorithm>
#include <chrono>

#include "lib/foundation/base/backoff.h"
#include "lib/node/cluster/cluster_member.h"
#include "lib/node/settings.h"

namespace discovery::node {
namespace {

/// How often a server is asked before it is taken for one that knows of no cluster, and how long at first
/// until it is asked again.
constexpr int kMostAttempts = 6;
constexpr base::Backoff kPeersBackoff{std::chrono::seconds(1), std::chrono::seconds(16)};

/// Whether gossip has noticed the failure of this server of a previous cluster.
bool is_gone(const server::Neighbours& neighbours, const std::string& datacenter, const std::string& id) {
  return std::ranges::any_of(server::known_servers(neighbours, datacenter), [&](const auto& known) {
    return known.agent.id == id && !known.agent.cluster.empty() &&
           known.status != gossip::Member::Status::kAlive;
  });
}

}  // namespace

/// Data without an ID belongs to the cluster that another of its members has since announced.
bool ClusterMember::may_join(raft::ClusterId cluster) const {
  if (pools_ == nullptr || log_ == nullptr) return false;
  const std::string id = raft::format_cluster_id(cluster);
  if (core().recovering()) {
    // The servers that a recovery has left behind may be more, but have no leader to add this one.
    constexpr Duration kTimeToBeAdded = std::chrono::seconds(10);
    const std::string chosen = pools_->cluster();
    if (chosen.empty() || chosen == id) return true;
    const Duration now = parts_.env.clock().monotonic();
    return raft::descends_from(id, chosen) &&
           now > first_refused_.try_emplace(cluster, now).first->second + kTimeToBeAdded;
  }
  if (core().last().index <= 1) return true;  // it has only voted for a founder
  return std::ranges::any_of(server::known_servers(*this, parts_.config.datacenter), [&](const auto& server) {
    return server.agent.cluster == id && core().configuration().find(server.agent.id) != nullptr;
  });
}

/// This server may be the replacement of a founder whose cluster has grown.
void ClusterMember::found_alone() {
  if (log_ == nullptr || log_->node().has_cluster()) return;
  std::vector<raft::Server> others;
  for (const server::KnownServer& server : server::known_servers(*this, parts_.config.datacenter)) {
    if (server.status != gossip::Member::Status::kAlive) continue;
    others.push_back({raft::Server::kVoter, server.agent.id, server.address});
  }
  ask_first(others, 0, 0);
}

void ClusterMember::begin_cluster() {
  if (expect_ == 0 || asking_ || log_ == nullptr || pools_ == nullptr) return;
  if (log_->node().has_cluster()) {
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
      } else if (peers.ok() || attempt + 1 == kMostAttempts ||
                 is_gone(*this, parts_.config.datacenter, servers[next].id)) {
        ask_first(servers, next + 1, 0);
      } else {
        timer_->start(kPeersBackoff.delay(static_cast<std::uint64_t>(attempt)),
                      [this, servers, next, attempt] { ask_first(servers, next, attempt + 1); });
      }
    });
  }
  // A server that announces a cluster has not answered. Gossip will tell whether it is gone.
  // Or gossip has since replaced a listed server with its successor, which is the one that answered.
  const bool in_doubt =
      std::ranges::any_of(server::known_servers(*this, parts_.config.datacenter), [&](const auto& known) {
        const auto is_outdated = [&](const raft::Server& listed) {
          return known.status == gossip::Member::Status::kAlive && listed.address == known.address &&
                 listed.id != known.agent.id;
        };
        if (!seeks_cluster_ && std::ranges::any_of(servers, is_outdated)) return true;
        return !known.agent.cluster.empty() &&
               (known.status == gossip::Member::Status::kAlive ||
                std::ranges::count(servers, known.agent.id, &raft::Server::id) > 0);
      });
  if (in_doubt) {
    return timer_->start(kPeersBackoff.delay(0), [this] {
      asking_ = false;
      seeks_cluster_ ? found_alone() : begin_cluster();
    });
  }
  asking_ = false;
  expect_ = 0;
  if (log_->node().has_cluster()) return;
  if (seeks_cluster_) {
    parts_.env.log().write(Level::kInfo, "agent.server", "retry_join found no cluster, bootstrapping alone");
    return log_->node().bootstrap(
        {{raft::Server::kVoter, core().options().id, server_address(parts_.config)}});
  }
  parts_.env.log().write(
      Level::kInfo, "agent.server",
      "Found expected number of peers, attempting bootstrap: " + std::to_string(servers.size()));
  log_->node().bootstrap(servers);
}

}  // namespace discovery::node
