#include <atomic>
#include <future>

#include <discovery/live_config.h>
#include <discovery/shards.h>

#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

Result<int> parse_limit(std::string_view text) {
  const int limit = std::stoi(std::string(text));
  if (limit < 0) return Status(Code::kUnavailable, "the limit is negative");
  return limit;
}

TEST_CASE("an invalid configuration is reported and not applied") {
  World world;
  const auto agent = value_of(world.start());
  KVStore kv = agent->kv();
  auto config = watch_config<int>(kv, "limit", parse_limit);
  check_error(world.wait(config.first()).status(), Code::kNotFound, "\"limit\"");
  CHECK(*config.latest().value == 0);
  CHECK_FALSE(config.latest().meta.live);

  std::vector<Status> seen;
  config.on_change([&](const Result<Update<int>>& update) { seen.push_back(update.status()); });
  const auto set = [&](const std::string& text) {
    value_of(world.wait(kv.put("limit", text)));
    world.run_for(1s);
    return seen.back();
  };
  check_error(set("-1"), Code::kInvalidArgument, "negative");
  check_error(world.wait(config.first()).status(), Code::kInvalidArgument, "negative");
  CHECK(set("7").ok());
  const Index index = config.latest().meta.index;
  check_error(set("-2"), Code::kInvalidArgument, "\"limit\" is invalid: the limit is negative");
  check_error(set("seven"), Code::kInvalidArgument, "threw");
  CHECK(world.log("one").back().find("is invalid") != std::string::npos);
  value_of(world.wait(kv.erase("limit")));
  world.run_for(1s);
  CHECK(seen.back().code() == Code::kNotFound);
  CHECK(*config.latest().value == 7);
  CHECK(config.latest().meta.index == index);
  CHECK(*value_of(world.wait(config.first())).value == 7);
  CHECK(set("8").ok());
  CHECK(*config.latest().value == 8);
}

TEST_CASE("a prefix is parsed whole, without the prefix") {
  World world;
  const auto agent = value_of(world.start());
  std::vector<Labels> parsed;
  auto config = watch_config_prefix<std::string>(agent->kv(), "db/", [&](const Labels& values) {
    parsed.push_back(values);
    return values.empty() ? "default" : values.at("host") + ":" + values.at("port");
  });
  CHECK(*value_of(world.wait(config.first())).value == "default");
  for (const std::string number : {"1", "2", "3"})
    value_of(world.wait(agent->kv().commit({Put{"db/host", "h" + number}, Put{"db/port", number}})));
  world.run_for(1s);
  CHECK(*config.latest().value == "h3:3");
  for (const Labels& values : parsed) CHECK((values.empty() || values.at("host") == "h" + values.at("port")));
}

TEST_CASE("a configuration survives an outage and the agent's end without being parsed again") {
  const bool valid = GENERATE(true, false);
  World world;
  const auto server = value_of(world.start({.http_listen = "0.0.0.0:8500"}, "server"));
  auto app = value_of(world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "app"));
  value_of(world.wait(server->kv().put("limit", "7")));
  int parses = 0;
  auto config = watch_config<int>(app->kv(), "limit", [&](std::string_view text) {
    ++parses;
    return parse_limit(text);
  });
  value_of(world.wait(config.first()));
  if (!valid) value_of(world.wait(server->kv().put("limit", "-1")));
  world.run_for(1s);
  world.cut("server", "app");
  world.run_for(1min);
  CHECK_FALSE(config.latest().meta.live);
  CHECK(*config.latest().value == 7);
  world.mend("server", "app");
  world.run_for(1min);
  CHECK(config.latest().meta.live);
  app.reset();
  CHECK_FALSE(config.latest().meta.live);
  CHECK(*config.latest().value == 7);
  CHECK(parses == (valid ? 1 : 2));
  CHECK(world.wait(config.next()).status().code() == Code::kCancelled);
}

TEST_CASE("configurations and shards keep their values while ACLs hide their input") {
  const bool remote = GENERATE(false, true);
  World world;
  AgentOptions options{.http_listen = "127.0.0.1:8500"};
  options.acl = {.enabled = true, .initial_management_token = "root"};
  options.token = "root";
  const auto daemon = value_of(world.start(options));
  const auto put = [&](const std::string& path, const std::string& body) {
    const auto response =
        value_of(world.wait(daemon->request({.method = "PUT", .path = path, .body = body})));
    INFO(response.body);
    REQUIRE(response.status == 200);
  };
  const std::string accessor = "11111111-1111-1111-1111-111111111111",
                    secret = "22222222-2222-2222-2222-222222222222";
  const std::string ids = R"({"AccessorID": ")" + accessor + R"(", "SecretID": ")" + secret + "\"";
  const std::string granted = ids + R"(, "Policies": [{"Name": "reader"}]})";
  put("/v1/acl/policy",
      R"({"Name": "reader", "Rules": "key_prefix \"\" { policy = \"read\" } )"
      R"(service_prefix \"\" { policy = \"read\" } node_prefix \"\" { policy = \"read\" }"})");
  put("/v1/acl/token", granted);
  put("/v1/kv/db/host", "h");
  const auto registration = value_of(world.wait(daemon->registry().add({.name = "worker", .port = 1})));
  world.run_for(5s);

  const auto app = value_of(world.start({.mode = Mode::kRemote}));
  const Agent& agent = remote ? *app : *daemon;
  const Read read{.call = {.token = secret}};
  auto config = watch_config_prefix<std::size_t>(
      agent.kv(), "db/", [](const Labels& values) { return values.size(); }, read);
  auto shards = watch_shards(agent.registry(), {.service = "worker",
                                                .count = 4,
                                                .node = value_of(world.wait(daemon->node())),
                                                .lookup = {.read = read}});
  Status config_status, shards_status;
  config.on_change([&](const auto& update) { config_status = update.status(); });
  shards.on_change([&](const auto& update) { shards_status = update.status(); });
  world.run_for(1s);

  put("/v1/acl/token/" + accessor, ids + "}");
  put("/v1/kv/db/port", "1");
  world.run_for(11min);
  check_error(config_status, Code::kPermissionDenied, "\"db/\"");
  check_error(shards_status, Code::kPermissionDenied, "\"worker\"");
  CHECK(*config.latest().value == 1);
  CHECK(shards.latest().value->numbers.size() == 4);

  put("/v1/acl/token/" + accessor, granted);
  world.run_for(11min);
  CHECK(config_status.ok());
  CHECK(shards_status.ok());
  CHECK(*config.latest().value == 2);
}

TEST_CASE("invalid arguments of a configuration watch are refused by name") {
  World world;
  auto agent = value_of(world.start());
  const KVStore kv = agent->kv();
  check_error(world.wait(watch_config<int>(kv, "", parse_limit).first()).status(), Code::kInvalidArgument,
              "key");
  check_error(world.wait(watch_config<int>(kv, "k", nullptr).first()).status(), Code::kInvalidArgument,
              "parse");
  check_error(world.wait(watch_config_prefix<int>(kv, "k", nullptr).first()).status(), Code::kInvalidArgument,
              "parse");
  const auto early = watch_config<int>(kv, "k", parse_limit);
  agent.reset();
  CHECK(world.wait(early.first()).status().code() == Code::kCancelled);
  CHECK(world.wait(watch_config<int>(kv, "k", parse_limit).first()).status().code() == Code::kCancelled);
}

TEST_CASE("a parse function that blocks delays only its own watch") {
  const auto agent = value_of(Agent::start());
  KVStore kv = agent->kv();
  value_of(kv.put("limit", "1").get());
  std::promise<void> unblock;
  std::atomic<int> entered = 0, left = 0;
  auto slow = watch_config<int>(kv, "limit", [&, gate = unblock.get_future().share()](std::string_view text) {
    ++entered;
    gate.wait();
    std::this_thread::sleep_for(20ms);
    ++left;
    return parse_limit(text);
  });
  CHECK(eventually([&] { return entered == 1; }));
  auto other = watch_config<int>(kv, "limit", parse_limit);
  for (int i = 2; i <= 20; ++i) CHECK(kv.put("limit", std::to_string(i)).get().ok());
  CHECK(eventually([&] { return *other.latest().value == 20; }));
  CHECK(entered == 1);
  unblock.set_value();
  CHECK(eventually([&] { return *slow.latest().value == 20; }));

  const int before = entered;
  value_of(kv.put("limit", "21").get());
  CHECK(eventually([&] { return entered > before; }));
  slow.cancel();
  CHECK(left == entered);
}

}  // namespace
}  // namespace discovery::recipes_test
