#include <string>

#include <catch2/catch.hpp>

#include "lib/model/command.h"

namespace discovery::model {
namespace {

std::string refusal(RegisterCommand command) { return std::string(validate(command).message()); }

RegisterCommand node_x() {
  RegisterCommand command;
  command.node = "x";
  command.address = "1.1.1.1";
  return command;
}

ServiceInstance service_of(std::string id, std::string name) {
  ServiceInstance service;
  service.id = std::move(id);
  service.name = std::move(name);
  return service;
}

HealthCheck check_of(std::string id, std::string status) {
  HealthCheck check;
  check.check_id = std::move(id);
  check.status = std::move(status);
  return check;
}

RegisterCommand with(ServiceInstance service) {
  auto command = node_x();
  command.service = std::move(service);
  return command;
}

RegisterCommand with(HealthCheck check) {
  auto command = node_x();
  command.check = std::move(check);
  return command;
}

TEST_CASE("A check's type follows from its definition, unless it is said", "[command]") {
  using std::chrono::seconds;
  CheckDefinition definition;
  const auto type = [&definition](std::string said = {}) {
    RegisterCommand command = node_x();
    HealthCheck check;
    check.name = "c";
    check.type = std::move(said);
    check.definition = std::make_shared<const CheckDefinition>(definition);
    command.checks.push_back(std::move(check));
    REQUIRE(validate(command).ok());
    return std::string(command.checks.front().type);
  };
  definition.tcp = "a:1";
  CHECK(type().empty());  // it never runs
  definition.interval = seconds(1);
  CHECK(type() == "tcp");
  CHECK(type("mine") == "mine");
  definition.http = "http://a";
  CHECK(type() == "http");
  definition = {};
  definition.alias_service = "web";
  CHECK(type() == "alias");
  definition.ttl = seconds(1);
  CHECK(type() == "ttl");
}

TEST_CASE("A registration names a node and its address", "[command]") {
  CHECK(refusal({}) == "Must provide node");
  RegisterCommand command;
  command.address = "1.1.1.1";
  CHECK(refusal(command) == "Must provide node");
  command.address.clear();
  command.node = "x";
  CHECK(refusal(command) == "Must provide address if SkipNodeUpdate is not set");
  command.skip_node_update = true;
  CHECK(refusal(command).empty());
  CHECK(refusal(node_x()).empty());
}

TEST_CASE("A node's id is a UUID or empty", "[command]") {
  auto command = node_x();
  command.id = "not-a-uuid";
  command.address.clear();  // of which is spoken later
  CHECK(refusal(command) == "Bad node ID: uuid string is wrong length");
  command = node_x();
  command.id = "40e4a748-2192-161a-0510-9bf59fe950bz";
  CHECK(refusal(command) == "Bad node ID: uuid is improperly formatted");
  command.id = "40e4a748-2192-161a-0510-9bf59fe950b5";
  CHECK(refusal(command).empty());
}

TEST_CASE("A service's id defaults to its name", "[command]") {
  auto command = with(service_of("", "web"));
  REQUIRE(validate(command).ok());
  CHECK(command.service->id == "web");
  CHECK(refusal(with(service_of("a", ""))) ==
        "Must provide service name (Service.Service) when service ID is provided");
  CHECK(refusal(with(ServiceInstance{})).empty());
}

TEST_CASE("A service cannot be reached at every address", "[command]") {
  auto service = service_of("", "w");
  service.port = -1;
  service.weights.passing = -1;
  CHECK(refusal(with(service)).empty());
  for (const char* address : {"0.0.0.0", "::", "[::]"}) {
    service.address = address;
    CHECK(refusal(with(service)) == "Invalid service address");
  }
}

TEST_CASE("A mesh proxy is refused with all that is wrong", "[command]") {
  auto service = service_of("", "p");
  service.kind = "connect-proxy";
  CHECK(refusal(with(service)) ==
        "2 errors occurred:\n\t* Port or SocketPath must be set for a connect-proxy\n"
        "\t* Proxy.DestinationServiceName must be non-empty for Connect proxy services\n\n");
}

TEST_CASE("The single check joins the others, and all are completed", "[command]") {
  auto command = with(check_of("c", "strange"));
  command.checks.push_back(check_of("", ""));
  command.checks[0].name = "named";
  REQUIRE(validate(command).ok());
  CHECK_FALSE(command.check);
  REQUIRE(command.checks.size() == 2);
  CHECK(command.checks[0].check_id == "named");
  CHECK(command.checks[0].status == kCritical);
  CHECK(command.checks[0].node == "x");
  CHECK(command.checks[1].check_id == "c");
  CHECK(command.checks[1].name.empty());
  CHECK(command.checks[1].status == "strange");
}

TEST_CASE("A check belongs to the node that is registered", "[command]") {
  auto check = check_of("c", "");
  check.node = "other";
  CHECK(refusal(with(check)) == "Node 'other' for check 'c' doesn't match register request node 'x'");
  check.node = "X";
  CHECK(refusal(with(check)).empty());
}

TEST_CASE("A check has an id or a name", "[command]") {
  CHECK(refusal(with(check_of("", ""))).starts_with("failed inserting check on node \"x\": "));
}

TEST_CASE("A service's metadata keep their bounds in the catalog too", "[command]") {
  auto service = service_of("w1", "web");
  service.meta = {{"a b", "c"}};
  CHECK(refusal(with(service)) ==
        "failed inserting service: Invalid Service Meta for node x and serviceID w1: Couldn't load metadata "
        "pair ('a b', 'c'): Key contains invalid characters");
}

TEST_CASE("A deregistration names a node", "[command]") {
  DeregisterCommand command;
  command.service_id = "noid";
  CHECK(validate(command).message() == "Must provide node");
  command.node = "sys";
  CHECK(validate(command).ok());
}

TEST_CASE("Only deleting a tree may do without a key", "[command]") {
  KvOperation command;
  for (const auto verb : {Verb::kSet, Verb::kCas, Verb::kDelete, Verb::kDeleteCas}) {
    command.verb = verb;
    CHECK(validate(command).message() == "Must provide key");
  }
  command.verb = Verb::kDeleteTree;
  CHECK(validate(command).ok());
  command.verb = Verb::kSet;
  command.key = "k";
  CHECK(validate(command).ok());
}

}  // namespace
}  // namespace discovery::model
