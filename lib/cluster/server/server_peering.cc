// Connects a server to lib/cluster/peering.

#include <utility>
#include <variant>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/and_then.h"

namespace discovery::server {

std::optional<peering::Context> Server::peering_context() {
  if (!options_.peering_enabled) return std::nullopt;
  model::PeerPlace place{{}, options_.datacenter, {}};
  if (options_.node.locality) place.locality = *options_.node.locality;
  const auto await_ca = [this] {
    return Async<Unit>::pending([this](auto done) {
      if (!leader_) return done(model::no_leader());
      leader_->authority().await(
          [done = std::move(done)](const Status& made) mutable { made.ok() ? done(Unit()) : done(made); });
    });
  };
  return peering::Context{env_,
                          machine_.store(),
                          std::move(place),
                          options_.connect_enabled,
                          options_.service_meta.find("grpc_tls_port") != nullptr,
                          [this](const model::Command& command) { return append_for_peering(command); },
                          await_ca};
}

Async<model::Outcome> Server::append_for_peering(const model::Command& command) {
  if (!leader_) return model::no_leader();
  if (autopilot_ && std::holds_alternative<model::RegisterCommand>(command)) {
    constexpr unsigned kDropsImports = 1;  // version 0.1; Consul, at level 0, stores them
    for (const model::ClusterServer& server : autopilot_->cluster().servers) {
      if (server.log.feature_level == kDropsImports)
        return Status(Code::kUnavailable,
                      "the server at " + server.address + " must be upgraded to store imported services");
    }
  }
  return append(command, {});
}

Async<model::Answer> Server::query_peerings(model::Query&& query, model::Read&& read) {
  if (!options_.peering_enabled) return no_peering();
  return base::and_then_at_once<model::Answer>(
      query_state(std::move(query), std::move(read), current_meta()),
      [this, alive = lifetime_.token()](model::Answer answer) {
        if (!alive.expired() && leader_ && std::holds_alternative<model::Peerings>(answer.value()))
          leader_->peerings()->describe(answer);
        return answer;
      });
}

}  // namespace discovery::server
