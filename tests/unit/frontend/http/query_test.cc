#include <memory>
#include <set>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/model/catalog/prepared_query.h"
#include "tests/unit/frontend/http/fakes.h"

namespace discovery::http {
namespace {

using namespace testing;
using model::ExecutePreparedQuery;
using model::PreparedQueryCommand;

constexpr const char* kQueryId = "aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee";

/// A query that finds instances on these nodes.
model::Value found_on(const std::vector<std::string>& nodes, bool by_client = false) {
  auto found = std::make_shared<model::QueryExecution>();
  found->service = "web";
  found->dns.ttl = "7s";
  found->by_client = by_client;
  for (const std::string& name : nodes) {
    auto node = std::make_shared<model::Node>();
    node->name = name;
    found->nodes.push_back({node, std::make_shared<const model::ServiceInstance>(), {}});
  }
  found->ties = {nodes.size()};
  return model::QueryExecutions{found};
}

TEST_CASE("a prepared query is made, changed and deleted") {
  World world;
  world.backend.outcome = model::Outcome{.id = kQueryId};
  const auto made =
      world.ask("/v1/query", {.method = "POST", .body = R"({"Name":"q","Service":{"Service":"web"}})"});
  CHECK(made->body() == R"({"ID":")" + std::string(kQueryId) + "\"}");
  CHECK(world.backend.last_command<PreparedQueryCommand>().query->name == "q");
  const std::string path = "/v1/query/" + std::string(kQueryId);
  const auto changed = world.put(path, R"({"ID":"other","Name":"r"})");
  CHECK(changed->status() == 200);
  CHECK(changed->body().empty());
  CHECK(world.backend.last_command<PreparedQueryCommand>().query->id == kQueryId);
  CHECK(world.ask(path, {.method = "DELETE"})->status() == 200);
  CHECK(world.backend.last_command<PreparedQueryCommand>().deletes);
  const std::size_t before = world.backend.commands.size();
  CHECK(world.ask("/v1/query", {.method = "POST", .body = R"({"ID":"x"})"})->body() ==
        "ID must be empty when creating a new prepared query");
  CHECK(world.ask("/v1/query/", {.method = "DELETE"})->status() == 500);
  CHECK(world.backend.commands.size() == before);
  world.backend.outcome = Status(Code::kFailedPrecondition, "name 'q' aliases an existing query name");
  CHECK(world.ask("/v1/query", {.method = "POST", .body = "{}"})->body() ==
        "raft apply failed: name 'q' aliases an existing query name");
}

TEST_CASE("a prepared query that is not there is not found") {
  World world;
  world.backend.next = answer(model::PreparedQueries{}, 9);
  CHECK(world.ask("/v1/query")->body() == "[]");
  for (const char* path : {"/v1/query/x", "/v1/query/x/explain", "/v1/query/x/execute"}) {
    if (std::string_view(path).ends_with("execute")) world.backend.next = answer(model::QueryExecutions{}, 9);
    const auto kept = world.ask(path);
    CHECK(kept->status() == 404);
    CHECK(kept->body() == "Query not found");
    CHECK(kept->header("X-Consul-Index") == "1");
  }
}

TEST_CASE("executing a query shows what was found, and how it was read") {
  World world;
  world.backend.next = answer(found_on({"n1"}), 9);
  const auto kept = world.ask("/v1/query/q/execute?connect=1&near=_agent&stale");
  CHECK(kept->body().ends_with(
      R"("Checks":null}],"DNS":{"TTL":"7s"},"Datacenter":"dc1","PeerName":"","Failovers":0,"Index":1,)"
      R"("LastContact":0,"KnownLeader":true,"ConsistencyLevel":"stale","NotModified":false,"Backend":0,)"
      R"("ResultsFilteredByACLs":false})"));
  CHECK(world.backend.last_query<ExecutePreparedQuery>().connect);
  CHECK(world.backend.last_read().near == "agent-one");
  CHECK(world.ask("/v1/query/q/execute?limit=x")->status() == 500);
  CHECK(world.ask("/v1/query/q/execute?connect=x")->status() == 500);
}

TEST_CASE("each client gets the instances in an order of its own") {
  World world;
  world.backend.next = answer(found_on({"n1", "n2", "n3"}), 9);
  std::set<std::string> shown;
  for (int i = 0; i < 60; ++i) shown.insert(world.ask("/v1/query/q/execute?limit=1")->body());
  CHECK(shown.size() == 3);
}

TEST_CASE("where a request comes from is asked about only if it counts") {
  World world;
  const Ask forwarded{.headers = {{"X-Forwarded-For", "192.0.2.7, 10.0.0.1"}}};
  world.backend.next = answer(found_on({"n1"}), 9);
  world.ask("/v1/query/q/execute", forwarded);
  REQUIRE(world.backend.queries.size() == 1);
  CHECK(world.backend.last_query<ExecutePreparedQuery>().client.empty());
  world.backend.next = answer(found_on({"n1"}, true), 9);
  world.ask("/v1/query/q/execute", forwarded);
  REQUIRE(world.backend.queries.size() == 3);
  CHECK(world.backend.last_query<ExecutePreparedQuery>().client == "192.0.2.7");
}

}  // namespace
}  // namespace discovery::http
