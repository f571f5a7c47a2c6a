// Tokens in a cluster of several servers and datacenters.

#include "lib/model/acl/acl.h"

#include <catch2/catch.hpp>

#include "lib/model/config/config_entry.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

constexpr const char* kManager = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a11";

/// Three servers of dc1, which is the primary, and one of dc2.
struct ClosedFleet : Fleet {
  explicit ClosedFleet(bool replicates_tokens, const std::string& down_policy = "extend-cache")
      : Fleet(3, 3, [=](agent::Config& config) {
          config.primary_datacenter = "dc1";
          config.acl = {.enabled = true,
                        .default_policy = "deny",
                        .down_policy = down_policy,
                        .enable_token_replication = replicates_tokens};
          config.acl.tokens.initial_management = config.acl.tokens.agent = config.acl.tokens.replication =
              kManager;
        }) {
    REQUIRE(eventually([&] { return !status().last_success.empty(); }));
  }

  model::ReplicationStatus status() { return *wait_for(agent(far).control().replication({})); }

  Result<model::Outcome> change(std::size_t at, model::AclChange wanted,
                                const std::string& token = kManager) {
    return wait_for(backend(at).apply(
        model::AclCommand{std::make_shared<const model::AclChange>(std::move(wanted))}, {.token = token}));
  }
  template <class Record>
  Record set(std::size_t at, const Record& record) {
    const auto made =
        change(at, {.kind = model::kAclKind<Record>, .records = {std::make_shared<const Record>(record)}});
    REQUIRE(made.status().message() == "");
    return *std::get<std::shared_ptr<const Record>>(
        std::get<model::AclRecords>(made->details->value()).at(0));
  }
  void remove(std::size_t at, const model::AclToken& token) {
    REQUIRE(change(at, {.verb = model::AclVerb::kDelete, .ids = {token.accessor}}).ok());
  }
  model::AclToken manager(std::size_t at, bool local = false) {
    return set(at, model::AclToken{.policies = {{"", "global-management"}}, .local = local});
  }

  Code reads(std::size_t at, const std::string& token, const std::string& key = "a") {
    model::Read read;
    read.call.token = token;
    return wait_for(backend(at).query(model::GetKey{key}, read)).status().code();
  }
  /// What a datacenter has that both should have.
  std::string global_records(std::size_t at) {
    model::Read read;
    read.call.token = kManager;
    std::string text;
    for (const auto kind : {model::AclKind::kToken, model::AclKind::kPolicy, model::AclKind::kRole}) {
      const auto answer =
          wait_for(backend(at).query(model::ListAclRecords{.kind = kind, .global_only = true}, read));
      for (const model::AclRecord& record : std::get<model::AclRecords>(answer->value())) {
        text += model::id_of(record);
        if (const auto* token = std::get_if<model::AclTokenPtr>(&record)) text += (*token)->secret;
        if (const auto* policy = std::get_if<model::AclPolicyPtr>(&record)) text += (*policy)->name;
      }
    }
    return text;
  }

  const std::size_t far = add_datacenter("dc2");
};

TEST_CASE("A token counts at every server from the moment that it is made", "[cluster][acl]") {
  ClosedFleet fleet(true);
  const std::size_t leader = fleet.await_leader();
  for (std::size_t at = 0; at < 3; ++at) {
    const model::AclToken token = fleet.manager(leader);
    CHECK(fleet.reads(at, token.secret) == Code::kOk);
    fleet.remove(leader, token);
    CHECK(fleet.reads(at, token.secret) == Code::kUnauthenticated);
  }
}

TEST_CASE("A secondary datacenter has the primary's ACLs, also while that is away", "[cluster][acl]") {
  ClosedFleet fleet(true);
  const std::size_t far = fleet.far;
  auto open =
      fleet.set(far, model::AclPolicy{.name = "open", .rules = R"(key_prefix "" { policy = "read" })"});
  auto shut = fleet.set(0, model::AclPolicy{.name = "shut", .rules = R"(key "b" { policy = "deny" })"});
  fleet.set(far, model::AclRole{.name = "careful", .policies = {{shut.id}}});
  model::AclToken token =
      fleet.set(far, model::AclToken{.policies = {{open.id}}, .roles = {{"", "careful"}}});
  for (int step = 0; step < 2000 && fleet.reads(far, token.secret, "b") == Code::kUnauthenticated; ++step)
    fleet.world.run_for(1ms);
  CHECK(fleet.reads(far, token.secret, "b") == Code::kPermissionDenied);
  CHECK(fleet.reads(far, token.secret) == Code::kOk);
  CHECK(fleet.status().type == "tokens");
  CHECK_FALSE(fleet.change(far, {.verb = model::AclVerb::kBootstrap}).ok());

  const model::AclToken theirs = fleet.manager(0, true);
  fleet.isolate(far);
  fleet.crash(far);
  fleet.restart(far);
  const model::AclToken ours = fleet.manager(far, true);
  CHECK(fleet.reads(far, token.secret) == Code::kOk);
  REQUIRE(fleet.eventually([&] { return !fleet.status().last_error.empty(); }));

  // Meanwhile two policies change their names for each other's, a token comes back with another secret, and
  // many are made.
  const auto rename = [&](model::AclPolicy& policy, const char* name) {
    policy.name = name;
    fleet.set(0, policy);
  };
  rename(open, "between");
  rename(shut, "open");
  rename(open, "shut");
  fleet.remove(0, token);
  const std::string old_secret = std::exchange(token.secret, "");
  REQUIRE(
      fleet.change(0, {.records = {std::make_shared<const model::AclToken>(token)}, .creates = true}).ok());
  for (int more = 0; more < 150; ++more) fleet.manager(0);
  fleet.isolate(far, false);
  REQUIRE(fleet.eventually([&] { return fleet.status().token_index > 0; }, 3min));
  CHECK(fleet.global_records(far) == fleet.global_records(0));
  CHECK(fleet.reads(far, old_secret) == Code::kUnauthenticated);
  CHECK(fleet.reads(far, ours.secret) == Code::kOk);
  CHECK(fleet.reads(0, ours.secret) == Code::kUnauthenticated);
  CHECK(fleet.reads(far, theirs.secret) == Code::kUnauthenticated);
}

TEST_CASE("Replication copies no hidden secrets, and says what its token lacks", "[cluster][acl]") {
  ClosedFleet fleet(true);
  const auto reader = fleet.set(0, model::AclToken{.policies = {{std::string(model::kGlobalReadOnly)}}});
  REQUIRE(fleet.agent(fleet.far).control().set_token("replication", reader.secret).ok());
  CHECK(fleet.eventually([&] { return fleet.status().last_error_message.ends_with("acl = \"write\""); }));
  CHECK(fleet.reads(fleet.far, std::string(model::kHiddenSecret)) == Code::kUnauthenticated);
  CHECK(fleet.reads(fleet.far, kManager) == Code::kOk);
}

TEST_CASE("Without copies of tokens the primary is asked, and down_policy says what counts without it",
          "[cluster][acl]") {
  const std::string policy = GENERATE("extend-cache", "async-cache", "deny", "allow");
  ClosedFleet fleet(false, policy);
  const std::size_t far = fleet.far;
  const model::AclToken seen = fleet.manager(far), unseen = fleet.manager(0), ended = fleet.manager(0);
  CHECK(fleet.reads(far, seen.secret) == Code::kOk);
  CHECK(fleet.reads(far, ended.secret) == Code::kOk);
  CHECK(fleet.reads(far, "") == Code::kPermissionDenied);
  CHECK(fleet.reads(far, fleet.manager(0, true).secret) == Code::kPermissionDenied);
  CHECK(
      fleet
          .change(far, {.records = {std::make_shared<const model::AclToken>(model::AclToken{.local = true})}})
          .status()
          .message() == "Local tokens are disabled");

  // Who waits while his token ends is shown nothing more.
  model::Read waits;
  waits.call.token = ended.secret;
  waits.min_index = 1;
  const auto waiting = Fleet::begin(fleet.backend(far).query(model::GetKey{"a"}, waits));
  fleet.remove(far, ended);
  CHECK(fleet.eventually([&] { return fleet.reads(far, ended.secret) == Code::kUnauthenticated; }, 35s));
  REQUIRE(fleet
              .wait_for(fleet.backend(far).apply(model::KvOperation{.key = "a", .value = "b"},
                                                 {.token = seen.secret}))
              .ok());
  REQUIRE(fleet.eventually([&] { return waiting->has_value(); }));
  CHECK((*waiting)->status().code() == Code::kUnauthenticated);

  fleet.isolate(far);
  fleet.world.run_for(40s);
  CHECK(fleet.reads(far, seen.secret) == (policy == "deny" ? Code::kUnavailable : Code::kOk));
  CHECK(fleet.reads(far, unseen.secret) == (policy == "allow" ? Code::kOk : Code::kUnavailable));
}

TEST_CASE("Nothing is logged that a server has not said that it understands", "[cluster]") {
  Fleet fleet(5, 3, [](agent::Config& config) { config.autopilot.cleanup_dead_servers = false; });
  const auto write = [&](const char* json) {
    return fleet
        .wait_for(fleet.backend(0).apply(
            model::ConfigEntryCommand{model::ConfigVerb::kSet, *model::parse_config_entry(json)}, {}))
        .status();
  };
  const char* const newer =
      R"({"Kind": "mesh", "HTTP": {"Incoming": {"RequestNormalization": {"MergeSlashes": true}}}})";
  fleet.crash_before_election();
  fleet.restart(0);
  fleet.restart(1);
  fleet.world.run_for(10s);
  CHECK_THAT(write(newer).message(),
             Catch::Contains("needs feature level 1") && Catch::Contains(fleet.machine(2).address()));
  CHECK(write(R"({"Kind": "mesh", "HTTP": {"Incoming": {"RequestNormalization": {}}}})").ok());
  fleet.restart(2);
  CHECK(fleet.eventually([&] { return write(newer).ok(); }));
}

TEST_CASE("A service's own token needs no node:write on a new client agent", "[cluster][acl]") {
  ClosedFleet fleet(true);
  model::ServiceSpec spec;
  spec.service.name = "web";
  spec.token = fleet.set(0, model::AclToken{.service_identities = {{"web"}}}).secret;
  const std::size_t client = fleet.add("c1");
  REQUIRE(fleet.wait_for(fleet.agent(client).parts().local->register_service(spec, {})).ok());
  model::Read read;
  read.call.token = kManager;
  CHECK(fleet.eventually([&] { return fleet.find(0, "web", read) == "c1 "; }, 1s));
}

}  // namespace
}  // namespace discovery::node
