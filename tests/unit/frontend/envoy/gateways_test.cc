#include "tests/unit/frontend/envoy/generated.h"

namespace discovery::test {
namespace {

TEST_CASE("ingress services inherit TLS settings and limits") {
  const Generated out(ingress_gateway());
  CHECK(out.listener("db:127.0.0.1:8001")["certificate_chain.inline_string"] == "<certificate edge>");
  CHECK(out.listener("http:127.0.0.1:8002")["transport_socket"].empty());
  CHECK(out.route("8002")["domains"] == "web.ingress.* web.ingress.*:8002");
  const Selection secure = out.listener("http:127.0.0.1:8003");
  CHECK(secure["route_config_name"] == "8003_shop 8003");
  CHECK(secure["tls_certificate_sds_secret_configs.name"] == "shop any");
  CHECK(secure["cluster_name"] == "sds sds");
  CHECK(secure["tls_minimum_protocol_version"] == "TLSv1_2 TLSv1_2");
  CHECK(out.cluster("api")["thresholds"] == R"({"max_connections":3,"max_pending_requests":20})");
  CHECK(out.cluster("api")["consecutive_5xx"] == "4");
}

TEST_CASE("an API gateway tries specific rules first, and multiplies weights") {
  const Selection routes = Generated(api_gateway()).route("8001");
  CHECK(routes["name"].starts_with("8001 front-web-9b9265b"));
  CHECK(routes["match.prefix"] == "/private / /");
  CHECK(routes.at("routes").nth(1)["rbac.metadata.exact"] == "local");
  CHECK(routes.at("routes").nth(2)["rbac"].empty());
  CHECK(routes["weight"] == "25 15 60");
}

TEST_CASE("an API gateway selects certificates by name, and never falls back to plain text") {
  SnapshotBuilder b = api_gateway();
  const Selection secure = Generated(b).listener("db:127.0.0.1:8002");
  CHECK(secure["server_names"] == "one.test shared.test *.two.test");
  CHECK(secure["certificate_chain.inline_string"] ==
        "<certificate one> <certificate two> <certificate front>");
  b.config.entries.erase({"inline-certificate", "two"});
  CHECK(Generated(b).listener("")["port_value"] == "8001");
}

TEST_CASE("an API gateway refuses external authorization") {
  SnapshotBuilder b = api_gateway();
  b.entries({R"({"Kind":"http-route","Name":"main",
      "Rules":[{"Filters":{"ExtAuthz":{"Enabled":true}},"Services":[{"Name":"api"}]}]})"});
  check_refused(b, "ExtAuthz");
}

TEST_CASE("a terminating gateway stands in for each linked service") {
  SnapshotBuilder b = terminating_gateway();
  const Generated out(b);
  const Selection listener = out.listener("default:");
  CHECK(listener["server_names"] == "api db destination.127-0-0-9.bank v1.api");
  CHECK(listener["certificate_chain.inline_string"] ==
        "<certificate api> <certificate db> <certificate bank> <certificate api>");
  CHECK(listener["rules.action"] == "DENY DENY DENY DENY");
  CHECK(out.endpoints("api")["socket_address.address"] == "127.0.0.2");
  CHECK(out.cluster("db")["type"] == "STRICT_DNS");
  CHECK(out.cluster("db")["socket_address.address"] == "localhost");
  CHECK(out.cluster("db")["filename"] == "ca.pem client.pem key.pem");
  CHECK(out.route("api")["auto_host_rewrite"] == "true");
  b.entries({R"({"Kind":"terminating-gateway","Name":"exit",
      "Services":[{"Name":"*","DisableAutoHostRewrite":true}]})"});
  CHECK(Generated(b).route("api")["auto_host_rewrite"].empty());
}

TEST_CASE("a mesh gateway forwards only server names of the mesh") {
  const Generated out(mesh_gateway());
  CHECK(out.listener("")["socket_address.address"] == "127.0.0.1 127.0.0.8 127.0.0.7");
  const Selection chains = out.listener("default").at("filter_chains");
  CHECK(chains.nth(0)["cluster"] == "dc2.internal.td.consul");
  CHECK(chains.nth(2)["server_names"] == "*.dc1.internal.td.consul");
  CHECK(chains.nth(3)["name"] == "envoy.filters.network.tcp_proxy");
  CHECK(out.cluster("dc2")["keepalive_time"] == "60");
  CHECK(out.cluster("dc3")["type"] == "LOGICAL_DNS");
  CHECK(out.cluster("db")["tcp_keepalive"].empty());
}

TEST_CASE("statistics of a TCP listener with TLS are named after the certificate") {
  CHECK(Generated(api_gateway()).listener("db:127.0.0.1:8002")["stat_prefix"] ==
        "ingress_upstream_one ingress_upstream_two ingress_upstream_default");
}

TEST_CASE("ingress and API gateways start no traces") {
  for (SnapshotBuilder b : {ingress_gateway(), api_gateway()}) {
    b.proxy.config.json = envoy::Json{{"envoy_listener_tracing_json", R"({"verbose":true})"}}.text();
    CHECK(Generated(b).listener("http:").nth(0)["tracing"] == R"({"random_sampling":{}})");
  }
}

TEST_CASE("only terminating and mesh gateways keep panic mode") {
  CHECK(Generated(terminating_gateway()).cluster("")["healthy_panic_threshold"].empty());
  CHECK(Generated(mesh_gateway()).cluster("")["healthy_panic_threshold"].empty());
  CHECK(Generated(ingress_gateway()).cluster("api")["healthy_panic_threshold"] == "{}");
}

}  // namespace
}  // namespace discovery::test
