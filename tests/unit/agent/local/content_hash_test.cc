#include "lib/agent/local/content_hash.h"

#include <memory>
#include <string>

#include <catch2/catch.hpp>

#include "lib/model/catalog/records.h"

namespace discovery::agent {
namespace {

using model::ConnectProxy;
using model::ServiceInstance;

// The values are those of hashstructure.Hash(api.AgentService{...}, nil) in Go, of the same fields.

ServiceInstance foo() {
  ServiceInstance service;
  service.id = "foo";
  service.name = "foo";
  service.tags = {"bar", "baz"};
  service.port = 8000;
  return service;
}

TEST_CASE("The content hash of a service is that of Consul's agents", "[agent]") {
  ServiceInstance service = foo();
  CHECK(content_hash(service) == "3e352f348d44f7eb");

  service.tags = {"baz", "bar"};
  CHECK(content_hash(service) == "36f9d47134c80d58");

  service = foo();
  service.meta = {{"version", "2"}, {"rack", "a"}};
  service.address = "10.0.0.1";
  service.tagged_addresses = {{"lan_ipv4", {"10.0.0.1", 8000}}, {"wan_ipv4", {"10.0.0.1", 8000}}};
  service.enable_tag_override = true;
  service.weights = {10, 0};
  CHECK(content_hash(service) == "4c951f51afb8a52c");

  service = foo();
  service.socket_path = "/run/foo";
  service.port = 0;
  service.connect.native = true;
  CHECK(content_hash(service) == "28f890f74b0a5d69");
}

TEST_CASE("The content hash of a proxy covers what it stands for", "[agent]") {
  ServiceInstance service;
  service.kind = "connect-proxy";
  service.id = "foo-proxy";
  service.name = "foo-proxy";
  service.port = 20000;
  ConnectProxy proxy;
  proxy.destination_service_name = "foo";
  service.proxy = std::make_shared<const ConnectProxy>(proxy);
  CHECK(content_hash(service) == "9dd726ef5590da3a");

  const std::string config = R"({"a":1,"b":[true,null,"x",{"y":1.5}],"c":{}})";
  proxy.destination_service_id = "foo-1";
  proxy.local_service_address = "127.0.0.1";
  proxy.local_service_port = 8000;
  proxy.mode = "transparent";
  proxy.transparent_proxy = {.outbound_listener_port = 15001, .dialed_directly = true};
  proxy.config = {config};
  proxy.upstreams.resize(2);
  proxy.upstreams[0].destination_type = "service";
  proxy.upstreams[0].destination_name = "db";
  proxy.upstreams[0].local_bind_port = 9191;
  proxy.upstreams[0].config = {config};
  proxy.upstreams[0].mesh_gateway.mode = "local";
  proxy.upstreams[1].destination_type = "prepared_query";
  proxy.upstreams[1].destination_name = "geo";
  proxy.upstreams[1].local_bind_address = "127.0.0.2";
  proxy.upstreams[1].local_bind_port = 9192;
  proxy.mesh_gateway.mode = "remote";
  proxy.expose.checks = true;
  proxy.expose.paths = {{.listener_port = 1,
                         .path = "/h",
                         .local_path_port = 2,
                         .protocol = "http",
                         .parsed_from_check = true}};
  proxy.access_logs = {.enabled = true,
                       .disable_listener_logs = true,
                       .type = "file",
                       .path = "/l",
                       .json_format = "{}",
                       .text_format = "t"};
  service.proxy = std::make_shared<const ConnectProxy>(proxy);
  CHECK(content_hash(service) == "24edd5314b07f09e");
}

}  // namespace
}  // namespace discovery::agent
