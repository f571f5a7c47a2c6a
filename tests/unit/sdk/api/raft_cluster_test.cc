// RaftNode in the simulator: forwarding, membership and TLS.

#include <algorithm>
#include <functional>
#include <map>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/raft_node.h>
#include <discovery/testing/simulation.h>

#include "lib/cluster/raft/wire.h"
#include "lib/foundation/codec/msgpack.h"
#include "tests/unit/net/tls/test_server.h"
#include "tests/unit/sdk/api/simulated_raft.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;

TEST_CASE_METHOD(SimulatedRaft, "proposals that overflow a transport's queue are resent", "[raft_node]") {
  queued = true;
  form();
  drops = [this](const std::string&) { return packets.size() >= 256; };
  for (int i = 0; i < 3000; ++i) submit(follower, std::to_string(i));
  run(10s);
  CHECK(successes() == 3000);
  check_applied_at_most_once();
}

TEST_CASE_METHOD(SimulatedRaft, "resent proposals apply at most once despite delays and crashes",
                 "[raft_node]") {
  random.seed(GENERATE(range(1U, 5U)));
  queued = true;
  form();
  drops = [this](const std::string&) { return random() % 10 == 0; };
  delay = [this] { return 1ms * static_cast<int>(random() % 8 == 0 ? random() % 3000 : 0); };
  for (int i = 1; i <= 1500; ++i) {
    submit(i % 3 + 1, std::to_string(i));
    run(20ms);
    const int victim = static_cast<int>(random() % 3) + 1;
    if (i % 250 == 0) restart(victim);
    if (i % 70 == 0) nodes[victim]->transfer_leadership().then([](const Result<Unit>&) {});
  }
  run(35s);
  CHECK(results.size() == 1500);
  CHECK(successes() > 750);
  check_applied_at_most_once();
}

TEST_CASE_METHOD(SimulatedRaft, "a leader of version 0.1.0 gets each proposal once", "[raft_node]") {
  queued = true;
  int understood = 0;
  drops = [&](const std::string& bytes) {
    return is_request(bytes, raft::Rpc::kRouted) ||
           (is_request(bytes, raft::Rpc::kCommand) && ++understood == 2);
  };
  form();
  CHECK(code_of(nodes[follower]->propose("delivered")) == Code::kOk);
  CHECK(code_of(nodes[follower]->propose("lost")) == Code::kUnknownOutcome);
  CHECK(understood == 2);
  CHECK(code_of(nodes[follower]->remove_member("1")) == Code::kNotLeader);
  nodes.clear();
}

TEST_CASE_METHOD(SimulatedRaft, "requests that never found a leader are unavailable and stay undone",
                 "[raft_node]") {
  REQUIRE(launch(1).ok());
  auto watch = nodes[1]->watch();
  int views = 0;
  watch.on_change([&](const auto&) { ++views; });
  CHECK(code_of(nodes[1]->propose("late", {.timeout = 5s})) == Code::kUnavailable);
  CHECK(code_of(nodes[1]->remove_member("2", {.timeout = 5s})) == Code::kUnavailable);
  CHECK(views == 1);
  watch.cancel();
  std::stop_source stop;
  nodes[1]->propose("stopped", {.stop = stop.get_token()}).then([](const Result<std::string>&) {});
  run(1s);
  stop.request_stop();
  REQUIRE(launch(2).ok());
  CHECK(code_of(nodes[1]->propose("first")) == Code::kOk);
  run(1s);
  CHECK(states[1]->counts.size() == 1);
  CHECK(view(1).members.size() == 3);
}

TEST_CASE_METHOD(SimulatedRaft, "a removed server learns it and stops campaigning", "[raft_node]") {
  const bool down = GENERATE(true, false);
  queued = true;
  form();
  if (down) world.crash(std::move(nodes[follower]));
  REQUIRE(code_of(nodes[leader]->remove_member(member(follower).id)) == Code::kOk);
  if (down) REQUIRE(launch(follower).ok());
  run(5s);
  CHECK(view(follower).removed);
  CHECK(view(follower).members.size() == 2);
  CHECK(code_of(nodes[follower]->propose("x")) == Code::kUnavailable);
  int campaigns = 0;
  drops = [&](const std::string& bytes) {
    return is_request(bytes, raft::Rpc::kRequestPreVote) && ++campaigns > 0;
  };
  run(10s);
  CHECK(campaigns == 0);
  REQUIRE(code_of(nodes[follower]->set_member(member(follower))) == Code::kOk);
  CHECK_FALSE(view(follower).removed);
  CHECK(code_of(nodes[leader]->transfer_leadership(member(follower).id)) == Code::kOk);
  nodes.clear();
}

TEST_CASE_METHOD(SimulatedRaft, "a server that returns without its data is reported", "[raft_node]") {
  form();
  for (int i = 1; i <= 3; ++i) restart(i);
  run(5s);
  for (int i = 1; i <= 3; ++i) CHECK_FALSE(view(i).lost_data);
  restart(1);
  restart(2);
  options.data_dir = "/empty";
  restart(3);
  run(5s);
  for (int i = 1; i <= 3; ++i) {
    CHECK(view(i).lost_data == (i == 3));
    CHECK(logged(i, "server 3 has lost its data directory"));
  }
}

TEST_CASE_METHOD(SimulatedRaft, "a server that has lost its data elects no lagging one", "[raft_node]") {
  form();
  const int lagging = 6 - leader - follower;
  world.crash(std::move(nodes[lagging]));
  REQUIRE(code_of(nodes[leader]->propose("acknowledged")) == Code::kOk);
  world.crash(std::move(nodes[leader]));
  REQUIRE(launch(lagging).ok());
  options.data_dir = "/empty";
  restart(follower);
  run(10s);
  restart(follower);
  CHECK(code_of(nodes[lagging]->read_barrier({.timeout = 10s})) != Code::kOk);
  options.data_dir = "/data";
  REQUIRE(launch(leader).ok());
  for (int i = 1; i <= 3; ++i) {
    REQUIRE(code_of(nodes[i]->read_barrier()) == Code::kOk);
    CHECK(states[i]->counts["acknowledged"] == 1);
  }
}

TEST_CASE_METHOD(SimulatedRaft, "a founder that starts late still votes", "[raft_node]") {
  for (int i = 1; i <= 2; ++i) REQUIRE(launch(i).ok());
  REQUIRE(code_of(nodes[1]->propose("early")) == Code::kOk);
  world.crash(std::move(nodes[1]));
  REQUIRE(launch(3).ok());
  CHECK(code_of(nodes[3]->propose("late")) == Code::kOk);
}

TEST_CASE_METHOD(SimulatedRaft, "a founder that starts late completes a removal", "[raft_node]") {
  for (int i = 1; i <= 2; ++i) REQUIRE(launch(i).ok());
  REQUIRE(code_of(nodes[1]->propose("early")) == Code::kOk);
  REQUIRE(code_of(nodes[1]->remove_member(member(2).id, {.timeout = 5s})) == Code::kUnknownOutcome);
  run(5s);
  REQUIRE(launch(3).ok());
  CHECK(code_of(nodes[3]->propose("late")) == Code::kOk);
  CHECK(view(3).members.size() == 2);
  CHECK(states[3]->counts["early"] == 1);
}

TEST_CASE_METHOD(SimulatedRaft, "a new server adds itself through a contact", "[raft_node]") {
  queued = GENERATE(false, true);
  form();
  REQUIRE(launch(4).ok());
  CHECK(code_of(nodes[4]->set_member(member(4))) == Code::kNotLeader);
  options.contacts = {member(9).address, member(follower).address};
  restart(4);
  drops = [this](const std::string&) { return random() % 10 == 0; };
  REQUIRE(code_of(nodes[4]->set_member(member(4))) == Code::kOk);
  CHECK(view(leader).members.at(3).votes);
  CHECK(code_of(nodes[4]->remove_member("9")) == Code::kNotFound);
  CHECK(code_of(nodes[4]->remove_member(member(leader).id)) == Code::kOk);
  run(5s);
  CHECK(view(leader).removed);
  CHECK(code_of(nodes[4]->propose("x")) == Code::kOk);
}

TEST_CASE_METHOD(SimulatedRaft, "an unreachable new server stays a non-voter and blocks nothing",
                 "[raft_node]") {
  form();
  RaftNode& node = *nodes[GENERATE(true, false) ? leader : follower];
  const auto added = world.wait(node.set_member(member(9), {.timeout = 3s}));
  CHECK(added.status().code() == Code::kUnknownOutcome);
  CHECK_THAT(added.status().message(), Catch::Contains("non-voter"));
  CHECK_FALSE(view(leader).members.at(3).votes);
  CHECK(code_of(node.propose("x", {.timeout = 1s})) == Code::kOk);
  CHECK(code_of(node.remove_member("9")) == Code::kOk);
  auto interrupted = node.set_member(member(8)).future();
  run(1s);
  nodes.clear();
  run(5s);
  CHECK(interrupted.get().status().code() == Code::kUnknownOutcome);
}

TEST_CASE_METHOD(SimulatedRaft, "a membership change waits for a leadership transfer", "[raft_node]") {
  form();
  const int dead = follower % 3 + 1;
  world.crash(std::move(nodes[dead]));
  nodes[leader]->transfer_leadership(member(dead).id).then([](const Result<Unit>&) {});
  RaftNode& node = *nodes[GENERATE(true, false) ? leader : follower];
  CHECK(code_of(node.remove_member(member(dead).id)) == Code::kOk);
}

struct SimulatedTlsRaft : SimulatedRaft {
  TlsOptions issue(const tls::TestIdentity& issuer, const std::string& names,
                   const std::string& server_name = "raft.test") const {
    const tls::TestIdentity leaf("leaf", {{NID_subject_alt_name, names}}, &issuer);
    return {
        .server_name = server_name, .ca_pem = ca.pem(), .cert_pem = leaf.pem(), .key_pem = leaf.key_pem()};
  }
  tls::TestIdentity ca{"ca", {{NID_basic_constraints, "CA:TRUE"}}, nullptr};
  tls::TestIdentity other_ca{"other", {{NID_basic_constraints, "CA:TRUE"}}, nullptr};
};

TEST_CASE_METHOD(SimulatedTlsRaft, "Raft over TLS admits a peer only with a valid certificate",
                 "[raft_node]") {
  const TlsOptions valid = options.tls = issue(ca, "DNS:raft.test");
  form();
  CHECK(code_of(nodes[leader]->set_tls({.ca_file = "/missing"})) == Code::kInvalidArgument);
  CHECK(code_of(nodes[follower]->propose("secret")) == Code::kOk);
  SECTION("another CA") { options.tls = issue(other_ca, "DNS:raft.test"); }
  SECTION("another name") { options.tls = issue(ca, "DNS:web.test"); }
  SECTION("no TLS") { options.tls = {}; }
  options.contacts = {member(leader).address};
  REQUIRE(launch(4).ok());
  CHECK(code_of(nodes[4]->set_member(member(4), {.timeout = 2s})) == Code::kUnavailable);
  CHECK(logged(leader, "TLS handshake with"));
  CHECK(code_of(nodes[leader]->set_member(member(4), {.timeout = 2s})) == Code::kUnknownOutcome);
  CHECK(states[4]->counts.empty());

  const bool plain = options.tls.ca_pem.empty();
  CHECK(code_of(nodes[4]->set_tls(valid)) == (plain ? Code::kFailedPrecondition : Code::kOk));
  run(3s);
  CHECK(states[4]->counts.contains("secret") == !plain);
}

TEST_CASE_METHOD(SimulatedTlsRaft, "without a server name, a Raft certificate must match the address",
                 "[raft_node]") {
  options.tls = issue(ca, "IP:10.0.0.1,IP:10.0.0.2", "");
  for (int i = 1; i <= 2; ++i) REQUIRE(launch(i).ok());
  CHECK(code_of(nodes[1]->propose("x")) == Code::kOk);
  REQUIRE(launch(3).ok());
  run(3s);
  CHECK(states[3]->counts.empty());
}

TEST_CASE_METHOD(SimulatedTlsRaft, "unusable TLS options of a Raft node are refused", "[raft_node]") {
  options.tls = issue(ca, "DNS:raft.test");
  SECTION("no CA") { options.tls.ca_pem.clear(); }
  SECTION("no key") { options.tls.key_pem.clear(); }
  SECTION("wrong key") { options.tls.key_pem = ca.key_pem(); }
  SECTION("skip_verify") { options.tls.skip_verify = true; }
  SECTION("custom transport") { queued = true; }
  const Status status = launch(1);
  CHECK(status.code() == Code::kInvalidArgument);
  CHECK(status.message().starts_with("RaftOptions::tls"));
}

}  // namespace
}  // namespace discovery
