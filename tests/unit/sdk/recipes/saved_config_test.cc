#include <discovery/live_config.h>

#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

/// A program that has seen the value 7. Runs in remote and client mode, with a key and with a prefix.
struct ConfiguredProgram {
  ConfiguredProgram() {
    options.data_dir = "/data";
    options.token = "root";
    value_of(world.wait(server->ready({.timeout = 30s})));
    set("7");
    start();
    world.run_for(30s);
    REQUIRE(*config->latest().value == 7);
  }

  void start() {
    agent = value_of(world.start(options, "app"));
    config = by_prefix ? watch_config_prefix<int>(
                             agent->kv(), "app/",
                             [this](const Labels& values) {
                               return values.empty() && has_default ? 0 : std::stoi(values.at("limit"));
                             })
                       : watch_config<int>(agent->kv(), "app/limit", [](std::string_view text) {
                           return std::stoi(std::string(text));
                         });
  }
  void set(const std::string& value) {
    value_of(world.wait(server->kv().put("app/limit", value)));
    world.run_for(5s);
  }
  Result<View<int>> restart() {
    config.reset();
    world.crash(std::move(agent));
    start();
    return world.wait(config->first());
  }
  /// The next start uses it.
  void create_token() {
    options.token = "00000000-0000-4000-8000-00000000000b";
    const std::string token = R"({"Policies":[{"Name":"global-management"}],"AccessorID":")" + accessor +
                              R"(","SecretID":")" + options.token + "\"}";
    REQUIRE(value_of(world.wait(server->request({"PUT", "/v1/acl/token", token}))).status == 200);
  }
  void start_server() {
    server = value_of(world.start(server_options, "server"));
    world.run_for(2min);
  }

  const std::string accessor = "00000000-0000-4000-8000-00000000000a";
  bool has_default = true;  ///< whether an empty prefix is valid
  const bool by_prefix = GENERATE(false, true);
  const bool remote = GENERATE(true, false);
  AgentOptions options =
      remote ? AgentOptions{.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}
             : AgentOptions{.mode = Mode::kClient, .join = {"server"}, .acl = {.enabled = true}};
  const AgentOptions server_options{.mode = Mode::kServer,
                                    .data_dir = "/data",
                                    .http_listen = "10.0.0.1:8500",
                                    .token = "root",
                                    .bootstrap_expect = 1,
                                    .acl = {.enabled = true, .initial_management_token = "root"}};
  World world;
  std::unique_ptr<Agent> server = value_of(world.start(server_options, "server"));
  std::unique_ptr<Agent> agent;
  std::optional<Watch<int>> config;
};

TEST_CASE("the last valid configuration survives restarts during an outage", "[saved_config]") {
  ConfiguredProgram program;
  const bool invalid = GENERATE(false, true);
  CAPTURE(program.remote, program.by_prefix, invalid);
  if (invalid) program.set("seven");
  program.world.crash(std::move(program.server));
  for (int restart = 0; restart < 2; ++restart) {
    const View<int> first = value_of(program.restart());
    CHECK(*first.value == 7);
    CHECK_FALSE(first.meta.live);
    program.world.run_for(30s);
    CHECK(program.world.wait(program.config->next()).status().code() == Code::kUnavailable);
  }
  program.start_server();
  CHECK(*program.config->latest().value == 7);
  program.set("8");
  CHECK(*program.config->latest().value == 8);
  CHECK(program.config->latest().meta.live);
}

TEST_CASE("a saved configuration is not used where it does not apply", "[saved_config]") {
  ConfiguredProgram program;
  CAPTURE(program.remote, program.by_prefix);
  SECTION("the key was deleted") {
    program.has_default = GENERATE(true, false);
    value_of(program.world.wait(program.server->kv().erase("app/limit")));
    program.world.run_for(5s);
  }
  SECTION("the key was deleted while another token was in use") {
    program.create_token();
    value_of(program.world.wait(program.agent->set_token(std::exchange(program.options.token, "root"))));
    program.world.run_for(10s);
    value_of(program.world.wait(program.server->kv().erase("app/limit")));
    program.world.run_for(5s);
    program.set("seven");
    (void)program.restart();
    program.world.run_for(1min);
  }
  SECTION("the token is another") { program.options.token = "other"; }
  program.set("seven");
  program.world.crash(std::move(program.server));
  (void)program.restart();
  program.world.run_for(30s);
  CHECK(*program.config->latest().value == 0);
}

TEST_CASE("a saved configuration follows a token rotation", "[saved_config]") {
  ConfiguredProgram program;
  CAPTURE(program.remote, program.by_prefix);
  program.set("seven");
  const bool restarts = GENERATE(false, true);
  if (restarts) {
    (void)program.restart();
    program.world.run_for(1min);
  }
  program.create_token();
  value_of(program.world.wait(program.agent->set_token(program.options.token)));
  program.world.run_for(10s);
  program.world.crash(std::move(program.server));
  CHECK(*value_of(program.restart()).value == 7);
}

TEST_CASE("a deletion after a restart and a token rotation ends a saved configuration", "[saved_config]") {
  ConfiguredProgram program;
  CAPTURE(program.remote, program.by_prefix);
  program.has_default = false;
  program.set("seven");
  (void)program.restart();
  program.world.run_for(1min);
  program.create_token();
  value_of(program.world.wait(program.agent->set_token(program.options.token)));
  value_of(program.world.wait(program.server->kv().erase("app/limit")));
  program.world.run_for(10s);
  program.set("eight");
  program.world.crash(std::move(program.server));
  CHECK_FALSE(program.restart().ok());
  program.options.token = "root";
  CHECK_FALSE(program.restart().ok());
}

TEST_CASE("a saved configuration ends with its token", "[saved_config]") {
  ConfiguredProgram program;
  program.create_token();
  (void)program.restart();
  program.world.run_for(1min);
  program.set("seven");
  REQUIRE(*program.config->latest().value == 7);
  value_of(program.world.wait(program.server->request({"DELETE", "/v1/acl/token/" + program.accessor})));
  program.world.run_for(10min);
  program.world.crash(std::move(program.server));
  CHECK_FALSE(program.restart().ok());
}

TEST_CASE("a saved configuration is not live until the servers confirm it", "[saved_config]") {
  ConfiguredProgram program;
  CAPTURE(program.remote, program.by_prefix);
  program.world.cut("server", "app");
  program.set("8");
  program.set("nine");
  REQUIRE(*value_of(program.restart()).value == 7);
  for (int outage = 0; outage < 2; ++outage) {
    program.world.cut("server", "app");
    program.world.run_for(1min);
    program.world.mend("server", "app");
    program.world.run_for(2min);
    CHECK(*program.config->latest().value == 7);
    CHECK_FALSE(program.config->latest().meta.live);
  }
  program.set("7");
  CHECK(program.config->latest().meta.live);
}

TEST_CASE("a full disk does not hold up a configuration", "[saved_config]") {
  ConfiguredProgram program;
  CAPTURE(program.remote, program.by_prefix);
  for (const int value : {8, 9}) {
    program.world.set_disk("app", {.capacity = 0});
    program.set(std::to_string(value));
    CHECK(*program.config->latest().value == value);
    program.world.set_disk("app", {});
    program.set("ten");
  }
  program.world.crash(std::move(program.server));
  CHECK(*value_of(program.restart()).value == 9);
}

}  // namespace
}  // namespace discovery::recipes_test
