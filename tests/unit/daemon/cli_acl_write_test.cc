#include <catch2/catch.hpp>

#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli {
namespace {

TEST_CASE("acl policy: unknown rule kinds are named on standard error", "[cli][acl]") {
  testing::FakeAgent agent;
  agent.on("PUT /v1/acl/policy", "{}");
  const auto run =
      testing::run_cli(agent, {"acl", "policy", "create", "-name=p", "-rules=key_prefx \"a\" {}"});
  CHECK(run.code == 0);
  CHECK(run.err == "Warning: line 1: unknown rule kind \"key_prefx\" has no effect\n");
}

TEST_CASE("acl token: templated policies come from flags or a file", "[cli][acl]") {
  const std::string body =
      R"({"TemplatedPolicies":[{"TemplateName":"builtin/node","TemplateVariables":{"name":"n"}}]})";
  testing::FakeAgent agent;
  agent.on("PUT /v1/acl/token", body);
  const auto run =
      testing::run_cli(agent, {"acl", "token", "create", "-templated-policy=builtin/node", "-var=name:n"});
  CHECK_THAT(run.out, Catch::Contains("   builtin/node\n      Name: n\n      Datacenters: all\n"));
  CHECK(agent.seen().back().body == body);
  for (const char* text : {R"(TemplatedPolicy "builtin/node" { Name = "n" })",
                           R"({"TemplatedPolicy": {"builtin/node": [{"Name": "n"}]}})"}) {
    const testing::TemporaryFile file("templates", text);
    CHECK(testing::run_cli(agent, {"acl", "token", "create", "-templated-policy-file=" + file.path()}).code ==
          0);
    CHECK(agent.seen().back().body == body);
  }
  CHECK(testing::run_cli(agent, {"acl", "token", "create", "-templated-policy=builtin/node", "-var=nme:n"})
            .code == 1);
  CHECK(testing::run_cli(agent, {"acl", "token", "create", "-policy-name=p", "-var=name:n"}).code == 1);
}

}  // namespace
}  // namespace discovery::cli
