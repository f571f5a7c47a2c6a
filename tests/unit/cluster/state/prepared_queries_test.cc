#include "lib/cluster/state/prepared_queries.h"

#include <memory>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/model/catalog/prepared_query.h"
#include "tests/unit/cluster/state/session_world.h"

namespace discovery::state {
namespace {

const std::string kFirst = "11111111-1111-1111-1111-111111111111";
const std::string kSecond = "22222222-2222-2222-2222-222222222222";

struct QueryWorld : SessionWorld {
  QueryWorld() {
    for (const std::string node : {"n1", "n2", "n3"}) add_check(node, "c-" + node, "passing", "web");
  }

  std::string put(model::PreparedQuery query) {
    return write({false, std::make_shared<const model::PreparedQuery>(std::move(query))});
  }
  std::string put(const std::string& id, const std::string& name, const std::string& service = "web") {
    return put({.id = id, .name = name, .service = {.service = service}});
  }
  std::string put_template(const std::string& id, const std::string& name, const std::string& service) {
    return put({.id = id,
                .name = name,
                .template_options = {.type = "name_prefix_match"},
                .service = {.service = service}});
  }
  void remove_query(const std::string& id) {
    model::PreparedQuery query;
    query.id = id;
    CHECK(write({true, std::make_shared<const model::PreparedQuery>(query)}).empty());
  }
  std::string write(const model::PreparedQueryCommand& command) {
    return std::string(apply([&](Transaction& tx) { return write_prepared_query(tx, command); }).message());
  }

  /// The service that a name leads to; "-" if it is none's.
  std::string service_of(const std::string& name) {
    const Evaluation found = read(model::ExplainPreparedQuery{name}, store.snapshot());
    const auto& queries = std::get<model::PreparedQueries>(found.value);
    return queries.empty() ? "-" : queries.front()->service.service;
  }
  model::QueryExecution execute(const model::ExecutePreparedQuery& query, std::string_view near = {}) {
    const Evaluation found = execute_prepared_query(query, near, store.snapshot());
    const auto& executions = std::get<model::QueryExecutions>(found.value);
    REQUIRE(executions.size() == 1);
    return *executions.front();
  }
  std::string nodes_of(const model::QueryExecution& found) {
    std::string names;
    for (const auto& row : found.nodes) names += row.node->name.str() + ' ';
    return names;
  }
  std::string nodes_of(const std::string& name) { return nodes_of(execute({.id_or_name = name})); }
  void place(const std::string& node, double at) {
    model::NodeCoordinate where;
    where.node = node;
    where.coordinate.vec = {at};
    REQUIRE(apply([&](Transaction& tx) {
              update_coordinates(tx, {{where}});
              return Status();
            }).ok());
  }
};

TEST_CASE("a prepared query's name is its own", "[query]") {
  QueryWorld world;
  CHECK(world.put(kFirst, "web-q").empty());
  CHECK(world.put(kSecond, "WEB-Q") == "name 'WEB-Q' aliases an existing query name");
  CHECK(world.put(kSecond, kFirst) == "name '" + kFirst + "' aliases an existing query ID");
  CHECK(world.put(kFirst, "renamed").empty());
  CHECK(world.put(kSecond, "web-q", "db").empty());
  CHECK(world.service_of("web-q") == "db");
  CHECK(world.service_of("Renamed") == "web");
  CHECK(world.service_of(kFirst) == "web");
  world.remove_query(kFirst);
  CHECK(world.service_of("renamed") == "-");
  CHECK(world.service_of(kFirst) == "-");
  CHECK(prepared_queries_of(world.store.snapshot()).size() == 1);
}

TEST_CASE("the template with the longest prefix takes a name", "[query]") {
  QueryWorld world;
  CHECK(world.put_template(kFirst, "", "${name.full}").empty());
  CHECK(world.put_template(kSecond, "", "x") == "a query template with an empty name already exists");
  CHECK(world.put_template(kSecond, "geo-", "${name.suffix}").empty());
  CHECK(world.put_template(session_id(3), "geo-db-", "db").empty());
  CHECK(world.put(session_id(4), "geo-db-x", "exact").empty());
  CHECK(world.service_of("web") == "web");
  CHECK(world.service_of("geo-web") == "web");
  CHECK(world.service_of("GEO-DB-y") == "db");
  CHECK(world.service_of("geo-db-x") == "exact");
  CHECK(check_question(model::ExecutePreparedQuery{.id_or_name = kSecond}, world.store).message() ==
        "prepared query templates can only be resolved up by name, not by ID");
}

TEST_CASE("a prepared query ends with its session", "[query][session]") {
  QueryWorld world;
  model::PreparedQuery query{.id = kFirst, .session = session_id(1), .service = {.service = "web"}};
  CHECK(world.put(query) == "invalid session \"" + session_id(1) + "\"");
  model::Session session;
  session.id = session_id(1);
  session.node = "n1";
  REQUIRE(world.create(session).ok());
  CHECK(world.put(query).empty());
  CHECK(world.put(kSecond, "stays").empty());
  CHECK(world.service_of(kFirst) == "web");
  REQUIRE(world.destroy(session_id(1)).ok());
  CHECK(world.service_of(kFirst) == "-");
  CHECK(world.service_of("stays") == "web");
}

TEST_CASE("executing a query leaves out what it does not want", "[query]") {
  QueryWorld world;
  world.add_check("n2", "c-n2", "warning", "web");
  world.add_check("n3", "c-n3", "critical", "web");
  CHECK(world.put(kFirst, "q").empty());
  CHECK(world.nodes_of("q") == "n1 n2 ");
  model::PreparedQuery query{.id = kFirst, .name = "q", .service = {.service = "web", .only_passing = true}};
  CHECK(world.put(query).empty());
  CHECK(world.nodes_of("q") == "n1 ");
  query.service.ignore_check_ids = {"c-n3"};
  CHECK(world.put(query).empty());
  CHECK(world.nodes_of("q") == "n1 n3 ");
  query.service.tags = {"v1"};
  CHECK(world.put(query).empty());
  CHECK(world.nodes_of("q").empty());
  query.service.tags = {"!v1"};
  CHECK(world.put(query).empty());
  CHECK(world.nodes_of("q") == "n1 n3 ");
}

TEST_CASE("the nearest come first", "[query]") {
  QueryWorld world;
  world.place("n1", 9);
  world.place("n2", 2);
  world.place("n3", 1);
  model::PreparedQuery query{.id = kFirst, .name = "q", .service = {.service = "web", .near = "_agent"}};
  CHECK(world.put(query).empty());
  CHECK(world.nodes_of(world.execute({.id_or_name = "q", .agent = "n3"})) == "n3 n2 n1 ");
  CHECK(world.nodes_of(world.execute({.id_or_name = "q", .limit = 1, .agent = "n1"})) == "n1 ");
  CHECK(world.nodes_of(world.execute({.id_or_name = "q", .agent = "n1"}, "n3")) == "n3 n2 n1 ");
  CHECK(world.execute({.id_or_name = "q", .agent = "gone"}).ties == std::vector<std::size_t>{3});
  query.service.near = "_ip";
  CHECK(world.put(query).empty());
  CHECK(world.execute({.id_or_name = "q", .client = "10.0.0.1"}).near == "n1");
  CHECK(world.execute({.id_or_name = "q", .client = "10.0.0.9"}).near.empty());
}

TEST_CASE("where nothing is found the query says where else to look", "[query]") {
  QueryWorld world;
  model::PreparedQuery query{.id = kFirst, .name = "q", .service = {.service = "gone"}};
  query.service.failover.targets = {{"east", ""}, {"", "dc7"}};
  CHECK(world.put(query).empty());
  const model::QueryExecution found = world.execute({.id_or_name = "q"});
  CHECK(found.failovers == 1);
  CHECK(found.peer == "east");
  query.service.service = "web";
  CHECK(world.put(query).empty());
  CHECK(world.execute({.id_or_name = "q"}).failovers == 0);
}

}  // namespace
}  // namespace discovery::state
