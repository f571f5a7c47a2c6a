#include "lib/node/cluster/cluster_probe.h"

#include <utility>
#include <variant>

#include "lib/cluster/rpc/probe.h"

namespace discovery::node {

void probe_cluster(const agent::OwnRequests& requests, const std::string& datacenter,
                   const base::Lifetime& owner, UniqueFunction<void(ClusterState)> done) {
  // A server can refuse a token without having a quorum.
  const agent::OwnRequests backend = requests.anonymous();
  auto on_leader = [backend, datacenter, life = owner.token(),
                    done = std::move(done)](const Result<model::Answer>& answer) mutable {
    if (life.expired()) return;
    if (answer.status().code() == Code::kUnavailable) return done(ClusterState::kUnreachable);
    if (!answer.ok()) return;
    const auto* const leader = std::get_if<model::Names>(&answer->value());
    if (leader == nullptr || leader->empty() || leader->front().empty())
      return done(ClusterState::kHasNoLeader);
    // A follower still names a leader that has just failed.
    backend.query(rpc::probe_query(), datacenter)
        .then([life, done = std::move(done)](const Result<model::Answer>& read) mutable {
          if (!life.expired() && read.ok()) done(ClusterState::kHasQuorum);
        });
  };
  backend.query(model::GetLeader{}, datacenter).then(std::move(on_leader));
}

}  // namespace discovery::node
