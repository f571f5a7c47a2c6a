// What servers of Consul's have written to their log, and what it comes to here.

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/server/log/state_machine.h"
#include "lib/cluster/state/acl.h"
#include "lib/cluster/state/ca.h"
#include "lib/cluster/state/image.h"
#include "lib/cluster/state/reads.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/acl/acl.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/peering.h"

namespace discovery::server {
namespace {

std::string from_hex(std::string_view digits) {
  std::string bytes;
  for (std::size_t at = 0; at < digits.size(); at += 2)
    bytes += static_cast<char>(std::stoi(std::string(digits.substr(at, 2)), nullptr, 16));
  return bytes;
}

/// The commands in a log, by their indexes.
std::map<Index, std::string> captured_log(const std::string& file, std::size_t count) {
  std::map<Index, std::string> entries;
  std::ifstream lines("tests/unit/cluster/server/" + file);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with('#') || line.starts_with('=')) continue;
    const std::size_t space = line.find(' ');
    entries.emplace(std::stoull(line.substr(0, space)), from_hex(std::string_view(line).substr(space + 1)));
  }
  REQUIRE(entries.size() == count);
  return entries;
}

std::string saved_image(const StateMachine& machine) {
  std::string image;
  state::Image(machine.store().snapshot()).write([&](std::string_view piece) {
    image += piece;
    return true;
  });
  return image;
}

void check_state(const state::Snapshot& state) {
  const model::AuthorityPtr authority = state::find_authority(state);
  REQUIRE(authority);
  CHECK(authority->trust_domain() == "dcd9db34-9066-9f44-af02-1cb49fa2c61c.consul");
  CHECK(
      codec::to_json(authority->config) ==
      R"({"Provider":"consul","Config":{"IntermediateCertTTL":"8760h","LeafCertTTL":"72h","RootCertTTL":"87600h"},)"
      R"("State":null,"ForceWithoutCrossSigning":false,"CreateIndex":5,"ModifyIndex":10})");
  REQUIRE(authority->active_root() != nullptr);
  const model::CaRoot& root = *authority->active_root();
  CHECK(root.serial_number == 7);
  CHECK(root.id == "47:f3:61:a9:0f:05:95:b1:1a:0d:3f:1d:04:71:b6:7b:c8:72:91:88");
  CHECK(root.not_after == "2036-12-14T13:30:17Z");
  CHECK(root.rotated_out_at.empty());
  CHECK(root.index.create == 10);
  CHECK(authority->keys.empty());
  const auto keys = state::ca_keys(state);
  REQUIRE(keys.size() == 1);
  CHECK(keys[0].root_cert == root.root_cert);
  CHECK(keys[0].private_key.starts_with("-----BEGIN EC"));
  CHECK(keys[0].index.create == 6);
  CHECK(keys[0].index.modify == 9);
  CHECK(state::last_serial(state) == 10);

  const auto rows = [&](const model::Query& query) {
    return model::value_rows(state::evaluate(query, state)->value);
  };
  CHECK(rows(model::ListNodes()) == 4);
  CHECK(rows(model::ListServiceInstances{.service = "consul", .tags = {}, .node_meta = {}}) == 3);
  CHECK(rows(model::ListCoordinates()) == 4);
  CHECK(rows(model::ListFederationStates{"dc1"}) == 1);
  CHECK(std::get<model::AutopilotConfigs>(state::evaluate(model::GetAutopilotConfig(), state)->value)
            .front()
            ->index.create == 4);
  CHECK(state.table<state::SystemMetadataTable>().find("virtual-ips-term-gateway") != nullptr);
}

TEST_CASE("the log of Consul's servers is ours", "[server][mesh]") {
  StateMachine machine([](Index, const state::Touched&, const state::Aftermath&) {});
  std::map<Index, std::uint64_t> numbers;
  for (const auto& [index, entry] : captured_log("captured_log.txt", 32)) {
    CAPTURE(index);
    const auto result = machine.apply(index, entry);
    REQUIRE(result.ok());
    CHECK(result->won);
    numbers[index] = result->number;
    if (index == 5) CHECK(state::find_authority(machine.store().snapshot())->active_root() == nullptr);
  }
  CHECK(numbers[7] == 7);
  CHECK(numbers[17] == 8);
  CHECK(numbers[18] == 18);
  CHECK(machine.unknown_fields().empty());
  check_state(machine.store().snapshot());

  StateMachine restored([](Index, const state::Touched&, const state::Aftermath&) {});
  REQUIRE(restored.restore(36, saved_image(machine)).ok());
  check_state(restored.store().snapshot());
  CHECK(saved_image(restored) == saved_image(machine));
}

TEST_CASE("what Consul's servers log of access control is ours", "[server][acl]") {
  StateMachine machine([](Index, const state::Touched&, const state::Aftermath&) {});
  for (const auto& [index, entry] : captured_log("captured_acls.txt", 5)) {
    CAPTURE(index);
    const Result<model::Command> command = model::decode_command(entry, nullptr, 100);
    REQUIRE(command.ok());
    const std::string ours = model::encode(*command);  // says less of what is empty
    CHECK(model::encode(*model::decode_command(ours, nullptr, 100)) == ours);
    REQUIRE(machine.apply(index, entry).ok());
  }
  CHECK(machine.unknown_fields().empty());
  const auto check = [](const state::Snapshot& state) {
    const auto management = state::find_acl<model::AclPolicy>(state, model::kGlobalManagement);
    REQUIRE(management);
    CHECK(management->rules == model::global_management().rules);
    CHECK(state::find_acl<model::AclPolicy>(state, model::kGlobalReadOnly)->rules ==
          model::global_read_only().rules);
    const auto tokens = state::list_acl_records(state, {.kind = model::AclKind::kToken});
    CHECK(tokens.size() == 2);  // the first one, and the anonymous
    CHECK(state::acl_bootstrap_index(state) == 6);
  };
  check(machine.store().snapshot());
  StateMachine restored([](Index, const state::Touched&, const state::Aftermath&) {});
  REQUIRE(restored.restore(8, saved_image(machine)).ok());
  check(restored.store().snapshot());
  CHECK(saved_image(restored) == saved_image(machine));
}

constexpr std::size_t kEntriesOfAllTypes = 109;

/// Lists of a state, in the form of the lines behind "= " in captured_types.txt.
class Listing {
 public:
  explicit Listing(const state::Snapshot& state) : state_(state) {}

  /// Notes the index of an answer, and returns its rows; those that are noted next belong to it.
  template <class Rows>
  Rows ask(std::string_view name, const model::Query& query) {
    auto evaluation = state::evaluate(query, state_);
    REQUIRE(evaluation.has_value());
    name_ = name;
    lines.insert(name_ + ": index " + std::to_string(evaluation->index.resolve(state_)));
    return std::get<Rows>(std::move(evaluation->value));
  }
  template <class Record>
  std::vector<std::shared_ptr<const Record>> ask_acl(std::string_view name) {
    std::vector<std::shared_ptr<const Record>> records;
    for (const auto& one :
         ask<model::AclRecords>(name, model::ListAclRecords{.kind = model::kAclKind<Record>}))
      records.push_back(std::get<std::shared_ptr<const Record>>(one));
    return records;
  }
  template <class... Fields>
  void row(model::RaftIndexes index, std::string_view first, const Fields&... fields) {
    std::ostringstream line;
    line << name_ << ": " << first;
    ((line << '|' << printable(fields)), ...);
    line << " @" << index.create << ',' << index.modify;
    lines.insert(line.str());
  }

  std::multiset<std::string> lines;

 private:
  static std::string printable(std::string_view text) { return std::string(text); }
  static std::string printable(std::integral auto number) { return std::to_string(number); }
  static std::string printable(const std::vector<model::AclLink>& links) {
    std::string names;
    for (const model::AclLink& link : links) names += (names.empty() ? "" : ",") + link.name;
    return names;
  }

  const state::Snapshot& state_;
  std::string name_;
};

void list_keys_and_catalog(Listing& out) {
  for (const auto& key : out.ask<model::KvEntries>("keys", model::ListKeysWithValues{})) {
    out.row({key->create_index(), key->modify_index()}, key->key(), key->value(), key->flags(),
            key->lock_index(), key->session());
  }
  for (const auto& one : out.ask<model::Sessions>("sessions", model::ListSessions{}))
    out.row(one->index, one->id, one->name, one->node, one->behavior);
  for (const auto& one : out.ask<model::Nodes>("nodes", model::ListNodes{}))
    out.row(one->index, one->name, one->address, one->meta.size());
  for (const char* node : {"n1", "n3"}) {
    const auto found = out.ask<model::NodeServices>(node, model::GetNodeServices{node});
    for (const auto& one : found.services) {
      std::string addresses;
      for (const auto& [tag, tagged] : one->tagged_addresses) addresses += std::string_view(tagged.address);
      out.row(one->index, one->id, one->port, one->weights.passing, addresses);
    }
  }
  for (const auto& one : out.ask<model::Checks>("checks", model::ListChecksInState{"any", {}}))
    out.row(one->index, one->node, one->check_id, one->status, one->service_id);
  for (const auto& one : out.ask<model::PreparedQueries>("queries", model::ListPreparedQueries{}))
    out.row(one->index, one->id, one->name, one->service.service);
}

void list_mesh(Listing& out) {
  for (const char* kind :
       {"service-defaults", "proxy-defaults", "service-intentions", "api-gateway", "bound-api-gateway"}) {
    for (const auto& one : out.ask<model::ConfigEntries>(kind, model::ListConfigEntries{kind})) {
      const bool has_protocol = one->kind->name == model::kServiceDefaults;
      out.row(one->index, one->name, has_protocol ? one->root().text("Protocol") : std::string_view());
    }
  }
  for (const auto& one : out.ask<model::Intentions>("intentions", model::ListIntentions{}))
    out.row(one->index, one->id, one->source, one->destination, one->action);
  for (const auto& one : out.ask<model::Peerings>("peerings", model::ListPeerings{}))
    out.row(one->index, one->id, one->name, one->peer_id, one->peer_server_name);
}

void list_acls(Listing& out) {
  for (const auto& one : out.ask_acl<model::AclToken>("tokens"))
    out.row(one->index, one->accessor, one->description, one->policies, one->roles);
  for (const auto& one : out.ask_acl<model::AclPolicy>("policies"))
    out.row(one->index, one->id, one->name, one->description);
  for (const auto& one : out.ask_acl<model::AclRole>("roles"))
    out.row(one->index, one->id, one->name, one->policies);
  for (const auto& one : out.ask_acl<model::AuthMethod>("methods")) out.row(one->index, one->name, one->type);
  for (const auto& one : out.ask_acl<model::BindingRule>("rules"))
    out.row(one->index, one->id, one->auth_method, one->bind_name);
}

void check_as_consul_showed(const state::Snapshot& state) {
  std::multiset<std::string> theirs;
  std::ifstream lines("tests/unit/cluster/server/captured_types.txt");
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("= ")) theirs.insert(line.substr(2));
  }
  Listing ours(state);
  list_keys_and_catalog(ours);
  list_mesh(ours);
  list_acls(ours);
  CHECK(ours.lines == theirs);
}

TEST_CASE("all kinds of changes come to what they came to at a server of Consul's", "[server]") {
  StateMachine machine([](Index, const state::Touched&, const state::Aftermath&) {});
  const auto entries = captured_log("captured_types.txt", kEntriesOfAllTypes);
  for (const auto& [index, entry] : entries) {
    CAPTURE(index);
    CHECK(machine.apply(index, entry).status().message() == "");
  }
  CHECK(machine.unknown_fields() == std::set<std::string>());
  check_as_consul_showed(machine.store().snapshot());

  StateMachine restored([](Index, const state::Touched&, const state::Aftermath&) {});
  const auto left_out = restored.restore(entries.rbegin()->first, saved_image(machine));
  REQUIRE(left_out.ok());
  CHECK(left_out->empty());
  check_as_consul_showed(restored.store().snapshot());
  CHECK(saved_image(restored) == saved_image(machine));
}

TEST_CASE("each type of entry that Consul logs was captured", "[server]") {
  std::set<int> types{
      4,                           // of the first ACL system, which 1.16 cannot write
      10,                          // of network areas, which only the enterprise edition has
      14, 15, 16, 29, 32, 33, 34,  // in snapshots only
  };
  for (const auto& log :
       {captured_log("captured_log.txt", 32), captured_log("captured_types.txt", kEntriesOfAllTypes)}) {
    for (const auto& [index, entry] : log) types.insert(entry.front() & 0x7f);
  }
  for (int type = 0; type <= 43; ++type) {
    CAPTURE(type);
    CHECK(types.contains(type));
  }
}

TEST_CASE("roots and configuration change only where they are what somebody has seen", "[server][mesh]") {
  StateMachine machine([](Index, const state::Touched&, const state::Aftermath&) {});
  const auto change = [&](Index index, model::AuthorityChange asked) {
    return machine.apply(
        index, model::AuthorityCommand{std::make_shared<const model::AuthorityChange>(std::move(asked))});
  };
  model::CaRoot root;
  root.id = "a";
  model::CaConfig config;
  config.cluster_id = "c";
  using Verb = model::AuthorityVerb;
  REQUIRE(change(3, {.verb = Verb::kSetRootsAndConfig, .roots = {root}, .config = config})->won);
  CHECK_FALSE(change(4, {.verb = Verb::kSetRoots, .index = 2, .roots = {root}})->won);
  CHECK(change(5, {.verb = Verb::kSetRoots, .index = 3}).status().message() ==
        "there must be exactly one active CA");
  model::CaRoot other = root;
  other.id = "0";
  root.active = false;
  config.index.modify = 2;
  CHECK(change(6, {.verb = Verb::kSetRootsAndConfig, .index = 3, .roots = {root, other}, .config = config})
            .status()
            .message() == "ModifyIndex did not match existing");
  CHECK(state::find_authority(machine.store().snapshot())->roots.size() == 1);
  config.index.modify = 3;
  config.cluster_id.clear();
  CHECK(change(7, {.verb = Verb::kSetRootsAndConfig, .index = 3, .roots = {root, other}, .config = config})
            ->won);
  const model::AuthorityPtr authority = state::find_authority(machine.store().snapshot());
  REQUIRE(authority->roots.size() == 2);
  CHECK(authority->config.cluster_id == "c");
  CHECK(authority->roots[0].id == "0");
  CHECK(authority->roots[0].index.create == 7);
  CHECK(authority->roots[1].index.create == 3);
}

}  // namespace
}  // namespace discovery::server
