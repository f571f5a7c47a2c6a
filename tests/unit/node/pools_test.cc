// An agent in its pools: among members of Serf's, servers of other datacenters, and agents that belong apart.

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/agent/local/event_codec.h"
#include "lib/cluster/gossip/consul_pool.h"
#include "lib/cluster/gossip/pool.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/node/agent_stack.h"
#include "lib/sdk/api/remote_stack.h"

namespace discovery::node {
namespace {

using namespace std::chrono_literals;

constexpr const char* kKey = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
constexpr const char* kOther = "a3ZHTHRKTU4yZ0hYaEV4TnZPYkpKd1RzVzBhbGRWMXU=";

/// A datacenter's only server, on a machine of its own.
struct Server {
  Server(env::Simulation& in, env::SimEnv& on, agent::Config from = {})
      : world(in), machine(on), config(from) {
    config.node_name = machine.name();
    config.dev_mode = config.data_dir.empty();
    config.server = config.bootstrap = config.gossip = true;
    config.bind_addr = machine.address();
    start();
  }
  void start() {
    AgentHost host{.dns_over_udp = false};
    host.left = [this] { left = true; };
    host.join_failed = [this](const Status& why) { failure = why.message(); };
    auto made = AgentStack::create(machine, config, std::move(host));
    REQUIRE(made.ok());
    agent = *std::move(made);
    const Status started = agent->start();
    INFO(started.message());
    REQUIRE(started.ok());
  }

  template <class T>
  Result<T> wait_for(Async<T> operation) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    operation.then([result](Result<T> value) { result->emplace(std::move(value)); });
    REQUIRE(world.run_until([&] { return result->has_value(); }, 1min));
    return **result;
  }
  std::string join(const std::string& address, bool wan = false) {
    return wait_for(agent->control().join(address, wan, {})).status().message();
  }
  /// "name status" of each, as far as the filter lets through.
  std::vector<std::string> members(bool wan = false, const std::string& filter = {}) {
    std::vector<std::string> seen;
    const auto members = wait_for(agent->parts().local->members(wan, filter, {}));
    REQUIRE(members.ok());
    for (const model::Member& one : *members) seen.push_back(one.name + " " + std::to_string(one.status));
    return seen;
  }
  bool sees(const std::string& member, bool wan = false) {
    return world.run_until(
        [&] {
          const auto all = members(wan);
          return std::find(all.begin(), all.end(), member) != all.end();
        },
        2min);
  }
  std::vector<std::string> events() {
    std::vector<std::string> names;
    const auto list = wait_for(agent->parts().events->list({}, {}));
    for (const auto& event : list->events) names.push_back(event->name);
    return names;
  }

  env::Simulation& world;
  env::SimEnv& machine;
  agent::Config config;
  std::unique_ptr<AgentStack> agent;
  bool left = false;
  std::string failure;
};

/// A member that knows nothing of agents, or shows itself as one of Consul's.
struct Other {
  Other(env::SimEnv& on, gossip::PoolOptions options = {}) {
    if (options.serf.swim.name.empty()) options.serf.swim.name = on.name();
    options.bind = {on.address(), 8301};
    pool = *gossip::Pool::start(on, std::move(options), [this](const gossip::SerfEvent& event) {
      if (const auto* message = std::get_if<gossip::UserEventMessage>(&event)) heard.push_back(*message);
    });
  }
  int sees(const std::string& name) const {
    const auto& members = pool->serf().members();
    const auto found = members.find(name);
    return found == members.end() ? 0 : static_cast<int>(found->second.status);
  }

  std::vector<gossip::UserEventMessage> heard;
  std::unique_ptr<gossip::Pool> pool;
};

struct Machines {
  env::Simulation world{5};
  env::SimEnv& one = world.add_env("one");
  env::SimEnv& two = world.add_env("two");
  env::SimEnv& three = world.add_env("three");
};

TEST_CASE("An agent and members of Serf's are one pool", "[api][pools]") {
  Machines machines;
  agent::Config config;
  config.lan.retry_join = {"two"};
  Server server(machines.world, machines.one, config);
  machines.world.run_for(10s);  // nobody is there yet
  CHECK(server.members() == std::vector<std::string>{"one 1"});
  Other serf(machines.two);
  CHECK(server.sees("two 1"));
  CHECK(serf.sees("one") == 1);
  CHECK(serf.pool->serf().members().find("one")->second.tags().find("role")->view() == "consul");
  CHECK(server.members(false, "Name == two") == std::vector<std::string>{"two 1"});
  CHECK(server.failure.empty());

  const auto fired = server.wait_for(server.agent->parts().events->fire({.name = "deploy"}, {}));
  REQUIRE(fired.ok());
  const std::string payload = agent::encode_user_event({.id = "x", .name = "back"});
  const auto answer = [&](gossip::Serf& serf_itself, gossip::Time now) {
    return serf_itself.fire(now, "consul:event:back", payload, false);
  };
  CHECK(machines.world.run_until(
      [&] { return !serf.heard.empty() && serf.heard.back().name == "consul:event:deploy"; }, 10s));
  CHECK(agent::decode_user_event(serf.heard.back().payload)->id == fired->id);
  CHECK(serf.pool->act(answer).ok());
  CHECK(machines.world.run_until([&] { return server.events().size() == 2; }, 10s));
  CHECK(server.events() == std::vector<std::string>{"deploy", "back"});

  SECTION("who fails is seen, and may be taken for one that has left") {
    serf.pool.reset();
    machines.world.crash(machines.two);
    CHECK(server.sees("two 4"));
    CHECK(server.wait_for(server.agent->control().force_leave("TWO", false, false, {})).ok());
    CHECK(server.members() == std::vector<std::string>{"one 1", "two 3"});
    CHECK(server.wait_for(server.agent->control().force_leave("two", true, false, {})).ok());
    CHECK(server.members() == std::vector<std::string>{"one 1"});
    CHECK(server.wait_for(server.agent->control().force_leave("two", true, false, {})).status().message() ==
          "agent: No node found with name 'two'");
  }
  SECTION("others see that it leaves") {
    const Duration begin = machines.world.now();
    CHECK(server.wait_for(server.agent->control().leave({})).ok());
    CHECK(server.left);
    CHECK(machines.world.now() - begin < 13s);
    CHECK(serf.sees("one") == 3);
  }
  SECTION("the state knows where the agent is") {
    machines.world.run_for(1min);
    const auto places = server.wait_for(server.agent->parts().backend->query(model::ListCoordinates{}, {}));
    REQUIRE(places.ok());
    const auto& list = std::get<model::Coordinates>(places->value());
    REQUIRE(list.size() == 1);
    CHECK(list[0]->node == "one");
    CHECK(list[0]->coordinate.error < 1.5);
  }
}

TEST_CASE("A program that asks an agent has its part in the pool's events", "[api][pools]") {
  Machines machines;
  agent::Config config;
  config.client_addr = {machines.one.address()};
  Server server(machines.world, machines.one, config);
  Other serf(machines.two);
  REQUIRE(server.join("two").empty());
  api::RemoteStack program(machines.three, {.remote_urls = {"http://one:8500"}});
  REQUIRE(program.start().ok());
  std::vector<std::string> heard;
  const auto subscription = program.parts().events->subscribe(
      "", [&heard](const model::UserEventPtr& event) { heard.push_back(event->name); });
  machines.world.run_for(1s);
  CHECK(serf.pool
            ->act([&](gossip::Serf& member, gossip::Time now) {
              return member.fire(
                  now, "consul:event:news",
                  agent::encode_user_event({.id = "11111111-2222-3333-4444-555555555555", .name = "news"}),
                  false);
            })
            .ok());
  CHECK(machines.world.run_until([&] { return !heard.empty(); }, 10s));
  CHECK(heard == std::vector<std::string>{"news"});
  CHECK(server.wait_for(program.parts().events->fire({.name = "answer"}, {})).ok());
  CHECK(machines.world.run_until(
      [&] { return !serf.heard.empty() && serf.heard.back().name == "consul:event:answer"; }, 10s));
}

TEST_CASE("Servers in development are no cluster, and say so", "[api][pools]") {
  Machines machines;
  Server one(machines.world, machines.one), two(machines.world, machines.two);
  const std::string reason =
      "Member 'one' is a server of 'dc1' as well: a development agent (-dev) runs alone; start the servers "
      "of a cluster with -server and -data-dir";
  const bool wan = GENERATE(false, true);
  const std::string port = wan ? ":8302" : ":8301";
  const std::string text = two.join("one", wan);
  CHECK(text == "1 error occurred:\n\t* Failed to join " + machines.one.address() + port + ": " +
                    (wan ? std::string(reason).replace(8, 3, "one.dc1") : reason) + "\n\n");
  machines.world.run_for(10s);
  CHECK(one.members(wan).size() == 1);
  CHECK(two.members(wan).size() == 1);

  agent::Config config;
  config.lan.retry_join = {"one"};
  Server three(machines.world, machines.three, config);
  CHECK(machines.world.run_until([&] { return !three.failure.empty(); }, 10s));
  CHECK(three.failure.find(reason) != std::string::npos);

  Other serf(machines.world.add_env("serf"));  // nor does somebody between them make them one
  CHECK(one.join("serf").empty());
  CHECK(two.join("serf").find(reason) != std::string::npos);
  machines.world.run_for(1min);
  CHECK(one.members().size() == 2);
  CHECK(two.members().size() == 1);
}

TEST_CASE("A client agent of Consul's is told that nobody would answer it", "[api][pools]") {
  Machines machines;
  Server server(machines.world, machines.one);
  gossip::PoolOptions options;
  options.serf = gossip::consul_pool({.name = "client", .datacenter = "dc1", .id = "c", .build = "1.16.4:"},
                                     gossip::PoolKind::kLan);
  Other client(machines.two, options);
  std::optional<std::string> answer;
  client.pool->join({"one"}, true,
                    [&](const Result<std::size_t>& joined) { answer = joined.status().message(); });
  CHECK(machines.world.run_until([&] { return answer.has_value(); }, 10s));
  CHECK(answer->find("remote error: Member 'client' is a client agent") != std::string::npos);
  machines.world.run_for(10s);
  CHECK(server.members().size() == 1);
  CHECK(client.pool->serf().members().size() == 1);
}

TEST_CASE("Servers of several datacenters know each other", "[api][pools]") {
  Machines machines;
  agent::Config config;
  config.datacenter = "dc2";
  Server one(machines.world, machines.one), two(machines.world, machines.two, config);
  CHECK(two.join("one", true).empty());
  CHECK(one.sees("two.dc2 1", true));
  CHECK(two.sees("one.dc1 1", true));
  CHECK(one.members() == std::vector<std::string>{"one 1"});
  machines.world.run_for(1min);
  const auto datacenters = *one.wait_for(one.agent->control().datacenters());
  REQUIRE(datacenters.size() == 2);
  CHECK(datacenters[1].datacenter == "dc2");
  REQUIRE(datacenters[1].servers.size() == 1);
  CHECK(datacenters[1].servers[0].node == "two");
  CHECK(datacenters[1].servers[0].coordinate.vec.size() == 8);
  CHECK(two.join("one").find("part of wrong datacenter 'dc1'") != std::string::npos);

  Other serf(machines.three);
  CHECK(one.join("three:8301", true).find("is not a server") != std::string::npos);
  config.ports.serf_wan = agent::kPortOff;
  Server alone(machines.world, machines.world.add_env("alone"), config);
  CHECK(alone.join("one", true) == "WAN Federation is disabled");
  CHECK(alone.members(true).empty());
  CHECK(alone.wait_for(alone.agent->control().datacenters())->empty());
  CHECK(alone.wait_for(alone.agent->control().leave({})).ok());
}

TEST_CASE("Keys are changed in both pools, and outlive a restart", "[api][pools]") {
  Machines machines;
  agent::Config config;
  config.data_dir = "/data";
  config.encrypt = kKey;
  Server server(machines.world, machines.one, config);
  using Verb = model::KeyOrder::Verb;
  const auto change = [&](Verb verb, const std::string& key = {}, bool local = false) {
    auto reports = server.wait_for(
        server.agent->control().change_keys({.verb = verb, .key = key, .local_only = local}, {}));
    REQUIRE(reports.ok());
    return *std::move(reports);
  };
  using Keys = std::map<std::string, std::uint64_t>;
  CHECK(change(Verb::kInstall, kOther)[1].error.empty());
  auto reports = change(Verb::kList);
  REQUIRE(reports.size() == 2);
  CHECK(reports[0].wan);
  for (const model::KeyringReport& report : reports) {
    CHECK(report.keys == Keys{{kKey, 1}, {kOther, 1}});
    CHECK(report.primary == Keys{{kKey, 1}});
    CHECK(report.members == 1);
  }
  CHECK(change(Verb::kRemove, kKey)[0].messages ==
        std::map<std::string, std::string>{{"one.dc1", "removing the primary key is not allowed"}});
  CHECK(change(Verb::kUse, kOther)[0].error.empty());
  CHECK(change(Verb::kRemove, kKey)[0].error.empty());
  CHECK(change(Verb::kUse, "x")[0].error == "illegal base64 data at input byte 0");
  CHECK(server.agent->facts().encrypted);
  server.agent.reset();
  server.start();
  reports = change(Verb::kList, {}, true);
  REQUIRE(reports.size() == 1);
  CHECK(reports[0].keys == Keys{{kOther, 1}});
  CHECK(std::any_of(machines.one.log_lines().begin(), machines.one.log_lines().end(), [](const auto& line) {
    return line.message.find("keyring doesn't include key provided with -encrypt") != std::string::npos;
  }));
}

TEST_CASE("An agent finds its pool again after a restart", "[api][pools]") {
  Machines machines;
  agent::Config config;
  config.data_dir = "/data";
  Server server(machines.world, machines.one, config);
  Other serf(machines.two);
  REQUIRE(server.join("two").empty());
  machines.world.run_for(5s);
  server.agent.reset();
  server.start();
  CHECK(server.sees("two 1"));
}

TEST_CASE("Saved LAN addresses outlast the reconnect timeout while nobody answers", "[api][pools]") {
  Machines machines;
  agent::Config config;
  config.data_dir = "/data";
  config.lan.reconnect_timeout = 20min;
  Server server(machines.world, machines.one, config);
  std::optional<Other> serf(machines.two);
  REQUIRE(server.join("two").empty());
  machines.world.run_for(5s);
  server.agent.reset();
  serf.reset();
  server.start();
  machines.world.run_for(30min);
  server.agent.reset();
  serf.emplace(machines.two);  // without a snapshot, so it does not look for the agent
  server.start();
  CHECK(server.sees("two 1"));
}

TEST_CASE("Who is not of the allowed networks stays outside", "[api][pools]") {
  Machines machines;
  Other serf(machines.two);
  agent::Config config;
  config.lan.allowed_cidrs = {GENERATE("10.0.0.0/8", "192.168.0.0/16")};
  Server server(machines.world, machines.one, config);
  const std::string text = server.join("two");
  CHECK((text.find("which is in none of the allowed networks") != std::string::npos) ==
        config.lan.allowed_cidrs[0].starts_with("192"));
  CHECK(server.members().size() == (text.empty() ? 2 : 1));
}

TEST_CASE("A partition heals although the other side has a member outside the allowed networks",
          "[api][pools]") {
  Machines machines;
  agent::Config config;
  config.lan.allowed_cidrs = {machines.one.address() + "/32", machines.two.address() + "/32"};
  Server server(machines.world, machines.one, config);
  Other serf(machines.two), outside(machines.three);
  REQUIRE(server.join("two").empty());
  outside.pool->join({"two"}, true, [](const Result<std::size_t>&) {});
  machines.world.run_for(10s);
  for (env::SimEnv* other : {&machines.two, &machines.three}) machines.world.block(machines.one, *other);
  machines.world.run_for(2min);
  REQUIRE(server.sees("two 4"));
  for (env::SimEnv* other : {&machines.two, &machines.three}) machines.world.unblock(machines.one, *other);
  CHECK(server.sees("two 1"));
}

TEST_CASE("An agent that is alone in its pools sleeps", "[api][pools]") {
  const auto steps_of = [](bool gossip) {
    env::Simulation world(1);
    env::SimEnv& machine = world.add_env("one");
    agent::Config config;
    config.node_name = "one";
    config.dev_mode = true;
    config.bind_addr = machine.address();
    config.gossip = gossip;
    config.lan.probe_interval = config.wan.probe_interval = 100ms;  // as in development mode
    const auto agent = AgentStack::create(machine, config, {.dns_over_udp = false});
    REQUIRE((*agent)->start().ok());
    world.run_for(1min);
    int steps = 0;
    for (const Duration end = world.now() + 10min; world.now() < end && world.step();) ++steps;
    return steps;
  };
  CHECK(steps_of(true) - steps_of(false) < 10 * 20);  // one in three seconds
}

}  // namespace
}  // namespace discovery::node
