// The mesh's reads over HTTP.

#include <catch2/catch.hpp>

#include "lib/agent/remote/spelling.h"
#include "lib/agent/remote_mesh/mesh_answers.h"
#include "lib/agent/remote_mesh/remote_leaves.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/mesh/discovery_chain.h"
#include "tests/unit/agent/remote/world.h"

namespace discovery::remote {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a discovery chain is the same over HTTP") {
  testing::RemoteWorld it;
  for (
      const char* entry :
      {R"({"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}})",
       R"({"Kind":"service-resolver","Name":"db","RequestTimeout":"3s","LoadBalancer":{"Policy":"random"},
            "Subsets":{"a":{"Filter":"Service.Port == 1","OnlyPassing":true}},
            "Failover":{"*":{"Datacenters":["dc2"]}}})",
       R"({"Kind":"service-splitter","Name":"db","Splits":[{"Weight":9.5,"ServiceSubset":"a"},{"Weight":90.5}]})",
       R"({"Kind":"service-router","Name":"db","Routes":[{"Match":{"HTTP":{"PathExact":"/x"}}}]})"})
    REQUIRE(it.ask("PUT", "/v1/config", entry).status == 200);
  const auto shown = [](const Result<model::Answer>& answer) {
    REQUIRE(answer.status().message().empty());
    return codec::to_json(*std::get<model::DiscoveryChains>(answer->value()).at(0));
  };
  for (const model::CompileChain& query : {model::CompileChain{"db", ""}, {"db", "dc3", "tcp", "local", 2s}})
    CHECK(shown(it.query(query)) == shown(it.wait_for(it.agent->parts().backend->query(query, {}))));
}

TEST_CASE("a remote leaf request blocks until the root rotates") {
  testing::RemoteWorld it;
  RemoteLeaves leaves(it.backend->link());
  const auto first = it.wait_for(leaves.leaf({.service = "web"}));
  REQUIRE(first.ok());
  model::LeafPtr next;
  leaves.leaf({.service = "web", .min_index = first->leaf->index.modify})
      .then([&](const Result<model::LeafAnswer>& answer) {
        if (answer.ok()) next = answer->leaf;
      });
  it.simulation.run_for(1min);
  CHECK(!next);
  REQUIRE(it.ask("PUT", "/v1/connect/ca/configuration",
                 R"({"Provider":"consul","Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}})")
              .status == 200);
  REQUIRE(it.run_until([&] { return next != nullptr; }));
  CHECK(next->certificate != first->leaf->certificate);
  CHECK(it.wait_for(leaves.leaf({.service = "web", .dns_names = {"a"}})).status().code() ==
        Code::kInvalidArgument);
}

TEST_CASE("no part of a health query is dropped") {
  model::ListServiceHealth query = testing::health_of("db");
  query.role = model::ServiceRole::kConnect;
  query.merged = true;
  query.peer = "a b";
  CHECK(spell(query, {}, "dc2")->target == "/v1/health/connect/db?merge-central-config&peer=a%20b&dc=dc2");
  query.role = model::ServiceRole::kAny;
  model::Read read;
  CHECK(!spell(query, read, "").ok());
  read.filter = R"(Service.Kind == "mesh-gateway")";
  CHECK(spell(query, read, "")->target.starts_with("/v1/health/service/mesh-gateway?"));
}

TEST_CASE("incomplete mesh responses are errors") {
  CHECK(!decode_roots("{}").ok());
  CHECK(!decode_leaf("{}").ok());
  CHECK(!decode_intention_match("{}").ok());
  CHECK(!decode_intention_match(R"({"db":[null]})").ok());
  CHECK(!decode_chain(R"({"Chain":{"StartNode":"a","Nodes":{"a":{"Type":"resolver"}}}})").ok());
  CHECK(!decode_default_decision(R"({"Authorized":true,"Reason":"Matched L4 intention"})")->has_value());
}

}  // namespace
}  // namespace discovery::remote
