#include <catch2/catch.hpp>

#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli {
namespace {

using testing::FakeAgent;
using testing::run_cli;

constexpr const char* kConfig =
    R"({"CleanupDeadServers":true,"LastContactThreshold":"200ms","MaxTrailingLogs":250,"MinQuorum":0,)"
    R"("ServerStabilizationTime":"10s","RedundancyZoneTag":"","DisableUpgradeMigration":false,)"
    R"("UpgradeVersionTag":"","CreateIndex":4,"ModifyIndex":9})";

TEST_CASE("operator autopilot: shows and changes the configuration", "[cli][operator]") {
  FakeAgent agent;
  agent.on("GET /v1/operator/autopilot/configuration", kConfig);
  CHECK(run_cli(agent, {"operator", "autopilot", "get-config"}).out ==
        "CleanupDeadServers = true\nLastContactThreshold = 200ms\nMaxTrailingLogs = 250\nMinQuorum = 0\n"
        "ServerStabilizationTime = 10s\nRedundancyZoneTag = \"\"\nDisableUpgradeMigration = false\n"
        "UpgradeVersionTag = \"\"\n");
  agent.on("PUT /v1/operator/autopilot/configuration", "true");
  CHECK(run_cli(agent, {"operator", "autopilot", "set-config", "-min-quorum=1", "-cleanup-dead-servers=false",
                        "-last-contact-threshold=1s"})
            .out == "Configuration updated!\n");
  CHECK(agent.seen().back().line == "PUT /v1/operator/autopilot/configuration?cas=9");
  CHECK(agent.seen().back().body ==
        R"({"CleanupDeadServers":false,"LastContactThreshold":"1s","MaxTrailingLogs":250,"MinQuorum":1,)"
        R"("ServerStabilizationTime":"10s","RedundancyZoneTag":"","DisableUpgradeMigration":false,)"
        R"("UpgradeVersionTag":"","CreateIndex":4,"ModifyIndex":9})");
  agent.on("PUT /v1/operator/autopilot/configuration", "false");
  CHECK(run_cli(agent, {"operator", "autopilot", "set-config"}).err ==
        "Configuration could not be atomically updated, please try again\n");
  CHECK(run_cli(agent, {"operator", "autopilot", "set-config", "-min-quorum=x"}).code == 1);
}

TEST_CASE("operator raft: lists and removes servers", "[cli][operator]") {
  FakeAgent agent;
  agent.on("GET /v1/operator/raft/configuration",
           R"({"Servers":[{"ID":"id-1","Node":"n1","Address":"10.0.0.1:8300","Leader":true,)"
           R"("ProtocolVersion":"3","Voter":true,"LastIndex":14}],"Index":0})");
  CHECK(run_cli(agent, {"operator", "raft", "list-peers"}).out ==
        "Node  ID    Address        State   Voter  RaftProtocol  Commit Index  Trails Leader By\n"
        "n1    id-1  10.0.0.1:8300  leader  true   3             14            -\n");
  agent.on("GET /v1/operator/raft/configuration",
           R"({"Servers":[{"ID":"id-1","Leader":true,"LastIndex":14},{"ID":"id-2","LastIndex":15}]})");
  CHECK(run_cli(agent, {"operator", "raft", "list-peers"}).out.ends_with(" 0 commits\n"));
  CHECK(run_cli(agent, {"operator", "raft", "remove-peer"}).err ==
        "Error removing peer: an address or id is required for the peer to remove\n");
  agent.on("DELETE /v1/operator/raft/peer", "");
  CHECK(run_cli(agent, {"operator", "raft", "remove-peer", "-id=id-2"}).out ==
        "Removed peer with id \"id-2\"\n");
}

TEST_CASE("operator usage instances: counts", "[cli][operator]") {
  FakeAgent agent;
  agent.on(
      "GET /v1/operator/usage",
      R"({"Usage":{"dc1":{"Services":5,"ServiceInstances":6,"ConnectServiceInstances":{"connect-native":1,)"
      R"("connect-proxy":2},"BillableServiceInstances":3,"Nodes":4}}})");
  CHECK(run_cli(agent, {"operator", "usage", "instances", "-billable"}).out ==
        "Billable Service Instances Total: 3\ndc1 Billable Service Instances: 3\n\n"
        "Billable Services\nServices      Service instances\n5             3\n\n\n"
        "Nodes\nDatacenter      Count\ndc1             4\n\nTotal           4\n\n\n");
  CHECK(run_cli(agent, {"operator", "usage", "instances", "-connect"}).out ==
        "Connect Services\nType                Service instances\nconnect-native      1\n"
        "connect-proxy       2\n");
  CHECK(run_cli(agent, {"operator", "usage", "instances", "-connect", "-billable"}).code == 1);
}

}  // namespace
}  // namespace discovery::cli
