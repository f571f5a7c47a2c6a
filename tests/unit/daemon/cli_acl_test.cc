#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli {
namespace {

using testing::FakeAgent;
using testing::run_cli;
using testing::TemporaryFile;

constexpr const char* kToken =
    R"({"CreateIndex":7,"ModifyIndex":9,"AccessorID":"aaaa1111-0000-4000-8000-000000000001",)"
    R"("SecretID":"bbbb2222-0000-4000-8000-000000000002","Description":"for web","Policies":[{"ID":"p1","Name":"ops"}],)"
    R"("Roles":[{"ID":"r1","Name":"dev"}],"ServiceIdentities":[{"ServiceName":"web"},{"ServiceName":"api","Datacenters":["dc1","dc2"]}],)"
    R"("NodeIdentities":[{"NodeName":"n1","Datacenter":"dc1"}],"Local":false,"CreateTime":"2026-01-02T03:04:05.6Z","Hash":"AQID"})";
constexpr const char* kShownToken =
    "AccessorID:       aaaa1111-0000-4000-8000-000000000001\n"
    "SecretID:         bbbb2222-0000-4000-8000-000000000002\n"
    "Description:      for web\n"
    "Local:            false\n"
    "Create Time:      2026-01-02 03:04:05.6 +0000 UTC\n"
    "Policies:\n   p1 - ops\n"
    "Roles:\n   r1 - dev\n"
    "Service Identities:\n   web (Datacenters: all)\n   api (Datacenters: dc1, dc2)\n"
    "Node Identities:\n   n1 (Datacenter: dc1)\n"
    "\n";
constexpr const char* kTokenPath = "/v1/acl/token/aaaa1111-0000-4000-8000-000000000001";

TEST_CASE("acl token: created with what it carries", "[cli][acl]") {
  FakeAgent agent;
  agent.on("PUT /v1/acl/token", kToken);
  agent.on("GET /v1/acl/policies", R"([{"ID":"abc1","Name":"x"},{"ID":"abd2","Name":"y"}])");
  const auto run = run_cli(agent, {"acl", "token", "create", "-description=for web", "-policy-name=ops",
                                   "-policy-id=abc", "-service-identity=web", "-service-identity=api:dc1,dc2",
                                   "-node-identity=n1:dc1", "-expires-ttl=1h", "-local"});
  CHECK(run.err == "");
  CHECK(run.out == kShownToken);
  CHECK(
      agent.seen().back().body ==
      R"({"Description":"for web","ExpirationTTL":"1h","Local":true,"Policies":[{"Name":"ops"},{"ID":"abc1"}],)"
      R"("ServiceIdentities":[{"ServiceName":"web"},{"ServiceName":"api","Datacenters":["dc1","dc2"]}],)"
      R"("NodeIdentities":[{"NodeName":"n1","Datacenter":"dc1"}]})");
  CHECK(run_cli(agent, {"acl", "token", "create", "-policy-id=ab"}).err ==
        "Error resolving policy ID ab: Partial policy ID is not unique\n");
  CHECK(run_cli(agent, {"acl", "token", "create", "-policy-id=x"}).err ==
        "Error resolving policy ID x: No such policy ID with prefix: x\n");
  CHECK(run_cli(agent, {"acl", "token", "create", "-node-identity=n1"}).code == 1);
  CHECK(run_cli(agent, {"acl", "token", "create", "-expires-ttl=soon", "-policy-name=x"}).code == 1);
  CHECK(run_cli(agent, {"acl", "token", "create"})
            .err.starts_with("Cannot create a token without specifying -policy-name"));
}

TEST_CASE("acl token: a change keeps what no flag speaks of", "[cli][acl]") {
  FakeAgent agent;
  agent.on(std::string("GET ") + kTokenPath, kToken);
  agent.on(std::string("PUT ") + kTokenPath, kToken);
  agent.on("GET /v1/acl/tokens", std::string("[") + kToken + "]");
  CHECK(run_cli(agent, {"acl", "token", "update", "-accessor-id=aaaa", "-append-policy-name=more"}).err ==
        "");
  const std::string body = agent.seen().back().body;
  CHECK(body.find(R"("Policies":[{"ID":"p1","Name":"ops"},{"Name":"more"}])") != std::string::npos);
  CHECK(body.find(R"("ServiceIdentities":[{"ServiceName":"web"},)") != std::string::npos);
  CHECK(run_cli(agent, {"acl", "token", "update", "-id=aaaa", "-policy-name=only"}).err == "");
  CHECK(agent.seen().back().body.find(R"("Policies":[{"Name":"only"}])") != std::string::npos);
  CHECK(run_cli(agent, {"acl", "token", "update", "-policy-name=only"}).err ==
        "Must specify the -accessor-id parameter\n");
  CHECK(run_cli(agent, {"acl", "token", "list"}).out == kShownToken);
  CHECK(run_cli(agent, {"acl", "token", "list", "-meta"}).out.find("Hash:             010203\n") !=
        std::string::npos);
}

TEST_CASE("acl token: read, cloned and deleted", "[cli][acl]") {
  FakeAgent agent;
  agent.on(std::string("GET ") + kTokenPath, kToken);
  agent.on(std::string("PUT ") + kTokenPath + "/clone", kToken);
  agent.on(std::string("DELETE ") + kTokenPath, "true");
  agent.on("GET /v1/acl/token/self", kToken);
  const std::string id = "-accessor-id=aaaa1111-0000-4000-8000-000000000001";
  CHECK(run_cli(agent, {"acl", "token", "read", id}).out == kShownToken);
  CHECK(run_cli(agent, {"acl", "token", "read", "-self"}).out == kShownToken);
  CHECK(run_cli(agent, {"acl", "token", "read", "-self", "-expanded"}).code == 1);
  CHECK(run_cli(agent, {"acl", "token", "clone", id, "-description=d"}).out == kShownToken);
  CHECK(agent.seen().back().body == R"({"Description":"d"})");
  CHECK(run_cli(agent, {"acl", "token", "delete", id}).out ==
        "Token \"aaaa1111-0000-4000-8000-000000000001\" deleted successfully\n");
}

TEST_CASE("acl policy: created from a file, shown and deleted by name", "[cli][acl]") {
  FakeAgent agent;
  constexpr const char* kPolicy =
      R"({"ID":"p-1","Name":"ops","Description":"d","Rules":"key \"a\" {}","Datacenters":["dc1"],"Hash":"AQ=="})";
  agent.on("PUT /v1/acl/policy", kPolicy);
  agent.on("GET /v1/acl/policy/name/ops", kPolicy);
  agent.on("GET /v1/acl/policies", std::string("[") + kPolicy + "]");
  agent.on("DELETE /v1/acl/policy/p-1", "true");
  const TemporaryFile rules("rules.hcl", "key \"a\" {}");
  CHECK(run_cli(agent, {"acl", "policy", "create", "-name=ops", "-rules=@" + rules.path()}).out ==
        "ID:           p-1\nName:         ops\nDescription:  d\nDatacenters:  dc1\nRules:\nkey \"a\" {}\n");
  CHECK(agent.seen().back().body == R"({"Name":"ops","Rules":"key \"a\" {}"})");
  CHECK(run_cli(agent, {"acl", "policy", "list"}).out ==
        "ops:\n   ID:           p-1\n   Description:  d\n   Datacenters:  dc1\n\n");
  CHECK(run_cli(agent, {"acl", "policy", "delete", "-name=ops"}).out ==
        "Policy \"p-1\" deleted successfully\n");
  CHECK(run_cli(agent, {"acl", "policy", "delete", "-name=nope"}).err ==
        "Error determining policy ID: No such policy with name: nope\n");
  CHECK(run_cli(agent, {"acl", "policy", "create"}).err == "Missing required '-name' flag\n");
}

TEST_CASE("acl auth-method and binding-rule", "[cli][acl]") {
  FakeAgent agent;
  agent.on("PUT /v1/acl/auth-method", R"({"Name":"k","Type":"kubernetes","Config":{"Host":"h"}})");
  CHECK(run_cli(agent, {"acl", "auth-method", "create", "-type=kubernetes", "-name=k", "-kubernetes-host=h",
                        "-kubernetes-ca-cert=pem", "-kubernetes-service-account-jwt=j"})
            .err == "");
  CHECK(agent.seen().back().body ==
        R"({"Type":"kubernetes","Name":"k","Config":{"CACert":"pem","Host":"h","ServiceAccountJWT":"j"}})");
  agent.on("PUT /v1/acl/binding-rule", R"({"ID":"b","AuthMethod":"k","BindType":"service","BindName":"n"})");
  CHECK(run_cli(agent, {"acl", "binding-rule", "create", "-method=k", "-bind-name=n"}).out ==
        "ID:           b\nAuthMethod:   k\nDescription:  \nBindType:     service\nBindName:     n\n"
        "Selector:     \n\n");
  CHECK(agent.seen().back().body == R"({"BindType":"service","AuthMethod":"k","BindName":"n"})");
}

TEST_CASE("acl bootstrap and set-agent-token", "[cli][acl]") {
  FakeAgent agent;
  agent.on("PUT /v1/acl/bootstrap", kToken);
  CHECK(run_cli(agent, {"acl", "bootstrap", "-"}, "the secret\n").out == kShownToken);
  CHECK(agent.seen().back().body == R"({"BootstrapSecret":"the secret"})");
  agent.on("PUT /v1/agent/token/agent", "");
  CHECK(run_cli(agent, {"acl", "set-agent-token", "agent", "s"}).out ==
        "ACL token \"agent\" set successfully\n");
  CHECK(agent.seen().back().body == R"({"Token":"s"})");
  CHECK(run_cli(agent, {"acl", "set-agent-token"}).err == "Error! Missing TYPE and TOKEN arguments\n");
}

TEST_CASE("acl explain: names the rule, and what would allow it", "[cli][acl]") {
  FakeAgent agent;
  agent.on(std::string("GET ") + kTokenPath,
           R"({"ExpandedPolicies":[{"Name":"web","Rules":"key_prefix \"web/\" { policy = \"read\" }"}],)"
           R"("AgentACLDefaultPolicy":"deny"})");
  const std::string id = "-accessor-id=aaaa1111-0000-4000-8000-000000000001";
  CHECK(run_cli(agent, {"acl", "explain", id, "key:write", "web/a"}).out ==
        "Denied: key:write on \"web/a\"\n"
        "Because of: key_prefix \"web/\" { policy = \"read\" }\nIn the policy: web\n"
        "This would allow it: key \"web/a\" { policy = \"write\" }\n");
  CHECK(run_cli(agent, {"acl", "explain", id, "key:read", "web/a"}).out.starts_with("Allowed: key:read"));
  CHECK(run_cli(agent, {"acl", "explain", id, "operator:read"}).out ==
        "Denied: operator:read\nNo rule matches, and the default policy is deny\n"
        "This would allow it: operator = \"read\"\n");
  CHECK(run_cli(agent, {"acl", "explain", id, "key:read"}).code == 1);
  CHECK(run_cli(agent, {"acl", "explain", id, "keys:read", "a"}).code == 1);
  CHECK(run_cli(agent, {"acl", "explain", id, "key:deny", "a"}).code == 1);
}

TEST_CASE("login: writes the secret to a file, and sends no token", "[cli][acl]") {
  FakeAgent agent;
  agent.on("POST /v1/acl/login", kToken);
  agent.on("POST /v1/acl/logout", "");
  const TemporaryFile proof("proof", "jwt\n");
  const TemporaryFile sink("sink", "");
  const auto run = run_cli(agent, {"login", "-method=m", "-bearer-token-file=" + proof.path(),
                                   "-token-sink-file=" + sink.path(), "-meta=a=b", "-token=old"});
  CHECK(run.code == 0);
  CHECK(run.out + run.err == "");
  CHECK(sink.content() == "bbbb2222-0000-4000-8000-000000000002");
  CHECK(agent.seen().back().body == R"({"AuthMethod":"m","BearerToken":"jwt","Meta":{"a":"b"}})");
  CHECK(agent.seen().back().headers["x-consul-token"] == "");
  CHECK(run_cli(agent, {"login", "-method=m"}).err == "Missing required '-token-sink-file' flag\n");
  CHECK(run_cli(agent, {"logout"}).code == 0);
}

}  // namespace
}  // namespace discovery::cli
