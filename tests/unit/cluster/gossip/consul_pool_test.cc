#include "lib/cluster/gossip/consul_pool.h"

#include <catch2/catch.hpp>

#include "lib/cluster/gossip/envelope.h"
#include "lib/foundation/env/random.h"
#include "tests/unit/cluster/gossip/captures.h"

namespace discovery::gossip {
namespace {

/// What a real agent said of itself when it joined.
std::pair<std::string, base::Labels> captured(const std::string& name) {
  env::SeededRandom random(1);
  const Keyring none;
  Envelope envelope = *Envelope::create({}, none, random);
  StreamReader reader(envelope, true);
  REQUIRE(*reader.add(capture(name).bytes));
  std::pair<std::string, base::Labels> agent;
  read_push_pull(reader.message().substr(1))->each_node([&](const NodeState& node) {
    if (agent.first.empty()) agent = {std::string(node.name), decode_tags(node.meta)};
  });
  return agent;
}

Node node_of(const PoolAgent& agent, PoolKind pool) {
  return {.name = pool_name(agent, pool),
          .meta = encode_tags(pool_tags(agent, pool)),
          .state = Node::State::kAlive};
}

TEST_CASE("Agents say of themselves what Consul's do", "[gossip][consul]") {
  const auto [server_name, server] = captured("consul_server_pushpull");
  const auto read = read_server(server_name, server);
  REQUIRE(read);
  CHECK(read->datacenter == "dc1");
  CHECK(read->port == 8300);
  CHECK(pool_tags(*read, PoolKind::kLan) == server);

  auto [client_name, client] = captured("consul_client_pushpull");
  CHECK_FALSE(read_server(client_name, client));
  PoolAgent agent{.name = client_name, .datacenter = "dc1"};
  agent.id = client.find("id")->str();
  agent.build = client.find("build")->str();
  base::Labels ours = pool_tags(agent, PoolKind::kLan);
  ours.set("acls", "0");  // newer clients do not send it
  CHECK(ours == client);
}

TEST_CASE("A pool of a datacenter lets in who belongs there", "[gossip][consul]") {
  PoolAgent self{.name = "n1", .datacenter = "dc1", .id = "id-1", .build = "1.16.1:", .server = true};
  const auto admit = consul_pool(self, PoolKind::kLan).swim.admit;
  const auto answer = [&](std::vector<PoolAgent> agents) {
    std::vector<Node> nodes;
    for (const PoolAgent& agent : agents) nodes.push_back(node_of(agent, PoolKind::kLan));
    return admit(nodes).message();
  };
  PoolAgent other{.name = "n2", .datacenter = "dc1", .id = "id-2", .build = "1.16.1:"};
  CHECK(answer({self, other}).empty());
  PoolAgent third = other;
  third.name = "n3";
  CHECK(answer({other, third}) == "Member 'n3' has conflicting node ID 'id-2' with member 'n2'");
  third.id = "id-1";
  CHECK(answer({third}) == "Member 'n3' has conflicting node ID 'id-1' with this agent's ID");
  third.id = "id-3";
  third.datacenter = "dc2";
  CHECK(answer({other, third}) == "Member 'n3' part of wrong datacenter 'dc2'");
  other.build = third.build = "0.8.4:";  // when ids could be alike still
  third.datacenter = "dc1";
  third.id = "id-2";
  CHECK(answer({other, third}).empty());
}

TEST_CASE("Servers bring each other into the pool of all datacenters", "[gossip][consul]") {
  PoolAgent self{.name = "n1", .datacenter = "dc1", .id = "id-1", .build = "1.16.1:", .server = true};
  self.wan_join_port = 8302;
  const auto member = [](const PoolAgent& agent, PoolKind kind, const char* ip) {
    SerfOptions options = consul_pool(agent, kind);
    options.swim.address = {std::string(ip, 4), 8301};
    return std::make_unique<Serf>(options, 1, std::chrono::hours(1));
  };
  const auto lan = member(self, PoolKind::kLan, "\x0a\0\0\1"),
             wan = member(self, PoolKind::kWan, "\x0a\0\0\1");
  CHECK(missing_from_wan(*lan, *wan).empty());
  for (const char* name : {"n2", "n3"}) {
    PoolAgent other = self;
    other.name = name;
    other.id = name;
    other.server = name == std::string("n2");
    const std::string state = member(other, PoolKind::kLan, "\x0a\0\0\2")->local_state(false);
    CHECK(lan->merge(std::chrono::hours(1), *read_push_pull(std::string_view(state).substr(1))).ok());
  }
  CHECK(lan->members().size() == 3);
  CHECK(missing_from_wan(*lan, *wan) == std::vector<std::string>{"n2.dc1/10.0.0.2:8302"});
}

TEST_CASE("The pool of all datacenters is for servers", "[gossip][consul]") {
  PoolAgent self{.name = "n1", .datacenter = "dc1", .id = "id-1", .build = "1.16.1:", .server = true};
  const SerfOptions options = consul_pool(self, PoolKind::kWan);
  CHECK(options.swim.name == "n1.dc1");
  PoolAgent other = self;
  other.datacenter = "dc2";
  CHECK(options.swim.admit(std::vector{node_of(other, PoolKind::kWan)}).ok());
  other.server = false;
  CHECK(options.swim.admit(std::vector{node_of(other, PoolKind::kWan)}).message() ==
        "Member 'n1.dc2' is not a server");
}

}  // namespace
}  // namespace discovery::gossip
