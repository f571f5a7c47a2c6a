// An Exporter feeds an Importer, without a network.

#include <random>

#include <catch2/catch.hpp>

#include "lib/cluster/peering/local_cluster.h"
#include "lib/model/config/config_entry.h"
#include "tests/unit/cluster/peering/catalog.h"

namespace discovery::peering {
namespace {

struct Link {
  Link() { reconnect(); }

  void reconnect() {
    source.exporter = std::make_unique<Exporter>("west", "dc1");
    source.exporter->subscribe(ResourceType::kService);
  }
  void export_service(const std::string& name, const std::string& peer = "west") {
    const auto entry = model::parse_config_entry(
        R"({"Kind": "exported-services", "Name": "default", "Services": [{"Name": ")" + name +
        R"(", "Consumers": [{"Peer": ")" + peer + R"("}]}]})");
    REQUIRE(source.apply(model::ConfigEntryCommand{model::ConfigVerb::kSet, *entry}).ok());
  }
  Status receive(const Resource& resource) {
    const Result<Commands> plan = importer.plan(target.snapshot(), target.east(), resource);
    if (!plan.ok()) return plan.status();
    REQUIRE_THAT(target.apply_all(*plan).message(), Catch::Equals(""));
    return target.apply_all(importer.plan_unused_nodes(target.snapshot()));
  }
  /// Returns the number of steps.
  std::size_t flush(std::size_t limit = 10'000) {
    std::size_t steps = 0;
    for (; steps < limit && source.exporter->has_work(); ++steps) {
      if (const auto resource = source.exporter->step(source.snapshot())) {
        sent += resource->payload;
        REQUIRE_THAT(receive(*resource).message(), Catch::Equals(""));
      }
    }
    return steps;
  }
  static std::string summary(const Catalog& catalog, const std::string& service,
                             const std::string& peer = {}) {
    std::string text;
    for (const model::CheckServiceNode& row : instances_of(catalog.snapshot(), service, peer)) {
      text += row.node->name.str() + "/" + row.node->address.str() + "/" + row.service->id.str() + " ";
      for (const model::CheckPtr& check : row.checks) text += check->status + " ";
    }
    return text;
  }

  Catalog source, target;
  Importer importer{target.snapshot(), "east", 100'000};
  std::string sent;
};

TEST_CASE("Imports converge on the exports, however far the stream lags", "[peering]") {
  const unsigned seed = GENERATE(range(1U, 41U));
  CAPTURE(seed);
  std::mt19937 random(seed);
  const auto pick = [&](const std::string& prefix) { return prefix + std::to_string(random() % 3); };
  Link link;
  std::string exported;
  for (int step = 1; step <= 150; ++step) {
    const auto action = random() % 20;
    if (action < 12) {
      // IDs move between services, and nodes are renamed.
      model::RegisterCommand command =
          instance(pick("n"), pick("s"), pick("i"), action % 2 == 0 ? "passing" : "critical");
      command.id = action == 0 ? pick("00000000-0000-0000-0000-00000000000")
                               : "00000000-0000-0000-0000-00000000000" + command.node.substr(1);
      if (action == 1) command.address = pick("192.0.2.1");
      REQUIRE(link.source.apply(command).ok());
    } else if (action < 17) {
      REQUIRE(link.source
                  .apply(model::DeregisterCommand{"", pick("n"), action > 13 ? pick("i") : "",
                                                  action == 13 ? pick("i") : "", ""})
                  .ok());
    } else if (action < 19) {
      exported = action == 17 ? "*" : pick("s");
      link.export_service(exported);
    } else {
      link.reconnect();
    }
    link.flush(random() % 3);
    if (step % 15 != 0) continue;
    link.flush();
    for (const std::string service : {"s0", "s1", "s2"})
      REQUIRE(Link::summary(link.target, service, "east") ==
              (exported == "*" || exported == service ? Link::summary(link.source, service) : ""));
  }
  link.export_service("*", "north");
  link.flush();
  CHECK(link.target.dump("east").empty());
}

TEST_CASE_METHOD(Link, "A change costs one step and one write, and a new stream no write", "[peering]") {
  for (int i = 0; i < 50; ++i)
    REQUIRE(source.apply(instance("n", "s" + std::to_string(i), std::to_string(i))).ok());
  export_service("*");
  flush();
  const Index before = target.index;
  for (const char* status : {"warning", "critical"})
    REQUIRE(source.apply(instance("n", "s7", "7", status)).ok());
  CHECK(flush() == 1);
  CHECK(summary(target, "s7", "east") == "n/192.0.2.1/7 critical ");
  reconnect();
  flush();
  CHECK(target.index == before + 1);
}

TEST_CASE_METHOD(Link, "Check output, servers and withdrawn services are not sent", "[peering]") {
  model::RegisterCommand web = instance("n", "web", "web");
  web.checks[0].output = "private";
  REQUIRE(source.apply_all({web, instance("n", "consul", "private-server")}).ok());
  export_service("*");
  flush();
  REQUIRE(source.apply(instance("n", "web", "private-instance")).ok());
  export_service("consul");
  flush();
  CHECK_THAT(sent, Catch::Contains("web:overall-check") && !Catch::Contains("private"));
}

TEST_CASE_METHOD(Link, "Unacceptable resources are rejected whole", "[peering]") {
  const auto refusal = [&](const std::function<void(model::ServiceInstance&)>& change,
                           std::size_t copies = 1) {
    auto node = std::make_shared<model::Node>();
    auto service = std::make_shared<model::ServiceInstance>();
    node->name = service->name = service->id = "web";
    change(*service);
    return receive({ResourceType::kService, "web",
                    encode_instances(model::CheckServiceNodes(copies, {node, service, {}}))})
        .message();
  };
  const Index before = target.index;
  CHECK_THAT(refusal([](auto& service) { service.name = "db"; }), Catch::Contains("another service"));
  CHECK_THAT(refusal([](auto& service) { service.kind = "mesh-gateway"; }), Catch::Contains("neither"));
  CHECK_THAT(refusal([](auto& service) { service.id = ""; }), Catch::Contains("no node or ID"));
  CHECK_THAT(refusal([](auto& service) { service.address = "\xff"; }), Catch::Contains("UTF-8"));
  CHECK_THAT(refusal([](auto& service) { service.tags.resize(5000); }), Catch::Contains("too many fields"));
  CHECK_THAT(refusal([](auto&) {}, 200), Catch::Contains("exceed the limit"));
  CHECK_THAT(receive({ResourceType::kTrustBundle, "", encode_bundle({"a.consul", "", {}, "", {}})}).message(),
             Catch::Contains("no root"));
  CHECK_THAT(receive({ResourceType::kServerAddresses, "", ""}).message(), Catch::Contains("empty"));
  CHECK_THAT(receive({ResourceType::kServerAddresses, "", encode_names({"/run/a.sock:1"})}).message(),
             Catch::Contains("not a valid"));
  CHECK(target.index == before);

  CHECK(refusal([](auto& service) { service.peer = "north"; }).empty());
  CHECK(summary(target, "web", "east") == "web//web ");
  CHECK(target.dump("north").empty());
}

}  // namespace
}  // namespace discovery::peering
