#include <chrono>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/foundation/base/reason.h"
#include "tests/unit/agent/local/fixture.h"

namespace discovery::agent {
namespace {

using namespace std::chrono_literals;
using model::DeregisterCommand;
using model::RegisterCommand;

const Status kNoLeader(Code::kUnavailable, "No cluster leader");

TEST_CASE("The node's record is sent until the catalog has it, and no longer", "[anti_entropy]") {
  Fixture f;
  f.ok(f.agent->register_service(service_of("a", 1), {}));
  f.ok(f.agent->register_service(service_of("b", 1), {}));
  const auto commands = f.catalog.commands_of<RegisterCommand>();
  REQUIRE(commands.size() == 2);
  CHECK_FALSE(commands[0].skip_node_update);
  CHECK(commands[1].skip_node_update);
  CHECK(commands[1].datacenter == "dc1");
}

TEST_CASE("A comparison registers the node by itself", "[anti_entropy]") {
  Fixture f;
  f.agent->sync_after_start();
  REQUIRE(f.catalog.node);
  CHECK(f.catalog.node->meta == model::Labels{{"consul-network-segment", ""}});
  CHECK(f.catalog.commands.size() == 1);
  f.world.run_for(1h);
  CHECK(f.catalog.commands.size() == 1);
  CHECK(f.catalog.queries > 50);
  CHECK(f.catalog.queries < 125);
}

TEST_CASE("A change that fails is told with the next change, or soon", "[anti_entropy]") {
  Fixture f;
  f.agent->sync_after_start();
  f.catalog.fate = [] { return kNoLeader; };
  f.ok(f.agent->register_service(service_of("web", 1), {}));
  CHECK(f.catalog.services.empty());
  f.catalog.fate = [] { return Status(); };

  SECTION("with its next change") {
    f.ok(f.agent->register_service(service_of("web", 2), {}));
    CHECK(f.catalog.services.at("web").port == 2);
  }
  SECTION("not before a while") {
    f.world.run_for(14s);
    CHECK(f.catalog.services.empty());
    f.world.run_for(16s);
    CHECK(f.catalog.services.at("web").port == 1);
  }
}

TEST_CASE("A failed deregistration is retried even if the agent cannot read the service", "[anti_entropy]") {
  Fixture f;
  f.agent->sync_after_start();
  f.ok(f.agent->register_service(service_of("web", 1), {}));
  f.catalog.fate = [] { return kNoLeader; };
  f.ok(f.agent->deregister_service("web", {}));
  f.catalog.fate = [] { return Status(); };
  f.catalog.services.clear();  // as if ACLs hid it from the agent's token
  f.catalog.commands.clear();
  f.world.run_for(1min);
  const auto retries = f.catalog.commands_of<DeregisterCommand>();
  REQUIRE(retries.size() == 1);
  CHECK(retries[0].service_id == "web");
}

TEST_CASE("While the catalog cannot be asked, the agent keeps trying, and says so once", "[anti_entropy]") {
  Fixture f;
  f.catalog.fate = [] { return kNoLeader; };
  f.agent->sync_after_start();
  f.ok(f.agent->register_service(service_of("web", 1, {ttl_check("", 10s)}), {}));
  f.world.run_for(10min);
  CHECK(f.catalog.queries >= 20);
  CHECK(f.catalog.queries <= 41);
  const auto warnings =
      std::count_if(f.env.log_lines().begin(), f.env.log_lines().end(), [](const auto& line) {
        return line.level == Level::kWarn && line.message.find("No cluster leader") != std::string::npos;
      });
  CHECK(warnings == 1);
  f.catalog.fate = [] { return Status(); };
  f.world.run_for(30s);
  CHECK(f.catalog.services.size() == 1);
  CHECK(f.catalog.checks.size() == 1);
}

TEST_CASE("A comparison mends what has been changed in the catalog", "[anti_entropy]") {
  Fixture f;
  f.agent->sync_after_start();
  f.ok(f.agent->register_service(service_of("web", 1, {ttl_check("", 24h)}), {}));
  f.ok(f.agent->register_check(ttl_check("disk", 24h), {}));
  const auto services = f.catalog.services;
  const auto checks = f.catalog.checks;

  SECTION("lost") {
    f.catalog.services.clear();
    f.catalog.checks.clear();
  }
  SECTION("the whole node") { f.catalog.node.reset(), f.catalog.services.clear(), f.catalog.checks.clear(); }
  SECTION("another's") {
    f.catalog.services["ghost"].id = "ghost";
    f.catalog.checks["ghost-check"].check_id = "ghost-check";
    f.catalog.checks["ghost-service-check"].check_id = "ghost-service-check";
    f.catalog.checks["ghost-service-check"].service_id = "ghost";
  }
  SECTION("edited") {
    f.catalog.services.at("web").port = 9;
    f.catalog.checks.at("disk").status = "passing";
    f.catalog.checks.at("service:web").notes = "edited";
    f.catalog.node->address = "10.9.9.9";
  }
  f.world.run_for(2min);
  CHECK(f.catalog.services.size() == services.size());
  for (const auto& [id, service] : services) CHECK(f.catalog.services[id].same_content(service));
  CHECK(f.catalog.checks.size() == checks.size());
  for (const auto& [id, check] : checks) CHECK(f.catalog.checks[id].same_content(check));
  REQUIRE(f.catalog.node);
  CHECK(f.catalog.node->address == "10.0.0.1");
}

TEST_CASE("The server's own service and the gossip's check are left alone", "[anti_entropy]") {
  Fixture f;
  f.catalog.services["consul"].id = "consul";
  f.catalog.checks["serfHealth"].check_id = "serfHealth";
  f.agent->sync_after_start();
  f.world.run_for(10min);
  CHECK(f.catalog.services.size() == 1);
  CHECK(f.catalog.checks.size() == 1);
  CHECK(f.catalog.commands_of<DeregisterCommand>().empty());
}

TEST_CASE("Central maintenance stays until the agent is told to end it", "[anti_entropy]") {
  Fixture f;
  f.agent->sync_after_start();
  f.ok(f.agent->register_service(service_of("web", 1), {}));
  const auto add = [&](const std::string& id, const char* service, const char* type) {
    auto& check = f.catalog.checks[id];
    check.check_id = id;
    check.service_id = service;
    check.status = "critical";
    check.type = type;
  };
  add("_node_maintenance", "", "central-maintenance");
  add("_service_maintenance:web", "web", "central-maintenance");
  add("_service_maintenance:stray", "", "maintenance");
  add("impostor", "", "central-maintenance");
  f.world.run_for(10min);
  CHECK(f.catalog.checks.size() == 2);

  f.ok(f.agent->set_service_maintenance("web", false, {}, {}));
  CHECK_FALSE(f.catalog.checks.contains("_service_maintenance:web"));
  CHECK(f.catalog.checks.contains("_node_maintenance"));
  f.ok(f.agent->set_node_maintenance(false, {}, {}));
  CHECK(f.catalog.checks.empty());

  add("_node_maintenance", "", "central-maintenance");
  f.world.run_for(10min);
  CHECK(f.catalog.checks.size() == 1);
}

TEST_CASE("Ending central maintenance covers a nested sidecar, but no other proxy", "[anti_entropy]") {
  Fixture f;
  f.agent->sync_after_start();
  auto web = service_of("web", 1);
  web.sidecar.emplace();
  f.ok(f.agent->register_service(web, {}));
  auto other = service_of("other", 2);
  other.service.kind = f.catalog.services.at("web-sidecar-proxy").kind;
  other.service.proxy = f.catalog.services.at("web-sidecar-proxy").proxy;
  f.ok(f.agent->register_service(other, {}));
  for (const std::string service : {"web", "web-sidecar-proxy", "other"}) {
    auto& check = f.catalog.checks["_service_maintenance:" + service];
    check.check_id = "_service_maintenance:" + service;
    check.service_id = service;
    check.status = "critical";
    check.type = "central-maintenance";
  }
  f.ok(f.agent->set_service_maintenance("web", false, {}, {}));
  f.world.run_for(10min);
  CHECK_FALSE(f.catalog.checks.contains("_service_maintenance:web-sidecar-proxy"));
  CHECK(f.catalog.checks.contains("_service_maintenance:other"));
}

TEST_CASE("Addresses that only the servers give are no difference", "[anti_entropy]") {
  Fixture f;
  f.agent->sync_after_start();
  f.ok(f.agent->register_service(service_of("gateway", 1), {}));
  auto& stored = f.catalog.services.at("gateway");
  stored.tagged_addresses["consul-virtual"] = {"240.0.0.1", 1};
  stored.tagged_addresses["consul-virtual:db"] = {"240.0.0.2", 2};
  const auto pushed = f.catalog.commands.size();
  f.world.run_for(10min);
  CHECK(f.catalog.commands.size() == pushed);

  f.catalog.services.at("gateway").tagged_addresses["lan"] = {"10.0.0.7", 1};
  f.world.run_for(10min);
  CHECK(f.catalog.commands.size() > pushed);
}

TEST_CASE("Tags that the catalog may override are taken over", "[anti_entropy]") {
  Fixture f;
  auto spec = service_of("web", 1, {ttl_check("", 24h)});
  spec.service.tags = {"mine"};
  spec.service.enable_tag_override = true;
  f.ok(f.agent->register_service(spec, {}));
  const auto hash = f.result(f.agent->service("web", {}, {}, {}))->content_hash;
  const auto waiting = f.start(f.agent->service("web", hash, 10min, {}));
  f.catalog.services.at("web").tags = {"theirs"};
  f.agent->sync_after_start();
  f.world.run_for(2min);
  CHECK(f.catalog.services.at("web").tags == model::Tags{"theirs"});
  REQUIRE(waiting->has_value());
  CHECK((**waiting)->service->tags == model::Tags{"theirs"});
  CHECK(f.check("service:web")->service_tags == model::Tags{"theirs"});

  f.ok(f.agent->register_service(spec, {}));
  CHECK(f.catalog.services.at("web").tags == model::Tags{"mine"});
}

TEST_CASE("A slow catalog sees the latest only, one push after another", "[anti_entropy]") {
  Fixture f;
  f.catalog.delay = [] { return Duration(100ms); };
  for (int port = 1; port <= 50; ++port) f.start(f.agent->register_service(service_of("web", port), {}));
  CHECK(f.catalog.commands.size() == 1);
  f.world.run_for(150ms);
  CHECK(f.catalog.commands.size() == 2);
  CHECK(f.catalog.services.at("web").port == 1);
  f.world.run_for(100ms);
  CHECK(f.catalog.services.at("web").port == 50);
  f.start(f.agent->deregister_service("web", {}));
  f.start(f.agent->register_service(service_of("web", 7), {}));
  f.start(f.agent->deregister_service("web", {}));
  f.world.run_for(1s);
  CHECK(f.catalog.services.empty());
  CHECK(f.catalog.commands.size() == 4);
}

TEST_CASE("Pushes of many services go side by side, but not all at once", "[anti_entropy]") {
  Fixture f;
  f.catalog.delay = [] { return Duration(100ms); };
  for (int i = 0; i < 1000; ++i)
    f.start(f.agent->register_service(service_of("s" + std::to_string(i), 1), {}));
  CHECK(f.catalog.commands.size() == AntiEntropy::kMaxPushes);
  f.world.run_for(450ms);
  CHECK(f.catalog.services.size() == 1000);
}

TEST_CASE("Who registers something is answered when the catalog has heard of it, or does not answer",
          "[anti_entropy]") {
  Fixture f;
  f.catalog.delay = [] { return Duration(100ms); };
  const auto first = f.start(f.agent->register_service(service_of("web", 1), {}));
  f.world.run_for(50ms);
  const auto second = f.start(f.agent->register_service(service_of("db", 1), {}));
  CHECK_FALSE(first->has_value());
  f.world.run_for(60ms);
  REQUIRE(first->has_value());
  CHECK(f.catalog.services.contains("web"));
  CHECK_FALSE(second->has_value());
  f.world.run_for(50ms);
  CHECK(second->has_value());
  f.catalog.delay = [] { return Duration(1h); };
  const auto third = f.start(f.agent->deregister_service("db", {}));
  f.world.run_for(AntiEntropy::kPatience - 1ms);
  CHECK_FALSE(third->has_value());
  f.world.run_for(1ms);
  REQUIRE(third->has_value());
  CHECK((*third)->ok());
}

TEST_CASE("A service and its checks go together, in bounded pieces", "[anti_entropy]") {
  Fixture f;
  std::vector<model::CheckSpec> checks(1200, ttl_check("c", 24h));
  f.ok(f.agent->register_service(service_of("web", 1, checks), {}));
  const auto commands = f.catalog.commands_of<RegisterCommand>();
  REQUIRE(commands.size() == 3);
  CHECK(commands[0].service);
  CHECK(commands[0].checks.size() == LocalState::kMaxChecksPerPush);
  CHECK_FALSE(commands[1].service);
  CHECK(f.catalog.checks.size() == 1200);
}

TEST_CASE("What was registered with a token is pushed with it", "[anti_entropy]") {
  Fixture f;
  auto spec = service_of("web", 1, {ttl_check("a", 24h), ttl_check("b", 24h)});
  spec.token = "service-token";
  spec.checks[1].token = "check-token";
  f.ok(f.agent->register_service(spec, {}));
  CHECK(f.catalog.checks.size() == 2);
  CHECK(f.catalog.tokens == std::vector<std::string>{"", "service-token", "check-token"});
  f.ok(f.agent->deregister_check("service:web:2", {}));
  f.ok(f.agent->deregister_service("web", {}));
  CHECK(f.catalog.tokens ==
        std::vector<std::string>{"", "service-token", "check-token", "check-token", "service-token"});
}

TEST_CASE("What is denied waits for the next comparison", "[anti_entropy]") {
  Fixture f;
  f.agent->sync_after_start();
  f.catalog.fate = [] { return Status(Code::kPermissionDenied, "Permission denied"); };
  f.ok(f.agent->register_service(service_of("web", 1), {}));
  f.catalog.fate = [] { return Status(); };
  f.world.run_for(40s);
  CHECK(f.catalog.services.empty());
  f.world.run_for(80s);
  CHECK(f.catalog.services.size() == 1);
}

/// A passing service, in a catalog that refuses the token `revoked`.
struct RevokedToken : Fixture {
  RevokedToken() {
    agent->sync_after_start();
    catalog.fate = [this] {
      const bool is_command = std::exchange(judged, catalog.tokens.size()) != catalog.tokens.size();
      return is_command && catalog.tokens.back() == revoked ? refusal : Status();
    };
    spec.token = "service";
    spec.checks[0].status = "passing";
    ok(agent->register_service(spec, {}));
  }
  void report(const std::string& id, const std::string& status) {
    ok(agent->update_check(id, status, "", {}));
  }
  void check_stays_out() {
    REQUIRE_FALSE(catalog.services.contains("web"));
    const std::size_t before = catalog.commands.size();
    catalog.service_tokens.clear();
    world.run_for(10min);
    CHECK(catalog.service_tokens.empty());
    CHECK(catalog.commands.size() - before < 100);
  }

  model::ServiceSpec spec = service_of("web", 1, {ttl_check("ttl", 24h)});
  std::string revoked = "none";
  Status refusal{Code::kUnauthenticated, "ACL not found"};
  std::size_t judged = 0;
};

TEST_CASE_METHOD(RevokedToken, "A service goes out of service although its token is refused",
                 "[anti_entropy]") {
  if (GENERATE(false, true))
    refusal = base::failure(Code::kInvalidArgument, base::Reason::kUnknownService, "concealed");
  revoked = "service";
  SECTION("a check fails") { report("service:web", "critical"); }
  SECTION("maintenance") { ok(agent->set_service_maintenance("web", true, "", {})); }
  SECTION("deregistration") { ok(agent->deregister_service("web", {})); }
  check_stays_out();
}

TEST_CASE_METHOD(RevokedToken, "A withdrawn service returns only with a valid token", "[anti_entropy]") {
  revoked = "service";
  report("service:web", "warning");
  REQUIRE(catalog.services.contains("web"));
  SECTION("a check fails") { report("service:web", "critical"); }
  SECTION("a new check fails, but not before it has run") {
    model::ServiceSpec changed = service_of("web", 2, {ttl_check("ttl", 24h), ttl_check("new", 24h)});
    changed.checks[0].id = "service:web";
    changed.token = "service";
    ok(agent->register_service(changed, {}));
    world.run_for(5min);
    REQUIRE(catalog.services.contains("web"));
    report("service:web:2", "critical");
  }
  report("service:web", "passing");
  check_stays_out();
  spec.token = "replacement";
  ok(agent->register_service(spec, {}));
  CHECK(catalog.checks.at("service:web").status == "passing");
}

TEST_CASE_METHOD(RevokedToken, "A refused token registers no check", "[anti_entropy]") {
  model::CheckSpec check = ttl_check("extra", 24h, GENERATE("web", ""));
  revoked = check.token = "check";
  ok(agent->register_check(check, {}));
  report("extra", "critical");
  world.run_for(5min);
  CHECK_FALSE(catalog.checks.contains("extra"));
  CHECK(catalog.services.contains("web"));
}

TEST_CASE_METHOD(RevokedToken, "Node maintenance arrives although its token ends during an outage",
                 "[anti_entropy]") {
  revoked = "operator";
  const Status denial = std::exchange(refusal, {Code::kUnavailable, "No cluster leader"});
  ok(agent->set_node_maintenance(true, "", {.token = "operator"}));
  REQUIRE_FALSE(catalog.checks.contains("_node_maintenance"));
  refusal = denial;
  world.run_for(1min);
  CHECK(catalog.checks.contains("_node_maintenance"));
}

TEST_CASE_METHOD(RevokedToken, "Accepted node maintenance needs only one valid token", "[anti_entropy]") {
  revoked = GENERATE("operator", "");  // or the agent's
  ok(agent->set_node_maintenance(true, "", {.token = "operator"}));
  CHECK(catalog.checks.contains("_node_maintenance"));
  ok(agent->set_node_maintenance(false, "", {.token = "operator"}));
  CHECK_FALSE(catalog.checks.contains("_node_maintenance"));
}

TEST_CASE_METHOD(RevokedToken, "Maintenance takes the token of its latest caller", "[anti_entropy]") {
  ok(agent->set_node_maintenance(true, "new disk", {.token = "first"}));
  ok(agent->set_node_maintenance(true, "", {.token = "second"}));
  CHECK(catalog.check_tokens.at("_node_maintenance") == "second");
  CHECK(catalog.checks.at("_node_maintenance").notes == "new disk");
  catalog.tokens.clear();
  ok(agent->set_node_maintenance(false, "", {.token = "third"}));
  CHECK(catalog.tokens.at(0) == "third");
}

TEST_CASE_METHOD(RevokedToken, "A refused token redefines no check until that fails", "[anti_entropy]") {
  model::CheckSpec check = ttl_check("ttl", 1h, "web");
  check.id = "service:web";
  revoked = check.token = "check";
  ok(agent->register_check(check, {}));
  report("service:web", "warning");
  world.run_for(5min);
  CHECK(catalog.checks.at("service:web").status == "passing");
  world.run_for(55min + 1s);
  CHECK(catalog.checks.at("service:web").status == "critical");
}

TEST_CASE_METHOD(RevokedToken, "An alias withdraws its service only after its target has failed",
                 "[anti_entropy]") {
  ok(agent->register_service(service_of("db", 1, {ttl_check("ttl", 24h)}), {}));
  revoked = "service";
  spec.checks.emplace_back().alias_service = "db";
  ok(agent->register_service(spec, {}));
  world.run_for(5min);
  REQUIRE(catalog.services.contains("web"));
  ok(agent->update_check("service:db", "critical", GENERATE("down", ""), {}));
  world.run_for(1s);
  check_stays_out();
}

TEST_CASE_METHOD(RevokedToken, "Maintenance mode outlives the service's token", "[anti_entropy]") {
  const std::string id = "_service_maintenance:web";
  revoked = "service";
  SECTION("at the agent") { ok(agent->set_service_maintenance("web", true, "", Call{.token = "operator"})); }
  SECTION("in the catalog") {
    model::HealthCheck& central = catalog.checks[id] = catalog.checks.at("service:web");
    central.check_id = id;
    central.type = "central-maintenance";
    const bool read_fails = GENERATE(false, true);
    catalog.fate = [this, usual = catalog.fate, fails = read_fails, before = catalog.queries]() mutable {
      return catalog.queries > before && std::exchange(fails, false) ? kNoLeader : usual();
    };
    report("service:web", "critical");
    if (read_fails) world.run_for(30s);
    check_stays_out();
    spec.token = "replacement";
    ok(agent->register_service(spec, {}));
  }
  CHECK(catalog.checks.contains(id));
  ok(agent->set_service_maintenance("web", false, "", Call{.token = "operator"}));
  CHECK_FALSE(catalog.checks.contains(id));
  CHECK(catalog.services.contains("web"));
}

TEST_CASE_METHOD(RevokedToken, "A check whose own token is refused still counts", "[anti_entropy]") {
  model::CheckSpec check = ttl_check("extra", 24h, GENERATE("web", ""));
  check.token = "check";
  check.status = "passing";
  ok(agent->register_check(check, {}));
  revoked = check.token = GENERATE("check", "another");
  check.origin = model::Origin::kConfig;
  ok(agent->register_check(check, {}));
  for (const char* status : {"critical", "passing"}) {
    report("extra", status);
    CHECK(catalog.checks.at("extra").status == status);
  }
}

TEST_CASE("What is gone already counts as removed", "[anti_entropy]") {
  Fixture f;
  f.ok(f.agent->register_service(service_of("web", 1), {}));
  f.catalog.fate = [] { return Status(Code::kNotFound, "Unknown service"); };
  f.ok(f.agent->deregister_service("web", {}));
  f.world.run_for(1h);
  CHECK(f.catalog.commands.size() == 2);
}

TEST_CASE("Nothing happens after the agent has gone", "[anti_entropy]") {
  Fixture f;
  f.catalog.delay = [] { return Duration(1s); };
  f.agent->sync_after_start();
  f.start(f.agent->register_service(service_of("web", 1, {ttl_check("", 10s)}), {}));
  auto late = f.agent->services({}, {});
  f.agent.reset();
  CHECK(f.result(std::move(late)).status().code() == Code::kCancelled);
  const auto commands = f.catalog.commands.size();
  f.world.run_for(1h);
  CHECK(f.catalog.commands.size() == commands);
}

TEST_CASE("Other metadata of the node reaches the catalog", "[anti_entropy][reload]") {
  Fixture f;
  f.agent->sync_after_start();
  f.world.run_for(1s);
  REQUIRE(f.catalog.node);
  const auto pushes = f.catalog.commands.size();
  NodeAgent::Reloadable fresh{.node_meta = f.agent->self().node_meta};
  f.agent->reconfigure(fresh);
  CHECK(f.catalog.commands.size() == pushes);  // nothing is another
  fresh.node_meta.set("rack", "7");
  f.agent->reconfigure(fresh);
  CHECK(f.catalog.node->meta == fresh.node_meta);
  CHECK(f.agent->self().node_meta == fresh.node_meta);
  f.world.run_for(5min);
  CHECK(f.catalog.node->meta == fresh.node_meta);
}

TEST_CASE("Other metadata reaches a catalog that fails at first", "[anti_entropy][reload]") {
  Fixture f;
  f.agent->sync_after_start();
  f.world.run_for(1s);
  f.catalog.fate = [] { return Status(Code::kUnavailable, "no leader"); };
  NodeAgent::Reloadable fresh{.node_meta = {{"rack", "7"}}};
  f.agent->reconfigure(fresh);
  f.catalog.fate = [] { return Status(); };
  CHECK_FALSE(f.catalog.node->meta == fresh.node_meta);
  f.world.run_for(1min);
  CHECK(f.catalog.node->meta == fresh.node_meta);
}

TEST_CASE("Outputs are discarded, and kept again, from a reload on", "[reload]") {
  Fixture f;
  f.ok(f.agent->register_check(ttl_check("c", 1h), {}));
  NodeAgent::Reloadable fresh{.node_meta = f.agent->self().node_meta, .discard_check_output = true};
  f.agent->reconfigure(fresh);
  f.ok(f.agent->update_check("c", "passing", "loud", {}));
  CHECK(f.check("c")->output.empty());
  fresh.discard_check_output = false;
  f.agent->reconfigure(fresh);
  f.ok(f.agent->update_check("c", "warning", "loud", {}));
  CHECK(f.check("c")->output == "loud");
}

TEST_CASE("What files define without a token is registered with the one for files", "[agent][acl]") {
  const std::string token = "files";
  NodeAgent::Options options;
  options.token_of_files = &token;
  Fixture f(1, options);
  model::ServiceSpec plain = service_of("plain", 0, {ttl_check("alive", 1h)}), own = service_of("own");
  plain.origin = own.origin = model::Origin::kConfig;
  own.token = "its own";
  for (const model::ServiceSpec& spec : {plain, own, service_of("api")})
    f.ok(f.agent->register_service(spec, {}));
  f.world.run_for(1min);
  CHECK(f.catalog.service_tokens.at("plain") == "files");
  CHECK(f.catalog.service_tokens.at("own") == "its own");
  CHECK(f.catalog.service_tokens.at("api").empty());
  f.catalog.check_tokens.clear();
  f.ok(f.agent->update_check("service:plain", "passing", "", {}));
  f.world.run_for(1min);
  CHECK(f.catalog.check_tokens.at("service:plain") == "files");
}

}  // namespace
}  // namespace discovery::agent
