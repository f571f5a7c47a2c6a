#include "lib/agent/proxycfg/catalog_proxy.h"
#include "lib/agent/proxycfg/manager.h"
#include "lib/agent/proxycfg/shared_watches.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/mesh/discovery_chain.h"
#include "tests/support/config_entries.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

constexpr std::string_view kWebProxy =
    R"({"Kind": "connect-proxy", "Service": "web-proxy", "Port": 1, "Proxy": {
    "DestinationServiceName": "web", "DestinationServiceID": "web",
    "Upstreams": [{"DestinationName": "db", "LocalBindPort": 2}]}})";
constexpr std::string_view kNativeDb = R"({"Service": "db", "Port": 3, "Connect": {"Native": true}})";

model::ServiceInstance instance_from(std::string_view json) {
  model::ServiceInstance service;
  REQUIRE(codec::from_json(json, service).ok());
  return service;
}

/// One server and a client agent.
struct MeshFleet : Fleet {
  explicit MeshFleet(Adjust adjust = {}) : Fleet(5, 1, std::move(adjust)) {
    await_leader();
    world.run_for(10s);
  }
  model::LocalAgent& local() { return *agent(client).parts().local; }
  proxycfg::Manager& manager() { return *agent(client).parts().mesh; }

  void register_json(std::string_view json, const std::vector<model::CheckSpec>& checks = {}) {
    REQUIRE(wait_for(local().register_service({instance_from(json), checks, {}}, {})).ok());
  }
  void write_entry(std::string_view json, model::ConfigVerb verb = model::ConfigVerb::kSet) {
    REQUIRE(wait_for(backend(0).apply(model::ConfigEntryCommand{verb, test::config_entry(json)}, {})).ok());
    world.run_for(1s);
  }
  std::string proxy_config() {
    return wait_for(local().service("web-proxy", {}, {}, {}))->service->proxy->config.json;
  }

  const std::size_t client = add("c1");
};

struct SnapshotRecorder final : proxycfg::Observer {
  SnapshotRecorder(MeshFleet& fleet, std::string_view json, std::string token = {})
      : watch(fleet.manager().watch(
            {std::make_shared<model::ServiceInstance>(instance_from(json)), std::move(token)}, *this)) {
    fleet.world.run_for(10s);
  }
  void on_snapshot(const proxycfg::SnapshotPtr& snapshot) override { latest = snapshot; }
  void on_status(const Status& now) override { status = now; }
  proxycfg::InstancesPtr instances() const {
    REQUIRE(latest);
    REQUIRE(latest->instances.size() == 1);
    return latest->instances.begin()->second;
  }

  proxycfg::SnapshotPtr latest;
  Status status;
  std::unique_ptr<proxycfg::ProxyWatch> watch;
};

TEST_CASE("proxies share watches and instance lists, and release them", "[proxycfg]") {
  MeshFleet fleet;
  SnapshotRecorder first(fleet, kWebProxy);
  const std::size_t watches = fleet.manager().shared_watches().size();
  SnapshotRecorder second(fleet, kWebProxy);
  CHECK(fleet.manager().shared_watches().size() == watches);
  CHECK(first.instances()->empty());

  fleet.register_json(kNativeDb);
  fleet.world.run_for(1s);
  CHECK(first.instances()->size() == 1);
  CHECK(first.instances() == second.instances());

  const proxycfg::SnapshotPtr before = first.latest;
  REQUIRE(fleet.wait_for(fleet.local().set_service_maintenance("db", true, {}, {})).ok());
  fleet.world.run_for(1s);
  CHECK(first.latest != before);
  CHECK(first.latest->config == before->config);

  fleet.write_entry(R"({"Kind": "service-resolver", "Name": "db", "Redirect": {"Service": "other"}})");
  CHECK(first.instances()->empty());
  CHECK(fleet.manager().shared_watches().size() == watches);
  first.watch.reset();
  second.watch.reset();
  CHECK(fleet.manager().shared_watches().size() == 0);
}

TEST_CASE("an outage keeps the last snapshot and produces no partial one", "[proxycfg]") {
  MeshFleet fleet;
  fleet.register_json(kNativeDb);
  SnapshotRecorder running(fleet, kWebProxy);
  fleet.crash(0);
  SnapshotRecorder starting(fleet, kNativeDb);
  fleet.world.run_for(30s);
  CHECK(running.instances()->size() == 1);
  CHECK_FALSE(starting.latest);
  CHECK_FALSE(starting.status.ok());
  fleet.restart(0);
  CHECK(fleet.eventually([&] { return starting.latest && starting.status.ok(); }, 2min));
}

TEST_CASE("an unreachable failover datacenter does not hold back a snapshot", "[proxycfg]") {
  MeshFleet fleet;
  fleet.write_entry(
      R"({"Kind": "service-resolver", "Name": "db", "Failover": {"*": {"Datacenters": ["gone"]}}})");
  const SnapshotRecorder proxy(fleet, kWebProxy);
  REQUIRE(proxy.latest);
  CHECK(proxy.latest->instances.size() == 2);
  CHECK(proxy.status.message().starts_with(R"(instances of "db": )"));
}

TEST_CASE("a cached certificate is not in the snapshot of a token without permission", "[proxycfg]") {
  const std::string root = "00000000-0000-4000-8000-000000000001";
  MeshFleet fleet([&](agent::Config& config) {
    config.acl = {.enabled = true, .default_policy = "deny"};
    config.acl.tokens.initial_management = config.acl.tokens.agent = root;
  });
  const SnapshotRecorder allowed(fleet, kWebProxy, root);
  const SnapshotRecorder anonymous(fleet, kWebProxy);
  REQUIRE(allowed.latest);
  CHECK_FALSE(allowed.latest->config->default_allow);
  REQUIRE(anonymous.latest);
  CHECK(anonymous.latest->config->identities.empty());
  CHECK_FALSE(anonymous.latest->config->denial.empty());
  CHECK(anonymous.status.code() == Code::kPermissionDenied);
  CHECK(anonymous.status.message().starts_with(R"(certificate of "web": )"));
}

TEST_CASE("central configuration is merged into a registration but not stored with it", "[proxycfg]") {
  const bool enabled = GENERATE(true, false);
  MeshFleet fleet([&](agent::Config& config) { config.enable_central_service_config = enabled; });
  constexpr std::string_view kDefaults = R"({"Kind": "service-defaults", "Name": "web", "Protocol": "http"})";
  fleet.write_entry(kDefaults);
  fleet.register_json(kWebProxy);
  CHECK(fleet.proxy_config() == (enabled ? R"({"protocol":"http"})" : ""));
  fleet.register_json(kWebProxy);
  fleet.crash(fleet.client);
  fleet.write_entry(kDefaults, model::ConfigVerb::kDelete);
  fleet.restart(fleet.client);
  fleet.world.run_for(10s);
  CHECK(fleet.proxy_config().empty());
}

TEST_CASE("an outdated state does not end the watch of a proxy without an agent", "[proxycfg]") {
  struct Stream final : proxycfg::Directory::Subscriber {
    void on_registered(const std::string& /*service*/) override { ++registrations; }
    void on_snapshot(const proxycfg::SnapshotPtr& /*snapshot*/) override {}
    int registrations = 0;
  } stream;
  MeshFleet fleet;
  Async<model::Answer>::Callback respond;
  const model::ServerView server{.read = [&](const model::Query&, const model::Read&) {
    return Async<model::Answer>::pending([&](auto done) { respond = std::move(done); });
  }};
  const proxycfg::CatalogProxy proxy(fleet.machine(fleet.client), server, fleet.manager(),
                                     {"node", "web-proxy", ""}, stream);
  const auto answer = [&](bool is_registered, Index index, Duration last_contact) {
    model::NodeServices rows;
    auto service = std::make_shared<model::ServiceInstance>(instance_from(kWebProxy));
    service->id = "web-proxy";
    if (is_registered) rows.services.push_back(std::move(service));
    model::Answer result{{}, std::make_shared<const model::SharedAnswer>(std::move(rows))};
    result.meta.index = index;
    result.meta.last_contact = last_contact;
    fleet.world.run_for(1s);
    REQUIRE(respond);
    std::exchange(respond, {})(std::move(result));
  };
  const bool is_outdated = GENERATE(false, true);
  answer(true, 10, 0s);
  answer(false, 5, is_outdated ? 1min : 0min);
  answer(true, 11, 0s);
  CHECK(stream.registrations == (is_outdated ? 1 : 2));
}

TEST_CASE("checks are exposed while a proxy asks for it", "[proxycfg]") {
  MeshFleet fleet;
  model::CheckSpec check;
  check.http = "http://127.0.0.1:80/health";
  check.interval = 10s;
  const auto exposed_port = [&] {
    fleet.world.run_for(1s);
    return fleet.wait_for(fleet.local().checks({}, {}))->at(0)->exposed_port;
  };
  fleet.register_json(R"({"Service": "web"})", {check});
  fleet.register_json(kWebProxy);
  CHECK(exposed_port() == 0);
  fleet.write_entry(R"({"Kind": "proxy-defaults", "Name": "global", "Expose": {"Checks": true}})");
  CHECK(exposed_port() == 21500);
  fleet.register_json(R"({"Service": "web"})", {check});
  CHECK(exposed_port() == 21500);
  REQUIRE(fleet.wait_for(fleet.local().deregister_service("web-proxy", {})).ok());
  CHECK(exposed_port() == 0);
}

}  // namespace
}  // namespace discovery::node
