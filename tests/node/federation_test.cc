// A primary and a secondary datacenter: replication and the shared trust domain.

#include "lib/model/cluster/federation.h"

#include <catch2/catch.hpp>

#include "lib/model/acl/acl.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/ca_config.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/net/tls/certificate.h"
#include "tests/node/fleet.h"

namespace discovery::node {
namespace {

constexpr const char* kSitesToken = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a22";

std::string protocol_entry(const std::string& name, const std::string& protocol = "http") {
  return R"({"Kind": "service-defaults", "Name": ")" + name + R"(", "Protocol": ")" + protocol + "\"}";
}

/// The fleet's own servers, in dc1, are the secondary. The primary is the one server of "hub".
struct Sites : Fleet {
  explicit Sites(int servers = 1, bool acls = false, std::uint64_t seed = 1, bool federated = true)
      : Fleet(seed, servers, [=](agent::Config& config) {
          if (federated) config.primary_datacenter = "hub";
          config.acl = {.enabled = acls, .default_policy = "deny", .enable_token_replication = true};
          if (acls)
            config.acl.tokens.initial_management = config.acl.tokens.agent = config.acl.tokens.replication =
                kSitesToken;
        }) {
    await_leader();
    world.run_for(15s);
  }

  Result<model::Outcome> apply(std::size_t at, model::Command command) {
    return wait_for(backend(at).apply(std::move(command), {.token = kSitesToken}));
  }
  Status write(std::size_t at, const std::string& json, model::ConfigVerb verb = model::ConfigVerb::kSet) {
    const auto entry = model::parse_config_entry(json);
    REQUIRE_THAT(entry.status().message(), Catch::Equals(""));
    return apply(at, model::ConfigEntryCommand{verb, *entry}).status();
  }
  template <class Rows>
  Rows rows(std::size_t at, const model::Query& query) {
    model::Read read;
    read.call.token = kSitesToken;
    read.consistency = Consistency::kStale;
    const auto answer = wait_for(backend(at).query(query, read));
    REQUIRE_THAT(answer.status().message(), Catch::Equals(""));
    return std::get<Rows>(answer->value());
  }
  std::string entries(std::size_t at) {
    std::string text;
    for (const auto& entry : rows<model::ConfigEntries>(at, model::ListConfigEntries{}))
      text += entry->name + ":" +
              std::string(entry->kind->name == model::kServiceDefaults ? entry->root().text("Protocol")
                                                                       : entry->kind->name) +
              " ";
    return text;
  }
  model::AuthorityPtr ca(std::size_t at) { return rows<model::Authorities>(at, model::GetAuthority{}).at(0); }
  model::CaRoot root(std::size_t at) { return *ca(at)->active_root(); }
  bool converges(std::size_t at = 0) {
    return eventually([&] { return entries(at) == entries(hub) && root(at).id == root(hub).id; }, 3min);
  }
  Result<model::Outcome> ask_ca(std::size_t at, const model::AuthorityChange& change) {
    return apply(at, model::AuthorityCommand{std::make_shared<const model::AuthorityChange>(change)});
  }
  void configure_ca(std::size_t at, const std::string& json) {
    model::CaConfig config;
    config.config = model::first_ca_config(json);
    REQUIRE_THAT(ask_ca(at, {.verb = model::AuthorityVerb::kConfigure, .config = config}).status().message(),
                 Catch::Equals(""));
  }
  Result<model::Outcome> sign(std::size_t at) {
    const auto request = tls::make_signing_request(model::service_uri(ca(at)->trust_domain(), "dc1", "web"));
    return ask_ca(at, {.verb = model::AuthorityVerb::kSign, .request = request->request});
  }
  /// Signs a leaf, and returns the key ID of the root that issued its intermediate.
  std::string anchor(std::size_t at) {
    const auto outcome = sign(at);
    REQUIRE_THAT(outcome.status().message(), Catch::Equals(""));
    const std::string& chain = std::get<model::Names>(outcome->details->value()).at(0);
    const auto intermediate = tls::inspect_certificate(chain.substr(chain.find("-----BEGIN", 1)));
    CHECK(tls::inspect_certificate(chain)->issuer_key_id == intermediate->key_id);
    return intermediate->issuer_key_id;
  }
  bool logged(const std::string& text) {
    const auto& lines = machine(0).log_lines();
    return std::any_of(lines.begin(), lines.end(),
                       [&](const auto& line) { return line.message.find(text) != std::string::npos; });
  }
  double metric(const std::string& name) {
    metrics::Registry& registry = *agent(0).parts().metrics;
    registry.collect();
    return registry.series(metrics::Kind::kGauge, "leader.replication.config-entries." + name)->level;
  }
  std::string saved() {
    std::string text;
    const auto names = machine(0).files().list("/data");
    for (const std::string& name : *names) {
      if (name.starts_with("replaced-")) text += *machine(0).files().read("/data/" + name, 100'000);
    }
    return text;
  }
  template <class Record>
  Record create(const Record& record) {
    const model::AclChange change{.kind = model::kAclKind<Record>,
                                  .records = {std::make_shared<const Record>(record)}};
    const auto made = apply(hub, model::AclCommand{std::make_shared<const model::AclChange>(change)});
    REQUIRE_THAT(made.status().message(), Catch::Equals(""));
    return *std::get<std::shared_ptr<const Record>>(
        std::get<model::AclRecords>(made->details->value()).at(0));
  }
  std::string token_for(const std::string& name, const std::string& rules) {
    return create(model::AclToken{.policies = {{create(model::AclPolicy{.name = name, .rules = rules}).id}}})
        .secret;
  }

  const std::size_t hub = add_datacenter("hub");
};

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

}  // namespace
}  // namespace discovery::node
