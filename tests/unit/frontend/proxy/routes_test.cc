#include "lib/frontend/proxy/routes.h"

#include <catch2/catch.hpp>

#include "lib/model/mesh/discovery_chain.h"

namespace discovery::proxy {
namespace {

proxycfg::InstancesPtr one_instance(const std::string& datacenter, const std::string& host) {
  auto node = std::make_shared<model::Node>();
  node->datacenter = datacenter;
  node->address = host;
  auto service = std::make_shared<model::ServiceInstance>();
  service->port = 1;
  service->tagged_addresses["wan"] = {"wan." + host, 2};
  return std::make_shared<model::CheckServiceNodes>(1, model::CheckServiceNode{node, service, {}});
}

TEST_CASE(
    "another datacenter is dialed at its WAN address or through a gateway, with the target's identity") {
  const proxycfg::InstanceKey db{.service = "db"}, gateways{.datacenter = "dc1"};
  proxycfg::Snapshot snapshot{
      std::make_shared<proxycfg::ProxyConfig>(proxycfg::ProxyConfig{.datacenter = "dc1"}),
      {{db, one_instance("dc2", "db")}, {gateways, one_instance("dc1", "gateway")}}};
  proxycfg::Upstream upstream;
  upstream.chain = std::make_shared<model::DiscoveryChain>(
      *model::compile_chain({"db", "dc2", "x.consul"}, [](auto, auto) { return nullptr; }));
  const std::string id = upstream.chain->targets.begin()->first;
  upstream.targets[id] = db;
  Warnings warnings;
  EndpointCache cache;
  const auto target = [&] {
    return resolve_routes(snapshot, upstream, {}, "db", warnings, cache)->at(0).targets.at(0);
  };
  CHECK(target().endpoints->at(0)->address == "wan.db");
  upstream.gateways[id] = gateways;
  CHECK(target().sni == "db.default.dc2.internal.x.consul");
  CHECK(*target().endpoints->at(0) ==
        Instance{.name = "db", .datacenter = "dc2", .address = "gateway", .port = 1});
  snapshot.instances[gateways] = std::make_shared<model::CheckServiceNodes>();
  CHECK(target().endpoints->empty());
  CHECK(warnings.size() == 1);
}

TEST_CASE("endpoints are kept between snapshots, and a warning lasts as long as its instance") {
  const proxycfg::InstanceKey db{.service = "db"};
  proxycfg::Snapshot snapshot{
      std::make_shared<proxycfg::ProxyConfig>(proxycfg::ProxyConfig{.datacenter = "dc1"})};
  proxycfg::Upstream upstream;
  upstream.chain = std::make_shared<model::DiscoveryChain>(
      *model::compile_chain({"db", "dc1", "x.consul"}, [](auto, auto) { return nullptr; }));
  upstream.targets[upstream.chain->targets.begin()->first] = db;
  EndpointCache cache;
  Warnings warnings;
  const auto endpoints = [&](model::CheckServiceNodes rows) {
    snapshot.instances[db] = std::make_shared<const model::CheckServiceNodes>(std::move(rows));
    warnings.clear();
    const auto routes = resolve_routes(snapshot, upstream, {}, "db", warnings, cache);
    cache.sweep();
    return *routes->at(0).targets.at(0).endpoints;
  };
  const model::CheckServiceNode first = one_instance("dc1", "a")->front(),
                                second = one_instance("dc1", "b")->front();
  const model::CheckServiceNode socket = one_instance("dc1", "/run/db.sock")->front();
  const Instances before = endpoints({first});
  CHECK(endpoints({first, second}).at(0) == before.at(0));
  CHECK(endpoints({first, socket, second}).size() == 2);
  CHECK(warnings.size() == 1);
  CHECK(endpoints({first, socket}) == before);
  CHECK(warnings.size() == 1);
  CHECK(endpoints({first}).size() == 1);
  CHECK(warnings.empty());
  cache.sweep();
  CHECK(cache.entries.empty());
}

}  // namespace
}  // namespace discovery::proxy
