// A primary and a secondary datacenter: replication and the shared trust domain.

#include "lib/model/cluster/federation.h"

#include <catch2/catch.hpp>

#include "tests/unit/node/sites.h"

namespace discovery::node {
namespace {

TEST_CASE("A secondary that is cut off signs, reports its lag and catches up", "[federation]") {
  Sites sites;
  const std::string router = R"({"Kind": "service-router", "Name": "web"})";
  REQUIRE(sites.write(0, protocol_entry("web")).ok());
  REQUIRE(sites.write(0, router).ok());
  CHECK(sites.entries(sites.hub) == "web:http web:service-router ");
  CHECK_THAT(sites.write(0, R"({"Kind": "exported-services", "Name": "default"})").message(),
             Catch::Contains("must not target secondary"));
  REQUIRE(sites.converges());
  const std::string old_root = sites.root(sites.hub).signing_key_id;

  sites.isolate(0);
  // The new protocol is refused until the router is gone.
  REQUIRE(sites.write(sites.hub, router, model::ConfigVerb::kDelete).ok());
  REQUIRE(sites.write(sites.hub, protocol_entry("web", "tcp")).ok());
  sites.configure_ca(sites.hub, R"({"private_key_bits": 384})");
  model::ServiceSpec gateway;
  gateway.service.name = gateway.service.kind = "mesh-gateway";
  gateway.service.port = 8443;
  REQUIRE(sites.wait_for(sites.agent(0).parts().local->register_service(gateway, {})).ok());
  sites.world.run_for(2min);
  CHECK_FALSE(sites.write(0, protocol_entry("db")).ok());
  CHECK(sites.anchor(0) == old_root);
  CHECK(sites.metric("status") == 0);
  CHECK(sites.metric("lag") >= 100);

  sites.isolate(0, false);
  REQUIRE(sites.converges());
  sites.world.run_for(5s);
  CHECK(sites.anchor(0) == sites.root(sites.hub).signing_key_id);
  CHECK(sites.ca(0)->roots.size() == 2);
  CHECK(sites.rows<model::FederationStates>(sites.hub, model::ListFederationStates{"dc1"})
            .at(0)
            ->mesh_gateways.size() == 1);
  CHECK(sites.metric("status") == 1);
  CHECK(sites.metric("lag") == 0);
  CHECK(sites.metric("last_error_age") >= 5);
  CHECK(sites.saved().empty());
}

TEST_CASE("Replication writes nothing while nothing changes", "[federation]") {
  Sites sites;
  REQUIRE(
      sites
          .write(
              0,
              R"({"Kind": "api-gateway", "Name": "door", "Listeners": [{"Name": "a", "Port": 80, "Protocol": "tcp"}]})")
          .ok());
  REQUIRE(
      sites.write(0, R"({"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}})").ok());
  sites.world.run_for(5s);
  REQUIRE(sites.converges());
  const auto indexes = [&] {
    std::vector<Index> all{sites.root(0).index.modify};
    for (const auto& entry : sites.rows<model::ConfigEntries>(0, model::ListConfigEntries{}))
      all.push_back(entry->index.modify);
    for (const auto& each : sites.rows<model::FederationStates>(sites.hub, model::ListFederationStates{}))
      all.push_back(each->index.modify);
    return all;
  };
  const std::vector<Index> before = indexes();
  sites.crash(0);
  sites.restart(0);
  sites.world.run_for(3min);
  CHECK(indexes() == before);
}

TEST_CASE("A secondary signs and converges when its leader dies during a rotation", "[federation]") {
  const int step = GENERATE(range(0, 6));
  Sites sites(3, false, static_cast<std::uint64_t>(step) + 1);
  const std::size_t leader = sites.await_leader();
  REQUIRE(sites.converges(leader));
  REQUIRE(sites.write((leader + 1) % 3, protocol_entry("web")).ok());
  const auto& lines = sites.machine(leader).log_lines();
  const std::size_t seen = lines.size();
  sites.configure_ca(sites.hub, R"({"private_key_bits": 384})");
  REQUIRE(sites.world.run_until(
      [&] { return lines.size() > seen && lines.back().message.starts_with("received an intermediate"); },
      1min));
  sites.isolate(sites.hub);
  sites.world.run_for(step * 2ms);
  sites.crash(leader);
  const std::size_t next = sites.await_leader();
  const std::string anchor = sites.anchor(next);
  CHECK(anchor == tls::inspect_certificate(sites.root(next).root_cert)->key_id);
  sites.isolate(sites.hub, false);
  REQUIRE(sites.converges(next));
  CHECK(sites.anchor(next) == sites.root(sites.hub).signing_key_id);
}

TEST_CASE("An intermediate is renewed at half of its lifetime, and is not used after its end",
          "[federation]") {
  Sites sites;
  sites.configure_ca(sites.hub, R"({"IntermediateCertTTL": "10m", "SkipValidate": true})");
  sites.configure_ca(0, R"({"private_key_bits": 384})");
  sites.world.run_for(5s);
  const model::CaRoot first = sites.root(0);
  CHECK(first.id == sites.root(sites.hub).id);
  CHECK(tls::inspect_certificate(first.intermediate_certs.back())->key_bits == 384);
  sites.world.run_for(3min);
  CHECK(sites.root(0).signing_key_id == first.signing_key_id);
  sites.world.run_for(3min);
  CHECK(sites.root(0).signing_key_id != first.signing_key_id);
  CHECK(sites.anchor(0) == sites.root(sites.hub).signing_key_id);
  sites.isolate(0);
  sites.world.run_for(10min);
  CHECK_THAT(sites.sign(0).status().message(), Catch::Contains("intermediate expired"));
}

TEST_CASE("Only the primary signs intermediates, and only for its trust domain", "[federation]") {
  Sites sites;
  const auto refusal = [&](std::size_t at, const std::string& domain) {
    const auto request = tls::make_signing_request("spiffe://" + domain);
    return sites.ask_ca(at, {.verb = model::AuthorityVerb::kSignIntermediate, .request = request->request})
        .status()
        .message();
  };
  CHECK(refusal(sites.hub, sites.ca(0)->trust_domain()).empty());
  CHECK(refusal(0, sites.ca(0)->trust_domain()) == "not the primary datacenter");
  CHECK_THAT(refusal(sites.hub, "other.consul"), Catch::Contains("instead of the trust domain"));
}

TEST_CASE("A replication token that cannot read everything deletes nothing", "[federation]") {
  Sites sites(1, true);
  REQUIRE(sites.write(0, protocol_entry("web")).ok());
  REQUIRE(sites.converges());
  const std::string rules = R"(acl = "write" operator = "write" )";
  const std::string weak = GENERATE(true, false) ? sites.token_for("weak", rules) : "";
  REQUIRE(sites.agent(0).control().set_token("replication", weak).ok());
  REQUIRE(
      sites
          .write(
              0,
              R"({"Kind": "jwt-provider", "Name": "idp", "JSONWebKeySet": {"Local": {"Filename": "/keys"}}})")
          .ok());
  CHECK(sites.eventually([&] { return sites.logged("none are deleted"); }));
  CHECK_THAT(sites.entries(0), Catch::Contains("web:http"));
  CHECK(sites.metric("status") == 0);

  REQUIRE(sites.write(0, protocol_entry("web"), model::ConfigVerb::kDelete).ok());
  const std::string enough = sites.token_for("enough", rules + R"(service_prefix "" { policy = "read" })");
  REQUIRE(sites.agent(0).control().set_token("replication", enough).ok());
  CHECK(sites.converges());
}

TEST_CASE("A datacenter that becomes a secondary saves its entries before it loses them", "[federation]") {
  Sites sites(1, false, 1, false);
  for (const char* name : {"local", "changed", "equal"}) REQUIRE(sites.write(0, protocol_entry(name)).ok());
  REQUIRE(sites.write(sites.hub, protocol_entry("changed", "grpc")).ok());
  REQUIRE(sites.write(sites.hub, protocol_entry("equal")).ok());
  REQUIRE(sites.ca(0)->trust_domain() != sites.ca(sites.hub)->trust_domain());
  sites.crash(0);
  sites.config_of(0).primary_datacenter = "hub";
  sites.isolate(0);
  sites.restart(0);
  sites.await_leader();
  CHECK(sites.sign(0).ok());

  sites.isolate(0, false);
  REQUIRE(sites.converges());
  CHECK(sites.anchor(0) == sites.root(sites.hub).signing_key_id);
  CHECK(sites.ca(0)->roots.size() == 2);
  CHECK(sites.logged("service-defaults/local"));
  CHECK(sites.logged("service-defaults/changed"));
  sites.crash(0);
  sites.restart(0);
  CHECK_THAT(sites.saved(),
             Catch::Contains("local") && Catch::Contains("changed") && !Catch::Contains("equal"));
}

TEST_CASE("Entries that cannot be saved are not removed", "[federation]") {
  Sites sites;
  REQUIRE(sites.write(0, protocol_entry("web")).ok());
  REQUIRE(sites.converges());
  sites.crash(0);
  REQUIRE(sites.write(sites.hub, protocol_entry("web"), model::ConfigVerb::kDelete).ok());
  sites.isolate(0);
  sites.config_of(0).disable_coordinates = true;  // nothing else may write while the disk fails
  sites.restart(0);
  sites.world.run_for(10s);
  sites.machine(0).sim_files().set_faults({.fail_write = 1});
  sites.isolate(0, false);
  REQUIRE(sites.eventually([&] { return sites.logged("cannot save local entries"); }));
  CHECK(sites.entries(0) == "web:http ");
  sites.machine(0).sim_files().set_faults({});
  CHECK(sites.converges());
  CHECK_THAT(sites.saved(), Catch::Contains("web"));
}

TEST_CASE("The primary prunes the federation states of unknown datacenters", "[federation]") {
  Sites sites;
  auto gone = std::make_shared<model::FederationState>();
  gone->datacenter = "gone";
  REQUIRE(sites.apply(sites.hub, model::FederationStateCommand{false, gone}).ok());
  const auto count = [&] {
    return sites.rows<model::FederationStates>(0, model::ListFederationStates{}).size();
  };
  REQUIRE(sites.eventually([&] { return count() == 3; }));
  sites.world.run_for(1h);
  CHECK(count() == 2);
}

}  // namespace
}  // namespace discovery::node
