// Replicated feature levels, and the level that a state needs.

#include "lib/cluster/server/log/server_records.h"

#include <catch2/catch.hpp>

#include "lib/cluster/server/feature_use.h"
#include "lib/cluster/server/log/state_machine.h"
#include "lib/model/config/config_entry.h"

namespace discovery::server {
namespace {

struct RecordedState {
  void apply(const model::Command& command) { REQUIRE(machine.apply(++index, model::encode(command)).ok()); }
  state::Snapshot state() const { return machine.store().snapshot(); }

  StateMachine machine{[](Index, const state::Touched&, const state::Aftermath&) {}};
  Index index = 10;
};

TEST_CASE_METHOD(RecordedState, "the later of a poll and a replicated record counts", "[server][members]") {
  const raft::Configuration cluster{{{raft::Server::kVoter, "a", "a:1"}, {raft::Server::kVoter, "b", "b:1"}}};
  apply(model::SystemMetadataCommand{"level/a", "2"});
  apply(model::SystemMetadataCommand{"level/b", "many"});
  apply(model::SystemMetadataCommand{"level/gone", "3"});
  ServerRecords records("level/");
  records.observe("a", 1, 10);
  records.adopt(state());
  CHECK(records.find("a") == 2U);
  CHECK_FALSE(records.find("b"));

  records.observe("a", 3, index);
  records.observe("b", 0, index);
  records.adopt(state());
  records.retain(cluster);
  for (const auto& update : records.updates(state(), cluster)) apply(update);
  CHECK(records.updates(state(), cluster).empty());
  ServerRecords restarted("level/");
  restarted.adopt(state());
  CHECK(restarted.find("a") == 3U);
  CHECK(restarted.find("b") == 0U);
  CHECK_FALSE(restarted.find("gone"));
}

TEST_CASE_METHOD(RecordedState, "the level in use follows what is stored", "[server][members]") {
  CHECK(features_in_use(state()).level == 0);
  apply(model::ConfigEntryCommand{
      model::ConfigVerb::kSet,
      *model::parse_config_entry(
          R"({"Kind": "mesh", "HTTP": {"Incoming": {"RequestNormalization": {"MergeSlashes": true}}}})")});
  CHECK(features_in_use(state()).level == 1);
  model::RegisterCommand entry;
  entry.node = "n";
  entry.address = "192.0.2.1";
  entry.service.emplace().id = "web";
  entry.service->name = "web";
  entry.service->ports = {{"http", 80, true}};
  apply(entry);
  CHECK(features_in_use(state()).feature == "multi-port services");
  apply(model::ProtectionCommand{.policy = {.service = "web", .threshold = 0.5}});
  CHECK(features_in_use(state()).level == 3);
  apply(model::ProtectionCommand{.deletes = true, .policy = {.service = "web"}});
  CHECK(features_in_use(state()).level == 2);
  apply(model::ProtectionCommand{.policy = {.service = "web", .threshold = 0.5}});
  const model::ConfigEntryPtr files = *model::parse_config_entry(
      R"({"Kind": "file-system-certificate", "Name": "a", "Certificate": "/a", "PrivateKey": "/b"})");
  apply(model::ConfigEntryCommand{model::ConfigVerb::kSet, files});
  CHECK(features_in_use(state()).feature == "file-system-certificate entries");
  apply(model::ConfigEntryCommand{model::ConfigVerb::kDelete, files});
  CHECK(features_in_use(state()).level == 3);
}

}  // namespace
}  // namespace discovery::server
