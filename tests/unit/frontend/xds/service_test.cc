#include "lib/frontend/xds/service.h"

#include <algorithm>

#include <catch2/catch.hpp>

#include "lib/cluster/auth/tokens.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/frontend/xds/proxy_resources.h"
#include "tests/unit/frontend/envoy/snapshots.h"
#include "tests/unit/net/http2/duplex_client.h"

namespace discovery::xds {
namespace {

constexpr const char* kBadOverride = R"({"envoy_local_cluster_json":"{\"name\":\"local_app\",\"typo\":1}"})";

proxycfg::SnapshotPtr shared(proxycfg::Snapshot snapshot) {
  return std::make_shared<const proxycfg::Snapshot>(std::move(snapshot));
}

TEST_CASE("proxies share encoded resources, and one that cannot be encoded holds up no other", "[xds]") {
  ResourceCache cache;
  test::SnapshotBuilder builder;
  builder.upstream("db", 9000);
  ProxyResources one, two;
  const proxycfg::SnapshotPtr first = shared(builder.build());
  one.update(first, cache);
  two.update(first, cache);
  const ResourceSet& set = one.current();

  builder.instance(builder.of("db"), "192.0.2.7");
  const proxycfg::SnapshotPtr second = shared({first->config, builder.build().instances});
  one.update(second, cache);
  CHECK((*set[kEndpoints] != *two.current()[kEndpoints]));
  two.update(second, cache);
  CHECK((*set[kEndpoints] == *two.current()[kEndpoints]));

  builder.proxy.config.json = kBadOverride;
  builder.instance(builder.of("db"), "192.0.2.8");
  one.update(shared(builder.build()), cache);
  CHECK_THAT(set[kClusters]->at("local_app")->error,
             Catch::Matchers::Matches(".*envoy_local_cluster_json.*typo: unknown field.*"));
  CHECK(set[kEndpoints]->begin()->second->bytes.find("192.0.2.8") != std::string::npos);
  one = two = {};
  CHECK(cache.size() == 0);
}

/// Resolves every token to `caller`, and has one proxy.
struct FakeAgent final : model::Backend, model::LeafSource, proxycfg::Directory {
  bool contains(const std::string& /*proxy_id*/) const override { return true; }
  struct Reporter final : Subscription {
    explicit Reporter(FakeAgent& owner) : agent(owner) {}
    ~Reporter() override { agent.subscriber = nullptr; }
    void report(proxycfg::Outcome outcome) override { agent.reported = std::move(outcome); }
    FakeAgent& agent;
  };
  explicit FakeAgent(env::Env& machine) : env(machine) {}

  Async<model::Answer> query(model::Query, model::Read read) override {
    token = read.call.token;
    return Async<model::Answer>::pending([this](Async<model::Answer>::Callback done) {
      env.post([this, done = std::move(done)]() mutable {
        caller.ok() ? done(auth::as_answer(*caller)) : done(caller.status());
      });
    });
  }
  std::unique_ptr<Subscription> subscribe(std::string id, Subscriber& stream) override {
    CHECK(id == "web-proxy");
    subscriber = &stream;
    return std::make_unique<Reporter>(*this);
  }
  Async<model::Outcome> apply(model::Command, Call) override { return invalid_argument("unused"); }
  Async<model::SessionPtr> renew_session(std::string, Call) override { return invalid_argument("unused"); }
  Async<model::LeafAnswer> leaf(model::LeafQuery) override { return invalid_argument("unused"); }
  std::unique_ptr<model::WatchHandle> watch(model::Query, model::Read, model::Sink&) override {
    return nullptr;
  }

  env::Env& env;
  Result<acl::IdentityPtr> caller = acl::IdentityPtr();
  std::string token;
  Subscriber* subscriber = nullptr;
  proxycfg::Outcome reported;
};

/// A delta stream that has asked for clusters, with a token that may write "web".
struct ConnectedProxy {
  ConnectedProxy() {
    server.serve(*machine.listen(address, {}));
    grant("web");
    request({{1, "\x0a\x09web-proxy"}, {2, kTypeUrls[kClusters]}});
    REQUIRE(agent.subscriber != nullptr);
  }
  void grant(const std::string& name, const std::string& accessor = "accessor") {
    agent.caller = std::make_shared<const acl::Identity>(
        identities.make(accessor, {{acl::Resource::kService, false, name, acl::Access::kWrite}}, false));
  }
  void request(std::initializer_list<std::pair<unsigned, std::string_view>> fields) {
    std::string message;
    for (const auto& [number, value] : fields) codec::ProtobufWriter(message).bytes(number, value);
    client.send(stream, grpc::frame(message));
    run();
  }
  ~ConnectedProxy() { loops.stop(); }
  void publish(const std::string& name = "web") {
    agent.subscriber->on_registered(name);
    agent.subscriber->on_snapshot(shared(builder.build()));
    run();
  }
  void run(int seconds = 1) { world.run_for(std::chrono::seconds(seconds)); }
  bool has_clusters() const { return stream.received.find("local_app") != std::string::npos; }

  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("agent");
  const env::Endpoint address{machine.address(), 8502};
  auth::Identities identities{machine};
  test::SnapshotBuilder builder;
  FakeAgent agent{machine};
  proxycfg::Manager manager{machine, agent, agent, {}};
  metrics::Registry registry{machine.clock(), {}};
  grpc::Server server{machine, {}};
  env::Loops loops{machine, GENERATE(1U, 4U)};
  Service service{{machine, server, agent, agent, manager, registry, {}, &loops}};
  http2::DuplexClient client{machine, address};
  http2::DuplexClient::Stream& stream =
      client.open("POST", "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources",
                  {{"content-type", "application/grpc"}, {"x-consul-token", "secret"}});
};

TEST_CASE_METHOD(ConnectedProxy, "a token without service:write gets nothing", "[xds]") {
  publish("db");
  CHECK(stream.fields["grpc-status"] == "7");
  CHECK(stream.received.empty());
  CHECK(agent.subscriber == nullptr);
}

TEST_CASE_METHOD(ConnectedProxy, "a revoked token ends an idle stream", "[xds]") {
  publish();
  CHECK(agent.token == "secret");
  CHECK(has_clusters());
  const auto streams = [this] {
    registry.collect();
    return registry.series(metrics::Kind::kGauge, "xds.server.streams", {{"version", "v3"}})->level;
  };
  CHECK(streams() == 1);
  agent.caller = Status(Code::kUnauthenticated, "ACL not found");
  run(50);
  CHECK(stream.fields["grpc-status"] == "16");
  CHECK(streams() == 0);
}

TEST_CASE_METHOD(ConnectedProxy, "a stream waits while its token cannot be resolved", "[xds]") {
  agent.caller = Status(Code::kUnavailable, "no servers");
  if (GENERATE(false, true)) {
    auth::Tokens tokens(machine, agent, identities, {.enabled = true, .down_policy = "deny"});
    tokens.identify("secret").then(
        [this](Result<acl::IdentityPtr> substitute) { agent.caller = std::move(substitute); });
    run();
    REQUIRE(agent.caller.status().code() == Code::kUnavailable);
  }
  publish();
  run(100);
  CHECK_FALSE(stream.closed);
  CHECK(stream.received.empty());
  grant("web");
  run(2);
  CHECK(has_clusters());
}

TEST_CASE_METHOD(ConnectedProxy, "failures are reported, and logged once", "[xds]") {
  builder.proxy.config.json = kBadOverride;
  publish();
  publish();
  REQUIRE(agent.reported.problems.size() == 1);
  CHECK_THAT(agent.reported.problems[0], Catch::Contains("typo"));
  run(100);
  CHECK(machine.log_lines().size() == 1);
  builder.proxy.config = {};
  publish();
  request({{2, kTypeUrls[kClusters]}, {6, "00000001"}});
  request({{2, kTypeUrls[kClusters]}, {6, "00000002"}, {7, "\x12\x02no"}});
  CHECK(agent.reported.problems == std::vector<std::string>{R"(cluster "local_app" is rejected: no)"});
  registry.collect();
  CHECK(
      registry.series(metrics::Kind::kGauge, "xds.server.degradedProxies", {{"cause", "rejected"}})->level ==
      1);
  request({{2, kTypeUrls[kClusters]}, {6, "00000003"}});
  run(30);
  request({{2, kTypeUrls[kClusters]}, {6, "00000004"}});
  CHECK(agent.reported.problems.empty());
  CHECK(machine.log_lines().size() == 2);
}

TEST_CASE_METHOD(ConnectedProxy, "a stream without a request is closed", "[xds]") {
  auto& silent =
      client.open("POST", "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources",
                  {{"content-type", "application/grpc"}});
  run(12);
  CHECK(silent.fields["grpc-status"] == "4");
  CHECK_FALSE(stream.closed);
}

TEST_CASE_METHOD(ConnectedProxy, "a malformed request ends the stream", "[xds]") {
  request({{2, "a type that is not served"}});
  CHECK_FALSE(stream.closed);
  GENERATE(true, false) ? request({{3, "no type"}}) : request({{2, kTypeUrls[kRoutes]}, {5, "\x0a\x7f"}});
  CHECK(stream.fields["grpc-status"] == "3");
}

}  // namespace
}  // namespace discovery::xds
