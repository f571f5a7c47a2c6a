#include "lib/cluster/gossip/cluster_choice.h"

#include <set>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/gossip/consul_pool.h"

namespace discovery::gossip {
namespace {

Member server_of(const std::string& cluster, const std::string& name, const std::string& datacenter = "dc1") {
  base::Labels tags =
      pool_tags({.datacenter = datacenter, .build = "1.16.4:", .server = true}, PoolKind::kLan);
  if (!cluster.empty()) set_cluster_id(tags, cluster);
  return {.name = name, .meta = encode_tags(tags), .status = Member::Status::kAlive};
}

TEST_CASE("An agent uses the servers of one cluster for each datacenter", "[gossip][cluster]") {
  ClusterChoice choice;
  std::set<std::string> used;
  const auto uses = [&](const std::vector<Member>& changed) {
    for (const Member& member : changed) {
      used.erase(member.name.str());
      if (member.status == Member::Status::kAlive) used.insert(member.name.str());
    }
    std::string names;
    for (const std::string& name : used) names += name;
    return names;
  };
  CHECK(uses(choice.update(server_of("y", "a"))) == "a");
  CHECK(uses(choice.update(server_of("x", "b"))) == "a");
  CHECK_THAT(choice.conflict("dc1"), Catch::Contains("\"b\""));
  CHECK(uses(choice.update(server_of("", "c"))) == "ac");
  CHECK(uses(choice.update(server_of("z", "d", "dc2"))) == "acd");
  CHECK(uses(choice.update(server_of("x", "c"))) == "bcd");
  CHECK(uses(choice.set_own("dc1", "y")) == "ad");
}

TEST_CASE("A server keeps out pools that have only other clusters of its datacenter", "[gossip][cluster]") {
  ClusterChoice choice;
  const auto admits = [&](const std::vector<Member>& members) {
    std::vector<Node> nodes;
    nodes.reserve(members.size());
    for (const Member& member : members)
      nodes.push_back({.name = member.name,
                       .meta = member.meta,
                       .address = member.address,
                       .state = Node::State::kAlive});
    return choice.admit(nodes).ok();
  };
  CHECK(admits({server_of("y", "a")}));
  choice.set_own("dc1", "x");
  CHECK_FALSE(admits({server_of("y", "a"), server_of("", "b")}));
  CHECK(admits({server_of("y", "a"), server_of("x", "b")}));
  CHECK(admits({server_of("y", "a", "dc2")}));
  choice.update(server_of("", "a"));
  CHECK(admits({server_of("y", "a")}));
  Member namesake = server_of("y", "a");
  ++namesake.address.port;
  CHECK_FALSE(admits({namesake}));
}

}  // namespace
}  // namespace discovery::gossip
