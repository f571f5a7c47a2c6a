// Two federated datacenters and a peer under seeded crashes and partitions. Invariants: nothing private is
// ever imported, and all servers converge whenever the faults end.

#include <random>

#include <catch2/catch.hpp>

#include "lib/model/mesh/peering.h"
#include "tests/support/environment.h"
#include "tests/unit/cluster/peering/catalog.h"
#include "tests/unit/node/sites.h"

namespace discovery::node {
namespace {

/// The primary "hub" is peered with the three servers of "far".
struct PeeredSites : Sites {
  explicit PeeredSites(std::uint64_t seed) : Sites(3, false, seed) {
    for (const char* name : {"f1", "f2", "f3"}) {
      add(name, [](agent::Config& config) {
        config.server = true;
        config.bootstrap_expect = 3;
        config.datacenter = config.primary_datacenter = "far";
        config.lan.retry_join = {"f1", "f2", "f3"};
        config.ports.grpc_tls = 8503;
      });
    }
    world.run_for(30s);
    const std::size_t acceptor = seed % 2 == 0 ? hub : far, dialer = hub + far - acceptor;
    request(dialer, model::PeeringVerb::kEstablish, request(acceptor, model::PeeringVerb::kGenerateToken));
    for (const std::size_t at : {hub, far})
      REQUIRE(
          write(
              at,
              R"({"Kind": "exported-services", "Name": "default", "Services": [{"Name": "shop", "Consumers": [{"Peer": "other"}]}]})")
              .ok());
  }

  std::string request(std::size_t at, model::PeeringVerb verb, const std::string& token = {}) {
    auto change = std::make_shared<model::PeeringChange>();
    change->verb = verb;
    change->peering.name = "other";
    change->token = token;
    const auto outcome = apply(at, model::PeeringCommand{change});
    REQUIRE_THAT(outcome.status().message(), Catch::Equals(""));
    return outcome->id.str();
  }
  std::string instances(std::size_t at, const std::string& peer, const std::string& service = "shop") {
    model::ListServiceHealth query;
    query.service = service;
    query.peer = peer;
    std::string text;
    for (const auto& row : rows<model::CheckServiceNodes>(at, query))
      text += row.node->name.str() + ":" + row.checks.at(0)->status.str() + " ";
    return text;
  }
  /// What has not converged, or nothing.
  std::string divergence() {
    for (std::size_t at = 0; at < size(); ++at) {
      if (get(at, "unset") != "nothing") return "no leader at " + machine(at).name();
      // Until then it forwards stale reads, which would compare the leader's state with itself.
      if (!agent(at).readiness().ok()) return "not caught up at " + machine(at).name();
    }
    for (std::size_t at = 0; at < size(); ++at) {
      const std::string where = " at " + machine(at).name();
      if (at < hub) {
        if ("default:exported-services " + entries(at) != entries(hub)) return "config entries" + where;
        if (root(at).id != root(hub).id) return "root" + where;
        continue;
      }
      const std::size_t exporter = at == hub ? far : hub;
      if (instances(at, "other") != instances(exporter, "")) return "imports" + where;
      const auto bundles = rows<model::TrustBundles>(at, model::ListTrustBundles{"other"});
      if (bundles.empty() || bundles[0]->root_pems.size() != ca(exporter)->roots.size())
        return "trust bundle" + where;
    }
    return {};
  }
  void await_convergence() {
    std::string left;
    eventually([&] { return (left = divergence()).empty(); }, 4min);
    REQUIRE_THAT(left, Catch::Equals(""));
  }
  /// It may fail.
  void write_something(std::mt19937& random) {
    const std::size_t at = random() % size();
    const std::string name = "n" + std::to_string(random() % 5);
    const bool flag = random() % 2 == 0;
    if (!runs(at)) return;
    model::Command command = peering::instance(name, "shop", "shop", flag ? "passing" : "critical");
    if (random() % 3 == 0)
      command = flag ? model::Command(peering::instance(name, "vault", "vault"))
                     : model::DeregisterCommand{"", name, "", "", ""};
    if (at < hub)
      command = model::ConfigEntryCommand{flag ? model::ConfigVerb::kSet : model::ConfigVerb::kDelete,
                                          *model::parse_config_entry(protocol_entry(name))};
    begin(backend(at).apply(std::move(command), {}));
    REQUIRE(instances(at, "other", "vault").empty());
  }

  const std::size_t far = hub + 1;
};

TEST_CASE("Two federated datacenters and a peer converge after faults", "[sites]") {
  const std::uint64_t count = from_environment("DISCOVERY_SEEDS", 2);
  for (unsigned seed = 1; seed <= count; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    PeeredSites sites(seed);
    for (int round = 0; round < 5; ++round) {
      const std::size_t crashed = random() % sites.size(), cut = random() % sites.size();
      CAPTURE(round, crashed, cut);
      for (int step = 0; step < 40; ++step) {
        sites.write_something(random);
        sites.world.run_for(std::chrono::milliseconds(random() % (step < 20 ? 10 : 3000)));
        if (step == 10) sites.crash(crashed);
        if (step == 15) sites.isolate(cut);
      }
      sites.restart(crashed);
      sites.isolate(cut, false);
      sites.await_convergence();
      if (round != 2) continue;
      sites.world.run_for(1min);
      sites.configure_ca(seed % 2 == 0 ? sites.hub : sites.far, R"({"private_key_bits": 384})");
    }
    sites.world.run_for(1min);
    sites.request(sites.far, model::PeeringVerb::kMarkDeleted);
    sites.world.run_for(10s);
    CHECK(sites.rows<model::Peerings>(sites.hub, model::ListPeerings{}).at(0)->state ==
          model::PeeringState::kTerminated);
    for (std::size_t at = 0; at < sites.size(); ++at)
      CHECK(sites.rows<model::Nodes>(at, model::ListNodes{{}, "other"}).empty());
  }
}

}  // namespace
}  // namespace discovery::node
