// What Consul's web interface asks.

#include <memory>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/model/mesh/topology.h"
#include "tests/unit/frontend/http/fakes.h"

namespace discovery::http {
namespace {

using testing::World;

model::CheckPtr check(std::string id, std::string_view status, std::string service = {}) {
  auto made = std::make_shared<model::HealthCheck>();
  made->node = "n1";
  made->check_id = id;
  made->name = id;
  made->status = status;
  made->service_id = service;
  return made;
}

std::shared_ptr<model::Node> ui_node(std::string name) {
  auto made = std::make_shared<model::Node>();
  made->name = name;
  made->address = "10.0.0.1";
  made->datacenter = "dc1";
  return made;
}

std::shared_ptr<model::ServiceInstance> service(std::string name, std::string id) {
  auto made = std::make_shared<model::ServiceInstance>();
  made->name = name;
  made->id = id;
  return made;
}

/// web on two nodes, and a proxy of it that leads to db.
model::CheckServiceNodes mesh() {
  const auto web = service("web", "web1");
  web->tags = {"b", "a"};
  web->meta.set("external-source", "kubernetes");
  const auto proxy = service("web-px", "px");
  proxy->kind = "connect-proxy";
  auto leads = std::make_shared<model::ConnectProxy>();
  leads->destination_service_name = "web";
  leads->upstreams.resize(1);
  leads->upstreams[0].destination_name = "db";
  proxy->proxy = leads;
  return {{ui_node("n1"), web, {check("alive", "passing"), check("http", "critical", "web1")}},
          {ui_node("n2"), service("web", "web2"), {}},
          {ui_node("n1"), proxy, {check("alive", "passing"), check("px", "warning", "px")}},
          {ui_node("n2"), service("db", "db"), {}}};
}

}  // namespace

TEST_CASE("services are summed up, with what their proxies say") {
  World world;
  world.backend.next = testing::answer(mesh(), 22);
  const auto shown = world.ask("/v1/internal/ui/services");
  CHECK(world.backend.last_query<model::ListServiceHealth>().role == model::ServiceRole::kAny);
  CHECK(shown->header("X-Consul-Index") == "22");
  CHECK(shown->header("X-Consul-Effective-Consistency") == "-");
  CHECK(
      shown->body().find(
          R"({"Name":"web","Datacenter":"dc1","Tags":["a","b"],"Nodes":["n1","n2"],"ExternalSources":["kubernetes"],)"
          R"("InstanceCount":2,"ChecksPassing":1,"ChecksWarning":1,"ChecksCritical":1,"GatewayConfig":{},)"
          R"("TransparentProxy":false,"ConnectNative":false,"ConnectedWithProxy":true,"ConnectedWithGateway":false})") !=
      std::string::npos);
  CHECK(world.backend.last_query<model::ListServiceHealth>().peer == model::kAllClusters);
  auto imported = std::make_shared<model::ServiceInstance>(*service("web", "web1"));
  imported->peer = "east";
  world.backend.next = testing::answer(model::CheckServiceNodes{{ui_node("n1"), imported, {}}}, 23);
  CHECK(world.ask("/v1/internal/ui/services?peer=east")->body().find(R"("PeerName":"east")") !=
        std::string::npos);
  CHECK(world.backend.last_query<model::ListServiceHealth>().peer == "east");
}

TEST_CASE("whom a service speaks to is shown with what intentions say") {
  World world;
  auto topology = std::make_shared<model::Topology>();
  topology->protocol = "http";
  topology->upstreams.instances = mesh();
  topology->upstreams.by_name["web"] = {"proxy-registration", {.allowed = true, .default_allow = true}};
  topology->upstreams.by_name["split"] = {std::string(model::kRoutingSource)};
  const model::Topologies rows{std::move(topology)};
  world.backend.next = testing::answer(rows, 22);
  const auto web = world.ask("/v1/internal/ui/service-topology/web?kind=");
  world.env.run_posted();
  const auto& asked = world.backend.last_query<model::GetTopology>();
  CHECK(asked.service == "web");
  CHECK(asked.default_allow);
  CHECK(web->header("X-Consul-Index") == "22");
  CHECK(web->body().starts_with(R"({"Protocol":"http","TransparentProxy":false,"Upstreams":[{"Name":"db",)"));
  CHECK(
      web->body().find(R"("Source":"proxy-registration","Intention":{"Allowed":true,"HasPermissions":false,)"
                       R"("ExternalSource":"","HasExact":false,"DefaultAllow":true}},{"Name":"split",)") !=
      std::string::npos);
  CHECK(web->body().ends_with(R"("Downstreams":[],"FilteredByACLs":false})"));
  CHECK(world.ask("/v1/internal/ui/service-topology/web")->body() == "Missing service kind");
  CHECK(world.ask("/v1/internal/ui/service-topology/web?kind=zz")->body() ==
        "Unsupported service kind \"zz\"");
  CHECK(world.ask("/v1/internal/ui/service-topology/")->body() == "Missing service name");
}

TEST_CASE("an ingress gateway shows where it offers services") {
  World world;
  model::GatewayService row;
  row.service = "web";
  row.port = 8080;
  auto named = std::make_shared<model::GatewayService>(row);
  named->hosts = {"a.example.", "b.example"};
  row.service = "api";
  const model::GatewayInstances rows{{std::move(named), {}},
                                     {std::make_shared<model::GatewayService>(row), {}}};
  world.backend.next = testing::answer(rows, 7);
  const auto shown = world.ask("/v1/internal/ui/gateway-services-nodes/gw");
  world.env.run_posted();
  CHECK(shown->body().find(R"("GatewayConfig":{"Addresses":["a.example:8080","b.example:8080"]})") !=
        std::string::npos);
  CHECK(shown->body().find(R"("Name":"api")") != std::string::npos);
}

TEST_CASE("nodes are shown with all that is on them") {
  World world;
  const model::NodeDetails rows = {{ui_node("n1"),
                                    {service("web", "web1")},
                                    {check("alive", "passing"), check("http", "warning", "web1")}}};
  world.backend.next = testing::answer(rows, 9);
  const auto all = world.ask("/v1/internal/ui/nodes?filter=Node==n1");
  CHECK(world.backend.last_read().filter == "Node==n1");
  CHECK(
      all->body().find(
          R"([{"ID":"","Node":"n1","Address":"10.0.0.1","TaggedAddresses":null,"Meta":null,"Services":[{"ID":"web1")") ==
      0);
  CHECK(all->body().find(R"("Tags":null)") != std::string::npos);
  world.backend.next = testing::answer(rows, 9);  // its bytes are kept with an answer
  const auto one = world.ask("/v1/internal/ui/node/n1");
  CHECK(world.backend.last_query<model::ListNodeDetails>().node == "n1");
  CHECK(one->body().find(R"({"ID":"","Node":"n1")") == 0);
  world.backend.next = testing::answer(rows, 9);
  const auto overview = world.ask("/v1/internal/ui/catalog-overview");
  CHECK(overview->header("X-Consul-Index") == "-");
  CHECK(overview->body() == R"({"Nodes":[{"Total":1,"Passing":1,"Warning":0,"Critical":0}],)"
                            R"("Services":[{"Name":"web","Total":1,"Passing":0,"Warning":1,"Critical":0}],)"
                            R"("Checks":[{"Name":"alive","Total":1,"Passing":1,"Warning":0,"Critical":0},)"
                            R"({"Name":"http","Total":1,"Passing":0,"Warning":1,"Critical":0}]})");

  world.backend.next = testing::answer(model::NodeDetails{}, 9);
  const auto missing = world.ask("/v1/internal/ui/node/nope");
  CHECK(missing->status() == 404);
  CHECK(missing->header("X-Consul-Index") == "-");
  CHECK(missing->body().empty());
  CHECK(world.ask("/v1/internal/ui/node/")->body() == "Missing node name");
}

TEST_CASE("what there is nothing of in the mesh") {
  World world;
  const auto ask = [&](const char* target, auto rows) {
    world.backend.next = testing::answer(std::move(rows), 0);
    auto kept = world.ask(target);
    world.env.run_posted();
    return kept;
  };
  CHECK(ask("/v1/internal/ui/gateway-services-nodes/gw", model::GatewayInstances())->body() == "[]");
  CHECK(ask("/v1/internal/ui/gateway-intentions/gw", model::Intentions())->header("X-Consul-Index") == "1");
  CHECK(ask("/v1/internal/ui/exported-services?peer=east", model::Names())->body() == "[]");
  const auto exported = world.ask("/v1/internal/ui/exported-services");
  CHECK(exported->status() == 500);
  CHECK(exported->body() == "must provide PeerName");
  CHECK(world.ask("/v1/internal/ui/metrics-proxy/x")->body() == "UI is not enabled");
}

}  // namespace discovery::http
