#include "lib/cluster/gossip/cluster_choice.h"

#include <set>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/gossip/consul_pool.h"
#include "lib/cluster/raft/cluster_id.h"

namespace discovery::gossip {
namespace {

constexpr const char* kOriginal = "0000000000000101";
constexpr const char* kRecovered = "0000000010000108";

/// `members` has one letter for each name.
Member server_of(const std::string& cluster, const std::string& name, const std::string& datacenter = "dc1",
                 const std::string& members = {}) {
  base::Labels tags =
      pool_tags({.datacenter = datacenter, .id = name, .build = "1.16.4:", .server = true}, PoolKind::kLan);
  std::vector<std::string> ids{name};
  for (const char letter : members) ids.emplace_back(1, letter);
  if (!cluster.empty()) set_cluster_id(tags, cluster, ids);
  Member member{.name = name, .meta = encode_tags(tags), .status = Member::Status::kAlive};
  member.address.port = static_cast<unsigned char>(name.front());
  return member;
}

struct ChoosingAgent {
  /// The names of the servers in use after these changes.
  std::string uses(const std::vector<Member>& changed) {
    for (const Member& member : changed) {
      used.erase(member.name.str());
      if (member.status == Member::Status::kAlive) used.insert(member.name.str());
    }
    std::string names;
    for (const std::string& name : used) names += name;
    return names;
  }
  std::string sees(Member member, Member::Status status = Member::Status::kAlive) {
    member.status = status;
    return uses(choice.update(member));
  }
  void hears_leader() {
    for (const auto& challenger : choice.challengers()) choice.confirm_rival(challenger);
  }

  ClusterChoice choice;
  std::set<std::string> used;
};

TEST_CASE_METHOD(ChoosingAgent, "An agent uses the servers of one cluster for each datacenter",
                 "[gossip][cluster]") {
  CHECK(sees(server_of("y", "a")) == "a");
  CHECK(sees(server_of("x", "b")) == "a");
  CHECK_THAT(choice.conflict("dc1"), Catch::Contains("\"b\""));
  hears_leader();
  CHECK(sees(server_of("z", "d", "dc2")) == "ad");
  CHECK(sees(server_of("x", "c")) == "bcd");
  CHECK(uses(choice.set_own("dc1", "y")) == "ad");
  CHECK(sees(server_of("", "e")) == "ade");
}

TEST_CASE_METHOD(ChoosingAgent, "An outage moves an agent to a rebuilt cluster, but not to a rival",
                 "[gossip][cluster]") {
  const std::string other = GENERATE("y", "");
  sees(server_of("x", "a"));
  CHECK(sees(server_of(other, "b")) == "a");
  SECTION("gossip was slow to notice the failure") {
    CHECK(sees(server_of("x", "a"), Member::Status::kFailed) == "b");
  }
  SECTION("both clusters have run at once") {
    hears_leader();
    CHECK(sees(server_of("x", "a"), Member::Status::kFailed).empty());
    CHECK(sees(server_of(other, "b"), Member::Status::kFailed).empty());
    CHECK(sees(server_of(other, "b")).empty());
    SECTION("the outage ends") { CHECK(sees(server_of("x", "a")) == "a"); }
    SECTION("a server takes over the address") { CHECK(sees(server_of("z", "a2")) == "a2"); }
    SECTION("force-leave") { CHECK(sees(server_of("x", "a"), Member::Status::kLeft) == "b"); }
    SECTION("gossip forgets the server") { CHECK(uses(choice.forget("a")) == "b"); }
  }
}

TEST_CASE_METHOD(ChoosingAgent, "A server without an ID belongs to the cluster that lists it",
                 "[gossip][cluster]") {
  for (const char* name : {"a", "b", "c"}) sees(server_of("", name));
  CHECK(sees(server_of("y", "s")) == "abc");
  CHECK(sees(server_of("x", "a", "dc1", "bc")) == "abc");
  CHECK(sees(server_of("", "d")) == "abc");
  CHECK(sees(server_of("x", "a", "dc1", "bcd")) == "abcd");
  // After a migration back to Consul.
  CHECK(sees(server_of("x", "a"), Member::Status::kLeft) == "bcd");
  CHECK(sees(server_of("", "e")) == "bcde");
}

TEST_CASE_METHOD(ChoosingAgent, "Upgraded servers count while their leader may be an older one",
                 "[gossip][cluster]") {
  sees(server_of("y", "s"));
  for (const char* name : {"a", "b"}) {
    Member upgraded = server_of("", name);
    base::Labels tags = upgraded.tags();
    tags.set(kReleaseTag, "0.4.0");
    upgraded.meta = encode_tags(tags);
    CHECK(sees(upgraded) == "s");
  }
  CHECK(sees(server_of("", "c")) == "abc");
}

TEST_CASE_METHOD(ChoosingAgent, "An agent follows a recovery once its cluster has no leader",
                 "[gossip][cluster]") {
  sees(server_of(kOriginal, "a"));
  sees(server_of(kOriginal, "b"));
  CHECK(sees(server_of(kRecovered, "c")) == "ab");
  CHECK(choice.conflict("dc1").empty());
  const auto hears_no_leader = [&, challenger = choice.challengers().at(0)](bool answered, int second) {
    return uses(choice.note_no_leader(challenger, answered, std::chrono::seconds(second)));
  };
  CHECK(hears_no_leader(true, 100) == "ab");
  SECTION("the servers are gone") { CHECK(hears_no_leader(false, 101) == "c"); }
  SECTION("they have no quorum") {
    CHECK(hears_no_leader(true, 120) == "c");
    CHECK(sees(server_of(kOriginal, "d")) == "c");
    CHECK(sees(server_of("0000000020000110", "c")) == "c");  // a second recovery
  }
  SECTION("a rival has gained a server") {
    hears_leader();
    sees(server_of(kRecovered, "d"));
    CHECK(uses(choice.note_no_leader(choice.challengers().at(0), false, std::chrono::seconds(200))) == "ab");
  }
  SECTION("it was an election") {
    hears_leader();
    CHECK(hears_no_leader(false, 200) == "ab");
    CHECK_FALSE(choice.conflict("dc1").empty());
  }
}

TEST_CASE_METHOD(ChoosingAgent, "An outage does not move an agent to the servers lost in a recovery",
                 "[gossip][cluster]") {
  sees(server_of(kRecovered, "c"));
  sees(server_of(kRecovered, "c"), Member::Status::kFailed);
  CHECK(sees(server_of(kOriginal, "a")).empty());
  CHECK(sees(server_of(kRecovered, "c")) == "c");
  // This agent has not seen the recovery, which may be that of a copy.
  CHECK(sees(server_of(kOriginal, "b")) == "ab");
}

TEST_CASE("Two recoveries of one cluster do not descend from each other", "[gossip][cluster]") {
  const std::string low = raft::format_cluster_id(raft::recovered_cluster_id(0x101, 0));
  const std::string high = raft::format_cluster_id(raft::recovered_cluster_id(0x101, ~0U));
  CHECK(low == "0000000010000100");
  CHECK(high == "00000000120000fe");
  CHECK(raft::descends_from(low, kOriginal));
  CHECK(raft::descends_from(high, kOriginal));
  CHECK_FALSE(raft::descends_from(high, low));
  CHECK_FALSE(raft::descends_from(kOriginal, high));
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
