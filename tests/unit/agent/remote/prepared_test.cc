// Prepared queries, executed by an agent beyond HTTP.

#include <memory>
#include <set>
#include <string>

#include <catch2/catch.hpp>

#include "lib/model/catalog/prepared_query.h"
#include "tests/unit/agent/remote/world.h"

namespace discovery::remote {
namespace {

using testing::an_instance;
using testing::RemoteWorld;
using testing::Seen;
using namespace std::chrono_literals;

struct QueryWorld : RemoteWorld {
  QueryWorld() {
    for (const std::string node : {"n1", "n2", "n3"}) REQUIRE(apply(an_instance(node, "web")).ok());
    model::PreparedQuery query{.name = "a b/c", .service = {.service = "web"}, .dns = {.ttl = "7s"}};
    model::PreparedQueryCommand command;
    command.query = std::make_shared<const model::PreparedQuery>(std::move(query));
    REQUIRE(wait_for(agent->parts().backend->apply(command, {})).ok());
  }
};

TEST_CASE("what a prepared query finds comes over HTTP") {
  QueryWorld it;
  const auto found = it.query(model::ExecutePreparedQuery{.id_or_name = "a b/c"});
  REQUIRE(found.ok());
  const auto& executions = std::get<model::QueryExecutions>(found->value());
  REQUIRE(executions.size() == 1);
  CHECK(executions.front()->service == "web");
  CHECK(executions.front()->dns.ttl == "7s");
  CHECK(executions.front()->datacenter == "dc1");
  std::set<std::string> nodes;
  for (const auto& row : executions.front()->nodes) nodes.insert(row.node->name.str());
  CHECK(nodes == std::set<std::string>{"n1", "n2", "n3"});
  const auto one = it.query(model::ExecutePreparedQuery{.id_or_name = "a b/c", .limit = 1});
  CHECK(std::get<model::QueryExecutions>(one->value()).front()->nodes.size() == 1);
  const auto none = it.query(model::ExecutePreparedQuery{.id_or_name = "none"});
  REQUIRE(none.ok());
  CHECK(std::get<model::QueryExecutions>(none->value()).empty());
}

TEST_CASE("another order of what a prepared query finds is no news") {
  QueryWorld it;
  Seen seen;
  const auto watch = it.backend->watch(model::ExecutePreparedQuery{.id_or_name = "a b/c"}, {}, seen);
  it.simulation.run_for(20min);
  CHECK(seen.answers.size() == 1);
  REQUIRE(it.apply(an_instance("n4", "web")).ok());
  REQUIRE(it.run_until([&] { return seen.answers.size() == 2; }, 10min));
  CHECK(seen.is_ordered());
  CHECK(seen.errors.empty());
}

}  // namespace
}  // namespace discovery::remote
