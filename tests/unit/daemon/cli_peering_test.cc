#include <catch2/catch.hpp>

#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli {
namespace {

using testing::FakeAgent;
using testing::run_cli;

TEST_CASE("services export extends the entry by check-and-set", "[cli][peering]") {
  FakeAgent agent;
  agent.on_each("GET /v1/config/exported-services/default",
                {{.status = 404},
                 {.body = R"({"ModifyIndex":7,"Services":[{"Name":"web","Consumers":[{"Peer":"b"}]}]})"}});
  agent.on_each("PUT /v1/config", {{.body = "true"}, {.body = "false"}});
  const std::vector<std::string> args{"services", "export", "-name=web", "-consumer-peers=a,b"};
  CHECK(run_cli(agent, args).out == "Successfully exported service \"web\" to cluster peers \"a,b\"\n");
  CHECK(agent.seen().at(1).line == "PUT /v1/config?cas=0");
  CHECK(run_cli(agent, args).code == 1);
  CHECK(agent.seen().back().line == "PUT /v1/config?cas=7");
  CHECK(agent.seen().back().body.ends_with(R"([{"Name":"web","Consumers":[{"Peer":"b"},{"Peer":"a"}]}]})"));
  CHECK(run_cli(agent, {"services", "export", "-name=web", "-consumer-peers=a,"}).err ==
        "Invalid peer \"\"\n");
}

TEST_CASE("peering read shows the times of the stream", "[cli][peering]") {
  FakeAgent agent;
  agent.on("GET /v1/peering/a",
           R"({"StreamStatus":{"LastHeartbeat":null,"LastSend":"2024-01-02T03:04:05.5Z"}})");
  CHECK_THAT(run_cli(agent, {"peering", "read", "-name=a"}).out,
             Catch::Contains("<nil>\nLast Send:         2024-01-02 03:04:05.5 +0000 UTC\n"));
}

TEST_CASE("migrate check advises on peerings and stops at an external CA", "[cli][peering]") {
  FakeAgent agent;
  agent.on("GET /v1/peerings", R"([{"Name":"a","State":"ACTIVE"},
      {"Name":"b","State":"FAILING","PeerServerAddresses":["host:8503"]}])");
  agent.on("GET /v1/connect/ca/configuration", R"({"Provider":"aws-pca"})");
  const std::string out = run_cli(agent, {"operator", "migrate", "check"}).out;
  for (const char* text :
       {"ok    peerings\nnote  peerings: set ports.grpc_tls", "WARN  peerings: b is FAILING",
        "reach b at host:8503", "STOP  certificate authority: the provider aws-pca is not supported"})
    CHECK_THAT(out, Catch::Contains(text));
}

}  // namespace
}  // namespace discovery::cli
