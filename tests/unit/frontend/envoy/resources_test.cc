#include <set>

#include "tests/unit/frontend/envoy/generated.h"

namespace discovery::test {
namespace {

TEST_CASE("resources refer only to resources that exist") {
  for (const auto& [name, snapshot] : envoy_fixtures()) {
    INFO(name);
    const Generated out(snapshot);
    std::set<std::string> clusters{""}, needed, provided;
    for (const auto& cluster : out.clusters) {
      clusters.insert(cluster.name);
      needed.insert(cluster.children.begin(), cluster.children.end());
    }
    for (const auto& listener : out.listeners)
      needed.insert(listener.children.begin(), listener.children.end());
    for (const auto& assignment : out.assignments) provided.insert(assignment.name);
    for (const auto& routes : out.routes) provided.insert(routes.name);
    CHECK(needed == provided);
    for (const Selection& all : {out.listener(""), out.routes.empty() ? Selection() : out.route("")}) {
      for (const char* path : {"cluster", "weighted_clusters.name"}) {
        for (const hcl::Value& used : all.at(path).values) CHECK(clusters.contains(*used.as_string()));
      }
    }
    CHECK(out.depend_on_instances ==
          std::set<std::string>{"grpc", "transparent", "terminating", "mesh"}.contains(name));
  }
}

TEST_CASE("a setting that cannot be honoured is refused by name") {
  SnapshotBuilder b;
  for (const auto& [key, value] : std::vector<std::pair<std::string, std::string>>{
           {"envoy_local_cluster_json", "{"},
           {"envoy_local_cluster_json", "[]"},
           {"envoy_public_listener_json", R"({"@type":"x/envoy.api.v2.Listener"})"},
           {"envoy_public_listener_json", R"({"filter_chains":{}})"},
           {"envoy_public_listener_json", R"({"filter_chains":[],"filterChains":[{}]})"}}) {
    b.proxy.config.json = envoy::Json{{key, value}}.text();
    check_refused(b, key);
  }
  b.proxy.config = {};
  b.upstream("db", 1, R"({"passive_health_check":{"interval":"soon"}})");
  check_refused(b, R"(interval in passive_health_check in the config of upstream "db")");
  b.config.upstreams[0].targets.clear();
  CHECK_FALSE(b.config.upstreams[0].is_well_formed());
}

TEST_CASE("a required extension is refused, and an optional one is reported") {
  SnapshotBuilder b;
  b.proxy.envoy_extensions.emplace_back().name = "builtin/lua";
  CHECK(Generated(b).warns("builtin/lua"));
  b.proxy.envoy_extensions[0].required = true;
  check_refused(b, "builtin/lua");

  SnapshotBuilder caller;
  caller.entries({R"({"Kind":"service-defaults","Name":"db",
      "EnvoyExtensions":[{"Name":"builtin/lua","Required":true}]})"});
  caller.upstream("db", 1);
  CHECK(Generated(caller).warnings.empty());
}

TEST_CASE("a gRPC client gets weights as localities, and failover as priorities") {
  const Generated out(grpc_client());
  CHECK(out.listener("api")["api_listener.route_config_name"] == "api");
  CHECK(out.cluster("")["transport_socket"].empty());
  const Selection localities = out.endpoints("api").at("endpoints");
  CHECK(localities.nth(0)["socket_address.address"] == "127.0.0.3 127.0.0.4");
  CHECK(localities.nth(0)["load_balancing_weight"] == "1 1 2");
  CHECK(localities.nth(1)["load_balancing_weight"] == "6 6");
  CHECK(out.endpoints("down")["priority"] == "0 1 1");
  CHECK(out.route("down")["max_stream_duration.max_stream_duration"] == "3s");
  CHECK(out.route("split")["weight"] == "25 75");
  CHECK(out.cluster("sticky")["lb_policy"] == "RING_HASH");
}

}  // namespace
}  // namespace discovery::test
