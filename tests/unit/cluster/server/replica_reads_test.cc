#include <memory>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/server/replication/replicas.h"
#include "lib/cluster/server/replication/replication.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/model/errors.h"

namespace discovery::server {
namespace {

/// A Consul leader that is replaying its log: only consistent reads notice.
struct ReplayingPrimary final : model::Backend {
  Async<model::Answer> query(model::Query query, model::Read read) override {
    if (read.min_index > 0) return Async<model::Answer>::pending([](auto) {});
    if (replaying && read.consistency == Consistency::kConsistent)
      return Status(Code::kUnavailable, "Not ready to serve consistent reads");
    model::Value nothing = model::AclRecords();
    if (std::holds_alternative<model::ListConfigEntries>(query)) nothing = model::ConfigEntries();
    if (std::holds_alternative<model::ListFederationStates>(query)) nothing = model::FederationStates();
    if (std::holds_alternative<model::GetAuthority>(query)) nothing = model::Authorities();
    return model::Answer{{.index = 1},
                         std::make_shared<const model::SharedAnswer>(std::move(nothing), nullptr, filters)};
  }
  Async<model::Outcome> apply(model::Command, Call) override { return model::no_leader(); }
  Async<model::SessionPtr> renew_session(std::string, Call) override { return model::no_leader(); }
  std::unique_ptr<model::WatchHandle> watch(model::Query, model::Read, model::Sink&) override {
    return nullptr;
  }

  bool replaying = true, filters = false;
};

struct ReplicatingSite {
  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("secondary");
  state::Store store;
  ReplayingPrimary primary;
  AclOptions options;

  /// The progress after a few rounds.
  Replication::Progress run(std::unique_ptr<Replica> replica) {
    options.replication_token = "secret";
    const auto propose = [](const model::Command&) -> Async<model::Outcome> { return model::Outcome(); };
    const Replication replication(machine, store, {primary, "dc1", options}, propose, std::move(replica),
                                  {{"first"}, {"second"}, {"third"}});
    world.run_for(std::chrono::seconds(10));
    return replication.progress();
  }
};

TEST_CASE("No replica compares its state with that of a primary that is replaying its log",
          "[server][replication]") {
  ReplicatingSite site;
  mesh::CertificateAuthority authority(site.machine, site.store, {}, {});
  std::vector<std::unique_ptr<Replica>> replicas;
  replicas.push_back(make_acl_replica(/*tokens=*/true));
  replicas.push_back(make_config_replica("/data"));
  replicas.push_back(make_federation_replica("dc2"));
  replicas.push_back(make_ca_replica(authority));
  for (std::unique_ptr<Replica>& replica : replicas) {
    const Replication::Progress progress = site.run(std::move(replica));
    CHECK(progress.last_success == Duration::zero());
    CHECK(progress.last_error_message == "Not ready to serve consistent reads");
  }
  site.primary.replaying = false;
  CHECK_FALSE(site.run(make_acl_replica(/*tokens=*/true)).failing);
}

TEST_CASE("A filtered list of ACL records is not taken for a complete one", "[server][replication]") {
  ReplicatingSite site;
  site.primary.replaying = false;
  site.primary.filters = true;
  CHECK_THAT(site.run(make_acl_replica(/*tokens=*/false)).last_error_message, Catch::Contains("hidden"));
}

}  // namespace
}  // namespace discovery::server
