#include <chrono>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "daemon/cli/migration_plan.h"
#include "lib/cluster/raft/snapshot.h"
#include "lib/foundation/codec/msgpack.h"
#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli {
namespace {

using Catch::Contains;

std::string packed_json(const std::string& json) { return codec::to_msgpack(codec::Opaque{json}); }
std::string entry_record(const std::string& kind, const std::string& json) {
  return '\x16' + codec::to_msgpack(codec::to_msgpack(kind) + packed_json("{\"Entry\":" + json + "}"));
}
std::string member(const std::string& role, const std::string& version, int status = 1) {
  return R"({"Name": "n", "Status": )" + std::to_string(status) + R"(, "Tags": {"dc": "b", "role": ")" +
         role + R"(", "build": ")" + version + R"(:abc"}})";
}

/// A server of a secondary datacenter with nothing in the way.
struct OldServer {
  OldServer() {
    agent.on("GET /v1/agent/self", kSelf + R"({"PrimaryGateways": []}})");
    agent.on("GET /v1/agent/members", "[" + member("consul", "1.16.4") + "]");
    for (const std::string path : {"operator/autopilot/state", "peerings", "connect/ca/configuration",
                                   "config/proxy-defaults", "config/service-defaults", "acl/auth-methods"})
      agent.on("GET /v1/" + path, "[]");
    agent.on("POST /v1/internal/acl/authorize", "ACL support disabled", 401);
    store("");
  }
  void store(const std::string& records) {
    const std::string image = packed_json(R"({"LastIndex": 9})") + records;
    raft::SnapshotMeta meta;
    meta.index = 9;
    const auto archive = raft::make_archive(meta, {}, [&](const auto& sink) { return sink(image); });
    REQUIRE(archive.ok());
    agent.on("GET /v1/snapshot", *archive);
  }
  std::string check(int code) {
    const auto run = testing::run_cli(agent, {"operator", "migrate", "check"});
    INFO(run.out);
    CHECK(run.code == code);
    return run.out;
  }

  const std::string kSelf =
      R"({"Config": {"Server": true, "Datacenter": "b", "PrimaryDatacenter": "a"}, "DebugConfig": )";
  testing::FakeAgent agent;
};

TEST_CASE_METHOD(OldServer, "migrate check accepts a secondary unless it federates through gateways") {
  CHECK_THAT(check(0), Contains("Plan: replace the servers one at a time") && Contains("No obstacles"));
  agent.on("GET /v1/agent/self", kSelf + R"({"PrimaryGateways": ["gateway:443"]}})");
  CHECK_THAT(check(1), Contains("STOP  configuration: primary_gateways"));
}

TEST_CASE_METHOD(OldServer, "migrate check counts failed agents, but not those that left") {
  const std::string both = "[" + member("consul", "1.16.4") + "," + member("node", "1.19.2") + ",";
  agent.on("GET /v1/agent/members", both + member("consul", "2.1.0", 3) + "]");
  CHECK_THAT(check(0), Contains("one at a time") && Contains("WARN  versions: clients of 1.19 and later"));
  agent.on("GET /v1/agent/members", both + member("consul", "2.1.0", 4) + "]");
  CHECK_THAT(check(0), Contains("Plan: move by snapshot") && Contains(R"(1 client of version "1.19.2")"));
  agent.on("GET /v1/agent/members", "[]");
  CHECK_THAT(check(1), Contains("STOP  versions") && !Contains("Plan"));
}

TEST_CASE_METHOD(OldServer, "migrate check tells discoveryd servers by their missing revision") {
  CHECK_THAT(check(0), !Contains("run discoveryd"));
  agent.on("GET /v1/agent/members",
           "[" + member("consul", "1.16.4") +
               R"(, {"Name": "new", "Status": 1, "Tags": {"role": "consul", "build": "1.16.4:"}}])");
  CHECK_THAT(check(0), Contains("without a revision: \"new\"\n"));
}

TEST_CASE_METHOD(OldServer, "migrate check refuses to ask for another datacenter") {
  const auto run = testing::run_cli(agent, {"operator", "migrate", "check", "-datacenter=a"});
  CHECK(run.code == 1);
  CHECK_THAT(run.err, Contains("-datacenter is not supported"));
  CHECK(agent.seen().empty());
}

TEST_CASE_METHOD(OldServer, "migrate check does not count agent-side fields as lost") {
  store('\0' + packed_json(R"({"Node": "n", "Address": "192.0.2.1"})") + '\0' +
        packed_json(R"({"Node": "n", "Address": "192.0.2.1", "Service": {"ID": "a", "Service": "a",
      "Namespace": "team", "Proxy": {"MutualTLSMode": "strict"}}})"));
  CHECK_THAT(check(1), Contains("of the field Namespace") && !Contains("MutualTLSMode"));
}

TEST_CASE("Only servers of the community edition of 1.16 are replaced one at a time") {
  using Way = MigrationPlan::Way;
  for (const std::string version : {"1.15.9", "1.16.4+ent", "1.17.0", "1.160.0", "2.16.0", "", "x.y"}) {
    INFO(version);
    CHECK(plan_migration({{"a", "1.16.1", true}, {"b", version, true}}, {}).way == Way::kSnapshot);
    CHECK(plan_migration({{"a", "1.16.1", true}, {"b", version, false}}, {}).way == Way::kRolling);
  }
  CHECK(plan_migration({{"a", "2.1.3", true}, {"b", "1.22.0", false}}, {}).warnings.empty());
  CHECK_THAT(plan_migration({{"a\n", "2.2.0", true}}, {}).warnings.at(0),
             Contains(R"(("a\n"): only releases)"));
  CHECK_THAT(plan_migration({{"a", "1.16.4", true}}, {{"b", "1.20.0", true}}).warnings.at(0),
             Contains("other datacenters"));
}

TEST_CASE_METHOD(OldServer, "migrate check lists what a restore would lose") {
  store(entry_record("file-system-certificate", R"({"Name": "a", "Certificate": "/a", "PrivateKey": "/b"})"));
  CHECK_THAT(check(0), Contains("ok    stored data"));
  store(entry_record("rate-limit", R"({"Name": "global"})") +
        entry_record("http-route", R"({"Name": "r", "Rules": [{"Matches": [{"Headers":
            [{"Name": "x", "Match": "present", "Invert": true}]}]}]})") +
        entry_record("api-gateway",
                     R"({"Name": "g", "Listeners": [{"Name": "l", "Port": 1, "Protocol": "grpc"}]})") +
        '\x11' + packed_json(R"({"AccessorID": "a", "SecretID": "SECRET", "Name": "n"})"));
  CHECK_THAT(check(1), Contains("LOST  stored data: config entries of the kind rate-limit: 1") &&
                           Contains("Invert: 1") && Contains("values in tokens of the field Name: 1") &&
                           Contains(R"(api-gateway "g" is kept, but)") && Contains("Plan:") &&
                           !Contains("SECRET"));
  agent.on("GET /v1/snapshot", "Permission denied", 403);
  CHECK_THAT(check(1), Contains("STOP  stored data: cannot be checked") && Contains("403"));
  agent.on("GET /v1/snapshot", "no archive");
  CHECK_THAT(check(1), Contains("STOP  stored data: cannot be checked"));
}

TEST_CASE_METHOD(OldServer, "migrate check accepts Vault with a token, AppRole or Kubernetes") {
  const auto use_vault = [&](const std::string& config) {
    agent.on("GET /v1/connect/ca/configuration",
             R"({"Provider": "vault", "Config": {"Address": "https://vault.test", "RootPKIPath": "root", )"
             R"("IntermediatePKIPath": "leaves", )" +
                 config + "}}");
  };
  for (const char* config :
       {R"("Token": "t")",
        R"("AuthMethod": {"Type": "approle", "Params": {"role_id": "r", "secret_id": "s"}})",
        R"("auth_method": {"type": "kubernetes", "params": {"role": "r"}})"}) {
    use_vault(config);
    CHECK_THAT(check(0),
               Contains("ok    certificate authority") && Contains("note  certificate authority: VAULT_*"));
  }
  use_vault(R"("auth_method": [{"type": "aws"}])");
  CHECK_THAT(check(1), Contains("STOP  certificate authority: the Vault settings") && Contains("aws"));
}

}  // namespace
}  // namespace discovery::cli
