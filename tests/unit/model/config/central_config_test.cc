#include "lib/model/config/central_config.h"

#include <memory>
#include <string>

#include <catch2/catch.hpp>

#include "tests/support/config_entries.h"

namespace discovery::model {
namespace {

ServiceInstance proxy_of_web() {
  ServiceInstance instance;
  instance.kind = kConnectProxy;
  instance.id = instance.name = "web-px";
  ConnectProxy proxy;
  proxy.destination_service_name = "web";
  proxy.config.json = R"({"x":2})";
  proxy.upstreams.resize(2);
  proxy.upstreams[0].destination_name = "db";
  proxy.upstreams[1].destination_name = "api";
  proxy.upstreams[1].config.json = R"({"connect_timeout_ms":1})";
  instance.proxy = std::make_shared<const ConnectProxy>(std::move(proxy));
  return instance;
}

TEST_CASE("A proxy says what it says itself, and then what the entries say of its service and of all",
          "[config]") {
  const test::ConfigEntryList entries{
      R"({"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http", "x": 1},
          "Mode": "transparent", "MeshGateway": {"Mode": "local"}, "Expose": {"Checks": true}})",
      R"({"Kind": "service-defaults", "Name": "web", "Protocol": "grpc", "MeshGateway": {"Mode": "remote"},
          "MaxInboundConnections": 7,
          "UpstreamConfig": {"Defaults": {"ConnectTimeoutMs": 5},
                             "Overrides": [{"Name": "db", "Protocol": "tcp", "Limits": {"MaxConnections": 3}}]}})"};
  const ServicePtr merged = merge_central_config(proxy_of_web(), entries.finder());
  const ConnectProxy& proxy = *merged->proxy;
  CHECK(proxy.config.json == R"({"max_inbound_connections":7,"protocol":"grpc","x":2})");
  CHECK(proxy.mode == "transparent");
  CHECK(proxy.mesh_gateway.mode == "remote");
  CHECK(proxy.expose.checks);
  REQUIRE(proxy.upstreams.size() == 3);
  CHECK(proxy.upstreams[0].config.json ==
        R"({"connect_timeout_ms":5,"limits":{"MaxConnections":3},"protocol":"tcp"})");
  CHECK(proxy.upstreams[1].config.json == R"({"connect_timeout_ms":1,"protocol":"http"})");
  CHECK(proxy.upstreams[1].mesh_gateway.mode == "remote");
  CHECK(proxy.upstreams[2].destination_name == "*");
  CHECK(proxy.upstreams[2].centrally_configured);
  CHECK(proxy.upstreams[2].config.json == R"({"connect_timeout_ms":5,"mesh_gateway":{"Mode":"remote"}})");
}

TEST_CASE("Where no entry says anything a proxy stays as it was registered", "[config]") {
  const ServiceInstance registered = proxy_of_web();
  const ServicePtr merged = merge_central_config(registered, test::ConfigEntryList{}.finder());
  CHECK(*merged->proxy == *registered.proxy);
}

}  // namespace
}  // namespace discovery::model
