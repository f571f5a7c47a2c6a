#include "tests/unit/frontend/envoy/generated.h"

namespace discovery::test {
namespace {

TEST_CASE("config values are weakly typed, in either spelling") {
  const Generated out(tcp_sidecar());
  const Selection inbound = out.listener("public_listener:127.0.0.1:21001");
  CHECK(inbound["max_connections"] == "7");
  CHECK(inbound["exact_balance"] == "{}");
  CHECK(inbound["access_log.path"] == "access.log access.log");
  CHECK(out.cluster("local_app")["connect_timeout"] == "1.500s");
  CHECK(out.cluster("local_app")["pipe.path"] == "app.sock");
  CHECK(out.listener("legacy:legacy.sock")["mode"] == "416");
  const Selection db = out.cluster("db");
  CHECK(db["thresholds"] == R"({"max_connections":5,"max_pending_requests":0,"max_requests":9})");
  CHECK(db["consecutive_5xx"] == "3");
  CHECK(db["enforcing_consecutive_5xx"] == "0");
  CHECK(db["base_ejection_time"] == "0.001s");
}

TEST_CASE("both ends of a connection verify each other") {
  const Generated out(tcp_sidecar());
  CHECK(out.listener("public")["require_client_certificate"] == "true");
  CHECK(out.listener("public")["trusted_ca.inline_string"] == "<root>");
  CHECK(out.cluster("db")["matcher.exact"] == "spiffe://td.consul/ns/default/dc/dc1/svc/db");
  CHECK(out.cluster("db")["tls_maximum_protocol_version"] == "TLSv1_3");
  CHECK(out.cluster("db")["cipher_suites"] == "ECDHE-ECDSA-AES128-GCM-SHA256");
  CHECK(out.cluster("legacy")["sni"] == "legacy.test");
}

TEST_CASE("endpoints follow health and weights") {
  const Selection db = Generated(tcp_sidecar()).endpoints("db");
  CHECK(db["health_status"] == "HEALTHY HEALTHY UNHEALTHY");
  CHECK(db["load_balancing_weight"] == "128 2 1");
  CHECK(Generated(http_sidecar()).endpoints("v")["health_status"] == "UNHEALTHY HEALTHY");
}

TEST_CASE("failover dials a mesh gateway while the service behind it is healthy") {
  SnapshotBuilder b = tcp_sidecar();
  const Generated out(b);
  CHECK(out.cluster("far")["clusters"] ==
        "failover-target~0~far failover-target~1~far failover-target~2~far");
  CHECK(out.cluster("failover-target~1")["sni"] == "far.default.dc2.internal.td.consul");
  CHECK(out.endpoints("failover-target~1")["socket_address"] ==
        R"({"address":"127.0.0.6","port_value":443})");
  CHECK(out.endpoints("failover-target~1")["health_status"] == "UNHEALTHY");
  b.instance(b.of("far", "dc2"), "127.0.0.9");
  CHECK(Generated(b).endpoints("failover-target~1")["health_status"] == "HEALTHY");
}

TEST_CASE("a peer's service never leads to the local one") {
  const Generated out(tcp_sidecar());
  CHECK(out.endpoints(out.listener("db?peer=other")["cluster"])["address"].empty());
  CHECK(out.warns("peer \"other\""));
}

TEST_CASE("routers and splitters become routes") {
  const Generated out(http_sidecar());
  const Selection shop = out.route("api").at("routes").nth(0), rest = out.route("api").at("routes").nth(2);
  CHECK(out.route("api")["match.prefix"] ==
        "/shop/ /shop /");  // the rewrite to "/" must not double the slash
  CHECK(shop["cluster"] == "shop");
  CHECK(shop["case_sensitive"] == "false");
  CHECK(shop["regex"] == "GET \\d+");
  CHECK(shop["retry_on"] == "reset,connect-failure,retriable-status-codes");
  CHECK(shop["response_headers_to_remove"] == "server");
  CHECK(rest["weight"] == "3333 6667");
  CHECK(rest["request_headers_to_add.value"] == "\"1\"");
  CHECK(rest["cookie.ttl"] == "0s");
  CHECK(out.cluster("v1")["minimum_ring_size"] == "512");
  CHECK(out.cluster("shop")["max_connections"] == "4");
}

TEST_CASE("the public HTTP listener follows the mesh entry") {
  SnapshotBuilder b = http_sidecar();
  CHECK(Generated(b).listener("public")["forward_client_cert_details"] == "APPEND_FORWARD");
  b.entries({R"({"Kind":"mesh","HTTP":{"SanitizeXForwardedClientCert":true}})"});
  const Selection inbound = Generated(b).listener("public");
  CHECK(inbound["forward_client_cert_details"].empty());
  CHECK(inbound["normalize_path"] == "true");
  CHECK(inbound["route.timeout"] == "0s");
}

TEST_CASE("an exposed check admits only the agent, to one path") {
  const Generated out(http_sidecar());
  const Selection check = out.listener("exposed_path_health:127.0.0.1:21500");
  CHECK(check["address_prefix"] == "127.0.0.0 192.0.2.1");
  CHECK(check["match"] == R"({"path":"/health"})");
  CHECK(out.listener("exposed_path_xYZ")["filter_chain_match"].empty());
  CHECK(out.cluster("exposed_cluster_8081")["http2_protocol_options"] == "{}");
}

TEST_CASE("a prepared query accepts the services among its results") {
  const Generated out(grpc_sidecar());
  CHECK(out.listener("prepared_query:near:")["stat_prefix"] == "upstream.prepared_query_near");
  CHECK(out.cluster("near.default.dc1.query")["matcher.exact"] ==
        "spiffe://td.consul/ns/default/dc/dc1/svc/db");
}

TEST_CASE("overrides keep mutual TLS and intentions") {
  const Generated out(overridden_sidecar());
  const Selection inbound = out.listener("own_public");
  CHECK(inbound["require_client_certificate"] == "true true");
  CHECK(inbound["transportSocket"].empty());
  CHECK(inbound["http_filters.name"] == "envoy.filters.http.rbac router");
  CHECK(inbound["normalize_path"] == "true");
  CHECK(inbound["default_filter_chain.filters.name"] == "envoy.filters.network.rbac tcp");
  CHECK(out.listeners.back().origin == "envoy_public_listener_json in the proxy's config");
  CHECK(out.cluster("own_db")["sni"] == "db");
  CHECK(out.endpoints("own_db")["health_status"] == "HEALTHY");
  CHECK(out.listener("db")["cluster"] == "own_db");
  CHECK(out.listener("db")["tracing.value"] == "50");
}

TEST_CASE("a transparent proxy matches each address once") {
  SnapshotBuilder b = transparent_sidecar();
  const Generated out(b);
  CHECK(out.listener("outbound")["server_names"] == "bank.test mail.test");
  CHECK(out.listener("outbound")["filter_disabled.start"] == "443 993");
  CHECK(out.listener("outbound")["default_filter_chain.cluster"] == "original-destination");
  CHECK(out.route("destination.80.~http")["cluster"] == "destination.news-test.news");
  b.config.destinations.clear();
  b.entries({R"({"Kind":"mesh","TransparentProxy":{"MeshDestinationsOnly":true}})"});
  const Selection outbound = Generated(b).listener("outbound_listener:127.0.0.1:15001");
  CHECK(outbound["cluster"] == "db api passthrough~db");
  CHECK(outbound["address_prefix"] == "240.0.0.1 192.0.2.7 240.0.0.2 127.0.0.2 127.0.0.3");
}

TEST_CASE("permissive mode opens only the service's own port") {
  SnapshotBuilder b = transparent_sidecar();
  CHECK(Generated(b).listener("public")["destination_port"] == "8080");
  b.proxy.mode = "direct";
  CHECK(Generated(b).listener("public").at("filter_chains").values.size() == 1);
  CHECK(Generated(b).warns("permissive"));
}

TEST_CASE("failover starts at Envoy's default share of unhealthy instances") {
  CHECK(Generated(tcp_sidecar()).endpoints("failover-target")["overprovisioning_factor"].empty());
}

TEST_CASE("a malformed number gives a warning and the default") {
  SnapshotBuilder b;
  b.proxy.config.json = R"({"local_connect_timeout_ms":"2s","bind_port":70000})";
  const Generated out(b);
  CHECK(out.warns("bind_port"));
  CHECK(out.warns("local_connect_timeout_ms"));
  CHECK(out.cluster("local_app")["connect_timeout"] == "5s");
}

}  // namespace
}  // namespace discovery::test
