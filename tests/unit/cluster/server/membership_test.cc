// Who belongs to a cluster, and what the catalog says of the members of a pool.

#include "lib/cluster/server/leader/membership.h"

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/gossip/consul_pool.h"
#include "lib/cluster/server/cluster_view.h"
#include "lib/cluster/server/leader/autopilot.h"
#include "lib/cluster/server/log/state_machine.h"

namespace discovery::server {
namespace {

using gossip::Member;
using Kind = raft::Change::Kind;

gossip::PoolAgent agent_of(const std::string& name) {
  return {.name = name, .datacenter = "dc1", .id = name + "-id", .build = "1.16.4:", .server = true};
}

KnownServer known(const std::string& name, Member::Status status = Member::Status::kAlive) {
  return {agent_of(name), status, name + ":8300"};
}

raft::Server voter(const std::string& name) { return {raft::Server::kVoter, name + "-id", name + ":8300"}; }

std::string said(const std::optional<raft::Change>& change) {
  if (!change) return "nothing";
  static const std::map<Kind, std::string> kNames = {{Kind::kAddNonVoter, "add "},
                                                     {Kind::kAddVoter, "promote "},
                                                     {Kind::kDemote, "demote "},
                                                     {Kind::kMove, "move "},
                                                     {Kind::kRemove, "remove "}};
  return kNames.at(change->kind) + change->id + (change->address.empty() ? "" : " at " + change->address);
}

TEST_CASE("servers come into the cluster without a vote, and go when they have left", "[server][members]") {
  const raft::Configuration cluster{{voter("a"), voter("b"), voter("c")}};
  const auto step = [&](std::vector<KnownServer> servers) {
    return said(next_change(cluster, servers, "a-id"));
  };
  CHECK(step({known("a"), known("b"), known("c")}) == "nothing");
  CHECK(step({known("a"), known("b"), known("c"), known("d")}) == "add d-id at d:8300");
  CHECK(step({known("a"), known("b", Member::Status::kLeft), known("c")}) == "remove b-id");
  CHECK(step({known("a"), known("b", Member::Status::kFailed), known("c")}) == "nothing");
  CHECK(step({known("a", Member::Status::kLeft), known("b"), known("c")}) ==
        "nothing");  // others will see to it

  KnownServer moved = known("b");
  moved.address = "b2:8300";
  CHECK(step({known("a"), moved, known("c")}) == "move b-id at b2:8300");
  moved.address = "c:8300";
  CHECK(step({known("a"), moved, known("c")}) == "nothing");  // until gossip has seen one of them fail
  KnownServer newcomer = known("d");
  newcomer.address = "c:8300";
  CHECK(step({known("a"), known("b"), known("c"), newcomer}) == "nothing");
  KnownServer successor = known("d");
  successor.address = "c:8300";
  CHECK(step({known("a"), known("b"), successor}) == "remove c-id");

  KnownServer first = known("a");
  KnownServer other = known("d");
  first.agent.bootstrap = other.agent.bootstrap = true;
  CHECK(step({first, known("b"), known("c"), other}) == "nothing");  // it has begun a cluster of its own
}

TEST_CASE("who is well hears from its leader, and has what it has", "[server][members]") {
  model::ClusterServer server{.status = 1, .log = {std::chrono::milliseconds(40), 3, 1000}};
  const model::LogStanding leader{Duration{}, 3, 1250};
  const model::AutopilotConfig config;
  CHECK(is_healthy(server, leader, config));
  const auto ill = [&](auto change) {
    model::ClusterServer changed = server;
    change(changed);
    return !is_healthy(changed, leader, config);
  };
  CHECK(ill([](auto& one) { one.status = 4; }));
  CHECK(ill([](auto& one) { one.log.last_contact = std::chrono::milliseconds(201); }));
  CHECK(ill([](auto& one) { one.log.last_contact.reset(); }));
  CHECK(ill([](auto& one) { one.log.term = 2; }));
  CHECK(ill([](auto& one) { one.log.index = 999; }));
}

/// A catalog, and a pool's member.
struct Catalog {
  StateMachine machine{[](Index, const state::Touched&, const state::Aftermath&) {}};
  Index index = 0;
  Member member;

  Catalog() {
    member.name = "n";
    member.status = Member::Status::kAlive;
    member.versions = {1, 5, 2, 2, 5, 4};
    member.address = gossip::to_address({"10.0.0.7", 8301});
    member.meta = gossip::encode_tags(pool_tags(agent_of("n"), gossip::PoolKind::kLan));
  }
  /// What is written, until there is nothing more.
  std::string settle(const Member* known) {
    const auto command = settle_member(machine.store().snapshot(), "n", known, "dc1");
    if (!command) return "nothing";
    REQUIRE(machine.apply(++index, model::encode(*command)).ok());
    CHECK_FALSE(settle_member(machine.store().snapshot(), "n", known, "dc1"));
    const auto* check =
        machine.store().snapshot().table<state::CheckTable>().find(state::table_key({"n", "serfHealth"}));
    return check == nullptr ? "gone" : check->value()->status.str();
  }
};

TEST_CASE("a member's registration keeps what its agent has written meanwhile", "[server][members]") {
  Catalog catalog;
  if (GENERATE(false, true)) {  // it returns after a failure
    REQUIRE(catalog.settle(&catalog.member) == "passing");
    catalog.member.status = Member::Status::kFailed;
    REQUIRE(catalog.settle(&catalog.member) == "critical");
    catalog.member.status = Member::Status::kAlive;
  }
  const auto by_leader = settle_member(catalog.machine.store().snapshot(), "n", &catalog.member, "dc1");
  REQUIRE(by_leader);
  auto by_agent = std::get<model::RegisterCommand>(*by_leader);
  by_agent.skip_node_update = false;
  by_agent.node_meta = {{"rack", "7"}};
  REQUIRE(catalog.machine.apply(++catalog.index, model::encode(by_agent)).ok());
  REQUIRE(catalog.machine.apply(++catalog.index, model::encode(*by_leader)).ok());
  const state::Snapshot state = catalog.machine.store().snapshot();
  CHECK(state.table<state::NodeTable>().find("n")->value()->meta.find("rack") != nullptr);
}

TEST_CASE("the catalog follows what gossip says", "[server][members]") {
  Catalog catalog;
  CHECK(catalog.settle(nullptr) == "nothing");
  CHECK(catalog.settle(&catalog.member) == "passing");
  catalog.member.status = Member::Status::kFailed;
  CHECK(catalog.settle(&catalog.member) == "critical");
  catalog.member.status = Member::Status::kAlive;
  CHECK(catalog.settle(&catalog.member) == "passing");
  catalog.member.address = gossip::to_address({"10.0.0.8", 8301});
  CHECK(catalog.settle(&catalog.member) == "passing");
  CHECK(catalog.settle(nullptr) == "gone");
  catalog.member.status = Member::Status::kFailed;
  CHECK(catalog.settle(&catalog.member) == "nothing");  // what is not there is not ill
  catalog.member.status = Member::Status::kAlive;
  CHECK(catalog.settle(&catalog.member) == "passing");
  catalog.member.status = Member::Status::kLeft;
  CHECK(catalog.settle(&catalog.member) == "gone");

  SECTION("a forgotten node stays until its TTL session has ended") {
    catalog.member.status = Member::Status::kAlive;
    CHECK(catalog.settle(&catalog.member) == "passing");
    model::SessionCommand session;
    session.session.id = "00000000-0000-4000-8000-000000000001";
    session.session.node = "n";
    session.session.ttl = "1h";
    REQUIRE(catalog.machine.apply(++catalog.index, model::encode(session)).ok());
    CHECK(catalog.settle(nullptr) == "critical");
    session.verb = model::SessionVerb::kDestroy;
    REQUIRE(catalog.machine.apply(++catalog.index, model::encode(session)).ok());
    CHECK(catalog.settle(nullptr) == "gone");
  }
  SECTION("but not what strangers are to Consul's agents") {
    catalog.member.status = Member::Status::kAlive;
    catalog.member.meta = gossip::encode_tags({{"role", "database"}});
    CHECK(catalog.settle(&catalog.member) == "nothing");
  }
}

}  // namespace
}  // namespace discovery::server
