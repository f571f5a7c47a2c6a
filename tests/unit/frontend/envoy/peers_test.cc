// From the servers' answers about peers, through the snapshot, to Envoy's resources.

#include <deque>

#include "lib/agent/proxycfg/builder.h"
#include "lib/agent/proxycfg/peer_checks.h"
#include "lib/agent/proxycfg/peer_roots.h"
#include "lib/foundation/base/encoding.h"
#include "lib/model/errors.h"
#include "lib/model/mesh/peering.h"
#include "lib/net/tls/certificate.h"
#include "tests/unit/frontend/envoy/generated.h"

namespace discovery::test {
namespace {

std::string new_root() {
  return *tls::make_root_certificate({"root", "spiffe://x.consul"}, *tls::make_private_key("ec", 256));
}

/// Servers that import `db` from the peer "east" and export everything to all peers.
struct PeeredServers : proxycfg::Inputs {
  PeeredServers() {
    gateway.kind = model::kConnectProxy;
    gateway.peer = "east";
    gateway.address = "10.0.0.1";
    gateway.tagged_addresses = {
        {"wan", {"192.0.2.9", 443}}, {"consul-virtual", {"240.0.0.7", 0}}, {"virtual", {"10.9.9.9", 0}}};
    model::Upstream& db = local.proxy.upstreams.emplace_back();
    db.destination_name = "db";
    db.destination_peer = "east";
    db.local_bind_port = 1;
  }

  model::TrustBundle& add_peer(const std::string& name, const std::string& domain) {
    return bundles.emplace_back(
        model::TrustBundle{domain, name, {new_root()}, "default", {bundles.size(), 0}});
  }
  void add_dialed(const std::string& server_name, const std::vector<std::string>& addresses) {
    auto peering = std::make_shared<model::Peering>();
    peering->peer_server_name = server_name;
    peering->peer_server_addresses = addresses;
    peerings.push_back(peering);
  }

  model::CheckServiceNodes health(const model::ListServiceHealth& query) const {
    auto node = std::make_shared<model::Node>();
    node->datacenter = "dc1";
    node->address = "10.1.1.1";
    auto service =
        std::make_shared<model::ServiceInstance>(query.peer.empty() ? model::ServiceInstance() : gateway);
    service->connect.peer_meta = std::make_shared<model::PeerMeta>(meta);
    service->meta.set("grpc_tls_port", "8503");
    return {{node, service, {}}};
  }

  model::Value local_answer(const model::Query& query) const {
    const auto find = [this](std::string_view kind, std::string_view name) {
      return local.config.entry(kind, name);
    };
    if (const auto* entry = std::get_if<model::GetConfigEntry>(&query))
      return model::ConfigEntries{find(entry->kind, entry->name)};
    if (const auto* chain = std::get_if<model::CompileChain>(&query))
      return model::DiscoveryChains{std::make_shared<model::DiscoveryChain>(
          *model::compile_chain({chain->service, "dc1", "td.consul"}, find))};
    if (const auto* instances = std::get_if<model::ListServiceHealth>(&query)) return health(*instances);
    if (std::holds_alternative<model::GetAuthority>(query)) return model::Authorities{local.config.authority};
    if (std::holds_alternative<model::MatchIntentions>(query)) return model::IntentionLists();
    if (std::holds_alternative<model::ListServices>(query)) return model::ServiceTags();
    return model::Names();
  }

  const proxycfg::Input& read(model::Query query, const std::string&, const std::string&) override {
    proxycfg::Input& input = inputs.emplace_back();
    model::Value value = local_answer(query);
    if (const auto* asked = std::get_if<model::ListTrustBundles>(&query)) {
      model::TrustBundles found;
      for (const model::TrustBundle& bundle : bundles) {
        if (bundle_error.ok() && (asked->peer.empty() || asked->peer == bundle.peer))
          found.insert(found.begin(), std::make_shared<model::TrustBundle>(bundle));
      }
      input = {.error = bundle_error, .peers = proxycfg::check_bundles(found)};
      input.overdue = true;
    } else if (const auto* listed = std::get_if<model::ListPeeredServices>(&query)) {
      value = listed->exported ? exports : imports;
    } else if (std::holds_alternative<model::ListPeerings>(query)) {
      value = peerings;
      input.error = permission_error;
    }
    if (input.error.ok()) input.answer = std::make_shared<model::SharedAnswer>(value);
    return input;
  }

  const proxycfg::Input& leaf(model::LeafQuery query) override {
    proxycfg::Input& input = inputs.emplace_back();
    if (query.mesh_gateway) input.error = permission_error;
    if (input.error.ok()) input.leaf = std::make_shared<model::Leaf>();
    return input;
  }

  Generated generate() {
    proxycfg::Reader reader(*this);
    const proxycfg::Snapshot snapshot =
        proxycfg::build_snapshot({local.build().config->service}, {"dc1"}, reader);
    REQUIRE(reader.complete());
    reported = reader.status();
    return Generated(snapshot);
  }
  std::string trusted_domains() { return generate().listener("public")["trust_domains.name"]; }

  SnapshotBuilder local;
  std::deque<model::TrustBundle> bundles;
  model::TrustBundle& east = add_peer("east", "e.consul");
  model::ServiceInstance gateway;
  model::PeerMeta meta{
      {"db.default.default.us.external.e.consul"}, {"spiffe://e.consul/gateway/mesh/dc/dc1"}, "grpc"};
  model::PeeredServices imports{{"east", "db"}}, exports{{"east", "api"}, {"east", "store"}, {"gone", "api"}};
  model::Peerings peerings;
  Status bundle_error, permission_error, reported;
  std::deque<proxycfg::Input> inputs;
};

TEST_CASE_METHOD(PeeredServers, "an upstream in a peer has the peer's names, protocol and roots") {
  const Generated out = generate();
  CHECK(out.listener("db?peer=east")["route.cluster"] == "db.default.east.external.e.consul");
  CHECK(out.cluster("db")["sni"] == meta.sni[0]);
  CHECK(out.cluster("db")["exact"] == meta.spiffe_ids[0]);
  CHECK(out.cluster("db")["trusted_ca.inline_string"] == base::trim(east.root_pems[0]));
  CHECK(out.cluster("db")["http2_protocol_options"] == "{}");
  CHECK(out.endpoints("db")["socket_address.address"] == "192.0.2.9");
  CHECK(out.warnings.empty());
  meta.protocol = "\n";
  CHECK(generate().listener("db")["filters.name"] == "envoy.filters.network.tcp_proxy");
  gateway.tagged_addresses["wan"].address = "gateway.test";
  CHECK(generate().cluster("db")["type"] == "LOGICAL_DNS");
  local.proxy.mesh_gateway.mode = "local";
  CHECK(generate().endpoints("db")["socket_address.address"] == "10.1.1.1");
}

TEST_CASE_METHOD(PeeredServers, "a malformed gateway address is left out") {
  for (const model::ServiceAddress& address :
       std::vector<model::ServiceAddress>{{"a b", 1}, {"/socket", 1}, {"a.test", 70000}, {"192.0.2.9", -1}}) {
    gateway.tagged_addresses["wan"] = address;
    CHECK(generate().endpoints("db")["address"].empty());
  }
}

TEST_CASE_METHOD(PeeredServers, "names outside the peer's trust domain make its service unavailable") {
  SECTION("a local server name") { meta.sni = {"db.default.dc1.internal.td.consul"}; }
  SECTION("another peer's") { meta.sni = {"db.default.default.us.external.w.consul"}; }
  SECTION("a wildcard") { meta.sni = {"*.external.e.consul"}; }
  SECTION("too long") { meta.sni[0].insert(0, 255, 'a'); }
  SECTION("no server name") { meta.sni.clear(); }
  SECTION("no identity") { meta.spiffe_ids.clear(); }
  SECTION("a local identity") { meta.spiffe_ids.emplace_back("spiffe://td.consul/ns/default/dc/dc1/svc/db"); }
  CHECK(generate().listener("db")["cluster"] == "unavailable~db");
  CHECK(generate().warns(R"(service "db" of peer "east")"));
}

TEST_CASE_METHOD(PeeredServers, "a failover target in a peer has endpoints only while it is trusted") {
  local.proxy.upstreams[0].destination_peer.clear();
  local.entries(
      {R"({"Kind":"service-resolver","Name":"db","Failover":{"*":{"Targets":[{"Peer":"east"}]}}})"});
  CHECK(generate().cluster("failover-target~1")["sni"] == meta.sni[0]);
  bundles.clear();
  CHECK(generate().assignments.size() == 1);
  CHECK(generate().endpoints("failover-target~0")["socket_address.address"] == "10.1.1.1");
}

TEST_CASE_METHOD(PeeredServers, "a bad trust bundle affects only its own peer") {
  model::TrustBundle& west = add_peer("west", "w.consul");
  REQUIRE(trusted_domains() == "td.consul e.consul w.consul");
  SECTION("trust domain") {
    west.trust_domain = GENERATE("TD.consul", "e.consul", "", ".*", "a.external.e.consul");
  }
  SECTION("partition") { west.exported_partition = "("; }
  SECTION("no roots") { west.root_pems = {"text"}; }
  SECTION("a truncated root") { west.root_pems[0].erase(100, 65); }
  SECTION("too many roots") { west.root_pems.resize(33, west.root_pems[0]); }
  CHECK(trusted_domains() == "td.consul e.consul");
  CHECK(generate().warns(R"(peer "west" is not trusted)"));
}

TEST_CASE_METHOD(PeeredServers, "a peer that shares a trust domain adds no root to it") {
  const std::string before = generate().listener("public")["trust_domains"];
  add_peer("twin", "e.consul").root_pems.push_back(east.root_pems[0]);
  CHECK(generate().listener("public")["trust_domains"] == before);
  CHECK(generate().warnings.empty());
}

TEST_CASE("a peer's roots are reduced to well-formed certificates") {
  const std::string root = new_root();
  CHECK(*proxycfg::normalize_peer_roots({root + "-----BEGIN X509 CRL-----\n!", root}) == std::vector{root});
  std::string base64 = root.substr(root.find('\n'), root.find("-----END") - root.find('\n'));
  std::erase(base64, '\n');
  const auto accepts = [&](std::string_view from, std::string_view to) {
    std::string der = *base::decode_base64(base64);
    der.replace(der.find(from), from.size(), to);
    return proxycfg::normalize_peer_roots({"-----BEGIN CERTIFICATE-----" + base::encode_base64(der)}).ok();
  };
  CHECK(accepts("700101", "700228"));
  CHECK_FALSE(accepts("700101", "700230"));
  CHECK_FALSE(accepts("\xa0\x03\x02\x01\x02", "\xa0\x03\x02\x01\x07"));
  CHECK_FALSE(accepts("\x30\x82", std::string_view("\x30\x83\x00", 3)));
  CHECK_FALSE(accepts("root", "r\xef\xbf\xbe"));
}

TEST_CASE_METHOD(PeeredServers, "unreadable trust bundles do not hold back the local configuration") {
  for (const char* reason :
       {"peering must be enabled to use this endpoint", "unknown service x.PeeringService", "timeout"}) {
    bundle_error = model::parse_failure(reason, Code::kUnavailable);
    CHECK(generate().listener("public")["trusted_ca.inline_string"] == "<root>");
    CHECK(reported.ok() == (bundle_error.message() != "timeout"));
  }
}

TEST_CASE_METHOD(PeeredServers, "a transparent proxy gives a peer only its assigned virtual address") {
  local.proxy.upstreams.clear();
  local.proxy.mode = "transparent";
  imports.push_back({"east", "a\nb"});
  CHECK(generate().listener("outbound")["address_prefix"] == "240.0.0.7");
  CHECK(generate().assignments.size() == 1);
  gateway.tagged_addresses["consul-virtual"].address = "198.51.100.1";
  CHECK(generate().listener("outbound")["address_prefix"].empty());
}

TEST_CASE_METHOD(PeeredServers, "a mesh gateway terminates HTTP exports and forwards all else by name") {
  local.service.kind = "mesh-gateway";
  local.entries({R"({"Kind":"service-defaults","Name":"api","Protocol":"http"})"});
  add_peer("west", "w.consul");
  imports.push_back({"west", "db"});
  exports.insert(exports.end(), {{"east", "a*"}, {"east", "Store"}});
  const Generated out = generate();
  const Selection chains = out.listener("default").at("filter_chains");
  CHECK(chains["server_names"] ==
        "store.default.default.east.external.td.consul api.default.default.east.external.td.consul "
        "exported~api *.external.e.consul *.external.w.consul *.dc1.internal.td.consul");
  CHECK(chains.nth(0)["cluster"] == "exported~store");
  CHECK(out.cluster("exported~store")["transport_socket"].empty());
  CHECK(chains.nth(1)["trust_domains.name"] == "e.consul");
  CHECK(chains.nth(1)["forward_client_cert_details"] == "SANITIZE_SET");
  CHECK(chains.nth(2)["cluster"].empty());
  CHECK(out.route("api")["cluster"] == "exported~api");
  CHECK(out.cluster("exported~api")["exact"] == "spiffe://td.consul/ns/default/dc/dc1/svc/api");
  CHECK(out.assignments.at(0).name == meta.sni[0]);
  CHECK(out.assignments.at(0).lists.at(0).peer == "east");
  permission_error = {Code::kPermissionDenied, "denied"};
  CHECK(generate().warns("mesh:write"));
  CHECK(generate().cluster("exported~")["alt_stat_name"] == "exported~store");
}

TEST_CASE_METHOD(PeeredServers, "a mesh gateway carries peering streams, and no peer takes another's name") {
  local.service.kind = "mesh-gateway";
  local.entries({R"({"Kind":"mesh","Peering":{"PeerThroughMeshGateways":true}})"});
  add_dialed("server.dc1.peering.e.consul", {"[::1]:1", "e.test:2", "a b:3", "e.test:70000", "e.test"});
  for (const char* name : {"server.dc1.peering.E.consul", "server.dc1.peering.td.consul", "local_agent", "*"})
    add_dialed(name, {"192.0.2.66:1"});
  CHECK(generate().cluster("")["socket_address.address"] == "::1 e.test 10.1.1.1");
  permission_error = {Code::kPermissionDenied, "denied"};
  CHECK(generate().cluster("server.")["port_value"] == "8503");
  CHECK(reported.message() == "peerings: denied");
}

}  // namespace
}  // namespace discovery::test
