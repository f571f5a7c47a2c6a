#include <catch2/catch.hpp>

#include "lib/agent/remote_mesh/mesh_answers.h"
#include "lib/frontend/proxy/flag_service.h"
#include "lib/frontend/proxy/self_registration.h"
#include "tests/unit/frontend/proxy/mesh_world.h"

namespace discovery::proxy::testing {
namespace {

using namespace std::chrono_literals;

struct WebAndDb : MeshWorld {
  static constexpr int kDbPort = kFirstPublicPort, kWebPort = kFirstPublicPort + 1;
  WebAndDb() {
    start("db1");
    start("web1", to_db());
  }
};

TEST_CASE_METHOD(WebAndDb, "a slow receiver holds back the sender, and a half-close is passed on") {
  Peer& caller = call();
  REQUIRE(caller.received == "db1");
  std::string bulk;
  while (bulk.size() < 3'000'000) bulk += std::to_string(bulk.size());
  caller.send(bulk);
  settle();
  CHECK(!caller.sending.empty());
  Peer& server = served.back();
  server.read();
  REQUIRE(run_until([&] { return caller.sending.empty(); }));
  caller.stream->shutdown_send();
  REQUIRE(run_until([&] { return server.ended; }));
  CHECK((server.received == bulk));
  server.send(" done");
  settle();
  CHECK(caller.received == "db1 done");
  CHECK(!caller.ended);
  server.stream.reset();
  CHECK(run_until([&] { return caller.ended; }));
}

TEST_CASE_METHOD(WebAndDb, "intentions apply to resumed sessions") {
  const model::LeafPtr leaf = *remote::decode_leaf(ask("GET", "/v1/agent/connect/ca/leaf/web").body);
  const auto context =
      *tls::Context::create_for_proxy({.ca_text = ask("GET", "/v1/connect/ca/roots?pem=true").body,
                                       .identity_text = leaf->certificate + leaf->private_key},
                                      {.only_1_2 = GENERATE(false, true)});
  const auto greeting = [&](bool resumed) {
    std::unique_ptr<env::Stream> secured;
    const auto handshake =
        tls::connect(client, dial({"127.0.0.1", kDbPort}), context, {"db"}, 1s, [&](auto stream) {
          if (stream.ok()) secured = *std::move(stream);
        });
    REQUIRE(run_until([&] { return secured != nullptr; }));
    CHECK(tls::is_resumed(*secured) == resumed);
    return greeted(std::move(secured)).received;
  };
  CHECK(greeting(false) == "db1");
  CHECK(greeting(true) == "db1");
  configure("service-intentions", R"("Sources":[{"Name":"web","Action":"deny"}])");
  CHECK(greeting(true).empty());
  CHECK(served.size() == 2);
  CHECK(logged("web => db denies") == 1);
}

TEST_CASE_METHOD(WebAndDb, "HTTP permissions and JWT requirements deny") {
  configure("service-defaults", R"("Protocol":"http")");
  configure("service-intentions",
            R"("Sources":[{"Name":"web","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/"}}]}])");
  CHECK(call().ended);
  configure("jwt-provider", R"("JSONWebKeySet":{"Local":{"Filename":"keys.json"}})");
  configure("service-intentions",
            R"("JWT":{"Providers":[{"Name":"db"}]},"Sources":[{"Name":"web","Action":"allow"}])");
  CHECK(call().ended);
  CHECK(logged("has HTTP permissions") == 1);
  CHECK(logged("requires a JWT") == 1);
}

TEST_CASE_METHOD(MeshWorld, "the default applies once a wildcard intention no longer hides it") {
  const bool allow = GENERATE(false, true);
  stop_agent();
  agent::Config config;
  config.node_name = "one";
  config.default_intention_policy = allow ? "allow" : "deny";
  agent = node::testing::make_agent(machine, config);
  REQUIRE(agent->start().ok());
  configure("service-intentions", R"("Sources":[{"Name":"*","Action":"allow"}])");
  start("db1");
  start("web1", to_db());
  CHECK(call().received == "db1");
  change("/v1/config/service-intentions/db", {}, "DELETE");
  CHECK(call().ended == !allow);
}

TEST_CASE_METHOD(WebAndDb, "a server with another service's certificate gets no data") {
  change("/v1/agent/check/fail/service:db1");
  enroll("db2", kWebPort);
  CHECK(call().received.empty());
  CHECK(logged("its certificate is for") == 1);
}

TEST_CASE_METHOD(WebAndDb, "connections follow weights and health, and skip a dead instance") {
  start("db2", {}, R"(,"Weights":{"Passing":3,"Warning":0})");
  CHECK(tally(40)["db2"] == Approx(30).margin(1));
  change("/v1/agent/check/warn/service:db2");
  CHECK(tally(4) == Tally{{"db1", 4}});
  change("/v1/agent/check/pass/service:db2");
  sidecars.erase("db2");
  CHECK(tally(8) == Tally{{"db1", 8}});
  change("/v1/agent/check/fail/service:db1");
  CHECK(tally(2) == Tally{{"", 2}});
}

TEST_CASE_METHOD(WebAndDb, "connections follow resolvers, splitters and prepared queries") {
  start("db2", {}, R"(,"Meta":{"v":"2"})");
  start("spare1");
  configure("service-resolver", R"("DefaultSubset":"new","Failover":{"*":{"Service":"spare"}},
      "Subsets":{"new":{"Filter":"Service.Meta.v == 2","OnlyPassing":true}})");
  CHECK(tally(4) == Tally{{"db2", 4}});
  change("/v1/agent/check/warn/service:db2");
  CHECK(tally(4) == Tally{{"spare1", 4}});
  configure("service-resolver", R"("Redirect":{"Service":"web"})");
  CHECK(call().received == "web1");
  change("/v1/config", R"({"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}})");
  configure("service-splitter", R"("Splits":[{"Weight":20},{"Weight":80,"Service":"spare"}])");
  configure("service-router",
            R"("Routes":[{"Match":{"HTTP":{"PathExact":"/"}},"Destination":{"Service":"x"}}])");
  CHECK(tally(100)["spare1"] == Approx(80).margin(15));
  CHECK(logged("service-router needs Envoy") == 1);
  change("/v1/query", R"({"Name":"db","Service":{"Service":"spare"}})", "POST");
  enroll("web1", kWebPort, to_db(R"(,"DestinationType":"prepared_query")"));
  CHECK(tally(20) == Tally{{"spare1", 20}});
}

TEST_CASE_METHOD(WebAndDb, "no connection fails while the root rotates") {
  change("/v1/connect/ca/configuration",
         R"({"Provider":"consul","Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}})");
  for (int second = 0; second < 35; ++second, settle()) REQUIRE(call().received == "db1");
  CHECK(!callers.front().ended);
}

TEST_CASE_METHOD(WebAndDb, "the proxy serves without its agent, and catches up with a new CA") {
  stop_agent();
  simulation.run_for(5min);
  CHECK(call().received == "db1");
  start_agent();
  enroll("web1", kWebPort, to_db());
  start("db2");
  simulation.run_for(30s);
  CHECK(tally(2) == Tally{{"db2", 2}});
}

TEST_CASE_METHOD(WebAndDb, "listeners move, also to Unix sockets, and connections stay") {
  const Peer& old = call();
  serve({"/app"}, "unix");
  enroll("db1", kDbPort, R"(,"Config":{"local_service_address":"/app"})");
  enroll("web1", kWebPort, R"(,"Upstreams":[{"DestinationName":"db","LocalBindSocketPath":"/db"}])");
  CHECK(!dial({"127.0.0.1", kUpstreamPort}));
  CHECK(greeted(dial({"/db"})).received == "unix");
  CHECK(!old.ended);
  serve({"127.0.0.1", kUpstreamPort}, "occupied");
  enroll("web1", kWebPort, to_db());
  simulation.run_for(5s);
  CHECK(logged("; retrying") == 1);
  applications.pop_back();
  settle();
  CHECK(call().received == "unix");
  CHECK(failure.ok());
}

TEST_CASE_METHOD(MeshWorld, "an occupied public port fails the start") {
  const auto occupied = client.listen({"127.0.0.1", kFirstPublicPort}, {});
  start("db1");
  CHECK_THAT(failure.message(), Catch::Contains("public listener"));
}

TEST_CASE_METHOD(WebAndDb, "limits and timeouts") {
  enroll(
      "db1", kDbPort,
      R"(,"Config":{"max_inbound_connections":"2","local_idle_timeout_ms":5000,"handshake_timeout_ms":50})");
  const Duration before = simulation.now();
  CHECK(greeted(dial({"127.0.0.1", kDbPort})).ended);
  CHECK(simulation.now() - before < 1s);
  CHECK(tally(3) == Tally{{"db1", 2}, {"", 1}});
  simulation.run_for(6s);
  callers.clear();
  enroll("web1", kWebPort, to_db(R"(,"Config":{"limits":{"MaxConnections":1}})"));
  CHECK(tally(30) == Tally{{"db1", 1}, {"", 29}});
  CHECK(logged("limit of 1 ") == Proxy::kMaxWarningsPerSecond);
}

TEST_CASE_METHOD(WebAndDb, "the mesh entry sets TLS versions") {
  change("/v1/config", R"({"Kind":"mesh","TLS":{"Incoming":{"TLSMinVersion":"TLSv1_3"}}})");
  CHECK(call().received == "db1");
  change("/v1/config", R"({"Kind":"mesh","TLS":{"Incoming":{"TLSMinVersion":"TLSv1_3"},
      "Outgoing":{"TLSMinVersion":"TLSv1_2","TLSMaxVersion":"TLSv1_2"}}})");
  CHECK(call().ended);
}

TEST_CASE_METHOD(WebAndDb, "what cannot be honoured is logged once, or fails closed") {
  enroll("db1", kDbPort, R"(,"Config":{"envoy_tracing_json":"{}","bind_port":-1})");
  configure("service-intentions", R"("Sources":[{"Name":"web","Action":"allow"}])");
  CHECK(logged("\"envoy_tracing_json\" has no effect") == 1);
  CHECK(logged("bind_port must be an integer") == 1);
  CHECK(call().received == "db1");
  model::ServiceInstance service = **service_from_flags({"web", {"db:9000"}});
  auto extended = std::make_shared<model::ConnectProxy>(*service.proxy);
  extended->envoy_extensions.push_back({"builtin/lua", true, {}, "", ""});
  service.proxy = extended;
  sidecars.at("web1").configure(std::make_shared<model::ServiceInstance>(service));
  settle();
  CHECK(call().ended);
  CHECK(logged("refused: the extension \"builtin/lua\"") == 1);
}

TEST_CASE_METHOD(MeshWorld, "a self-registration stays healthy, returns after a restart, and is removed") {
  SelfRegistration registration(backend->link(), **service_from_flags({"db", {}, ":1", ":2", true, "a"}));
  const auto health = [&] { return ask("GET", "/v1/agent/health/service/id/db-proxy-a").status; };
  simulation.run_for(2min);
  CHECK(health() == 200);
  stop_agent();
  start_agent();
  simulation.run_for(20s);
  CHECK(health() == 200);
  registration.remove([] {});
  simulation.run_for(1min);
  CHECK(health() == 404);
}

}  // namespace
}  // namespace discovery::proxy::testing
