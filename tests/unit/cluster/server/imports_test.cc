// The imported catalog, through log entries, snapshots and queries.

#include "lib/cluster/state/imports.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/query/permissions.h"
#include "lib/cluster/server/log/state_machine.h"
#include "lib/cluster/state/image.h"
#include "lib/cluster/state/peerings.h"
#include "lib/cluster/state/reads.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/acl/identity.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/mesh/peering.h"
#include "tests/unit/cluster/server/random_commands.h"

namespace discovery::server {
namespace {

struct ImportWorld {
  state::Touched touched;
  StateMachine machine{
      [this](Index, const state::Touched& subjects, const state::Aftermath&) { touched = subjects; }};
  Index index = 0;

  static model::RegisterCommand instance(const std::string& peer, const std::string& node,
                                         const std::string& service) {
    model::RegisterCommand command;
    command.peer = peer;
    command.node = node;
    command.address = "10.0.0.1";
    command.service.emplace().id = service;
    command.service->name = service;
    command.service->connect.native = true;
    return command;
  }
  static model::ListServiceHealth health(const std::string& peer, const std::string& service) {
    return {service, {}, {}, false, model::ServiceRole::kPlain, false, peer};
  }
  void apply(const model::Command& command) { REQUIRE(machine.apply(++index, model::encode(command)).ok()); }
  state::Evaluation read(const model::Query& query) const {
    return *state::evaluate(query, machine.store().snapshot());
  }
  std::size_t rows(const model::Query& query) const { return model::value_rows(read(query).value); }
  std::string address(const std::string& peer, const std::string& service) const {
    const auto found = std::get<model::Names>(read(model::GetVirtualAddress{service, peer}).value);
    return found.empty() ? "" : found.front();
  }
  bool woke(const model::Query& query) const {
    const state::Touched wanted = read(query).touched;
    return std::find_first_of(wanted.begin(), wanted.end(), touched.begin(), touched.end()) != wanted.end();
  }
  std::string image() const {
    std::string bytes;
    state::Image(machine.store().snapshot()).write([&](std::string_view piece) {
      bytes += piece;
      return true;
    });
    return bytes;
  }
};

TEST_CASE_METHOD(ImportWorld, "a command changes and wakes only its own peer and service", "[imports]") {
  apply(instance("", "n", "web"));
  const std::string usage = show(read(model::CountRecords{}).value);
  apply(instance("west", "n", "web"));
  apply(instance("east", "n", "db"));
  apply(instance("EAST", "n", "web"));
  CHECK(woke(health("east", "WEB")));
  CHECK_FALSE(woke(health("east", "db")));
  CHECK_FALSE(woke(health("west", "web")));
  CHECK_FALSE(woke(health("", "web")));
  CHECK(show(read(model::CountRecords{}).value) == usage);
  CHECK(state::has_imported_services(machine.store().snapshot(), "east", "N"));

  model::NodeOperation removal{"delete", {}};
  removal.node.name = "n";
  removal.node.peer = "east";
  model::TxnCommand txn;
  txn.operations.emplace_back(removal);
  apply(txn);
  apply(model::DeregisterCommand{"", "n", "", "", "", "east"});
  CHECK_FALSE(state::find_imported_node(machine.store().snapshot(), "east", "n"));
  CHECK(machine.store().snapshot().table<state::ImportedServiceTable>().count() == 3);
  CHECK(rows(health("west", "web")) == 1);
  CHECK(rows(health("", "web")) == 1);
}

TEST_CASE_METHOD(ImportWorld, "imported names cannot alias other records", "[imports]") {
  apply(instance("east", std::string("a\0b", 3), "c"));
  apply(instance("east", "a", std::string("b\0c", 3)));
  apply(instance("east", "*", "*"));
  CHECK(rows(health("east", "b")) == 0);
  CHECK(rows(health("*", "c")) == 0);
  apply(model::DeregisterCommand{"", "a", "", "", "", "east"});
  apply(model::DeregisterCommand{"", "*", "", "", "", "east"});
  CHECK(rows(health("east", "c")) == 1);
  for (const char* peer : {"*", "~", "a:b"})
    CHECK_FALSE(machine.apply(++index, instance(peer, "n", "web")).ok());
  CHECK_FALSE(machine.apply(++index, instance("east", "n", "")).ok());
}

TEST_CASE_METHOD(ImportWorld, "callers cannot name a peer in a write", "[imports]") {
  model::RegisterCommand command = instance("", "n", "web");
  command.service->peer = "east";
  CHECK(model::validate(command).message() == "cannot register requests with PeerName in them");
  CHECK_FALSE(model::validate(model::DeregisterCommand{"", "n", "", "", "", "east"}).ok());
  model::TxnOperations operations{model::ServiceOperation{"delete", "n", *command.service}};
  CHECK(model::complete(operations).at(0).what == "transaction operations cannot have a PeerName");
}

TEST_CASE_METHOD(ImportWorld, "imported and local services share one pool of virtual IPs", "[imports]") {
  apply(model::SystemMetadataCommand{"virtual-ips", "true"});
  apply(instance("", "n", "web"));
  apply(instance("east", "n", "web"));
  REQUIRE(machine.restore(index, image())->empty());
  CHECK(address("", "web") == "240.0.0.1");
  CHECK(address("east", "web") == "240.0.0.2");
  CHECK(rows(model::ListPeeredServices{}) == 1);
  apply(model::DeregisterCommand{"", "n", "web", "", "", "east"});
  CHECK(woke(model::ListPeeredServices{}));
  CHECK(address("east", "web").empty());
  apply(instance("", "n", "db"));
  CHECK(address("", "db") == "240.0.0.2");
}

TEST_CASE_METHOD(ImportWorld, "imports need write on any service, or read on all names", "[imports]") {
  apply(instance("east", "n", "web"));
  const auto rule = [](acl::Resource resource, const std::string& name, acl::Access access) {
    acl::Rule made;
    made.resource = resource;
    made.name = name;
    made.is_prefix = true;
    made.access = access;
    return made;
  };
  const auto sees = [&](const std::vector<acl::Rule>& rules) {
    acl::Identity caller;
    caller.rights = std::make_shared<acl::Authorizer>(rules, acl::Authorizer::Default::kDeny);
    model::Value value = read(health("east", "web")).value;
    return !query::hide(health("east", "web"), value, caller);
  };
  const acl::Rule nodes = rule(acl::Resource::kNode, "", acl::Access::kRead);
  CHECK(sees({rule(acl::Resource::kService, "other", acl::Access::kWrite)}));
  CHECK(sees({nodes, rule(acl::Resource::kService, "", acl::Access::kRead)}));
  CHECK_FALSE(sees({nodes, rule(acl::Resource::kService, "web", acl::Access::kRead)}));
  CHECK_FALSE(sees({rule(acl::Resource::kService, "", acl::Access::kRead)}));
}

TEST_CASE_METHOD(ImportWorld, "a prepared query fails over to the first peer with instances", "[imports]") {
  apply(instance("west", "n", "web"));
  auto prepared = std::make_shared<model::PreparedQuery>();
  prepared->id = "bbbbbbbb-0000-0000-0000-000000000001";
  prepared->service.service = "web";
  prepared->service.failover.targets = {{"east", ""}, {"west", ""}, {"north", ""}};
  apply(model::PreparedQueryCommand{false, prepared});
  const auto found =
      std::get<model::QueryExecutions>(read(model::ExecutePreparedQuery{.id_or_name = prepared->id}).value)
          .at(0);
  CHECK(found->peer == "west");
  CHECK(found->failovers == 2);
  CHECK(found->nodes.size() == 1);
}

TEST_CASE_METHOD(ImportWorld, "peerings in the snapshot format of 0.1.0 are restored", "[imports]") {
  model::Peering peering;
  peering.id = "p1";
  peering.name = "east";
  peering.index = {3, 4};
  std::string old = image() + char{35};
  codec::append_msgpack(old, peering);
  codec::append_msgpack(old += char{38}, model::TrustBundle{"domain", "east", {"pem"}, "", {5, 6}});
  codec::append_msgpack(old += char{40}, model::StoredSecrets{"p1", {{"first"}}, {{"active", "next"}}});
  REQUIRE(machine.restore(index = 6, old).ok());
  REQUIRE(machine.restore(index, image()).ok());
  const model::PeeringPtr found = state::find_peering(machine.store().snapshot(), "east");
  CHECK(found->index.modify == 4);
  CHECK(found->bundle.value().index.create == 5);
  CHECK(found->secrets == model::PeeringSecrets{"first", "active", "next"});

  apply(model::PeeringCommand{std::make_shared<model::PeeringChange>(
      model::PeeringChange{model::PeeringVerb::kDeleteBundle, peering, {}})});
  CHECK(woke(model::ListPeerings{}));
}

}  // namespace
}  // namespace discovery::server
