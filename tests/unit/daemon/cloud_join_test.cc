#include <catch2/catch.hpp>

#include "tests/unit/daemon/cli_fake_agent.h"
#include "tests/unit/daemon/config_fixture.h"

namespace discovery::config {
namespace {

TEST_CASE("provider entries are loaded unchanged", "[config][cloud]") {
  const std::string entry = R"(provider=aws tag_key=k tag_value="{{ a b }}")";
  const Result<LoadedConfig> loaded =
      testing::load({"-dev", "-retry-join", entry, "-retry-join-wan=provider=k8s"});
  REQUIRE(loaded.ok());
  CHECK(loaded->refusal.ok());
  CHECK(loaded->config.lan.retry_join == std::vector{entry});
}

TEST_CASE("configuration errors do not repeat the credentials of an entry", "[config][cloud]") {
  const std::string entry = "\"provider=azure secret_access_key=SECRET\"";
  for (const std::string& argument :
       {"-hcl=retry_join = [" + entry + "]", "-hcl=retry_join = " + entry,
        "-hcl=retry_join = [[" + entry + "]]", "-hcl=retry_join = [\"a\" " + entry + "]",
        "-hcl=retry_join " + entry, "-hcl=retry_interval = " + entry, "-retry-max=" + entry,
        std::string("secret_access_key=SECRET")}) {
    INFO(argument);
    const Result<LoadedConfig> loaded = testing::load({"-dev", argument});
    const Status error = loaded.ok() ? loaded->refusal : loaded.status();
    CHECK_FALSE(error.ok());
    CHECK_THAT(error.message(), !Catch::Contains("SECRET"));
  }
}

TEST_CASE("migrate check stops at unsupported providers", "[cli][cloud]") {
  cli::testing::FakeAgent agent;
  agent.on("GET /v1/agent/self", R"({"DebugConfig": {
      "RetryJoinLAN": ["a", "provider=\"aws\" tag_key=hidden b\"", "namespace=n provider=k8s"],
      "RetryJoinWAN": ["provider=vsphere password=SECRET"]}})");
  CHECK_THAT(cli::testing::run_cli(agent, {"operator", "migrate", "check"}).out,
             Catch::Contains("STOP  configuration: retry_join_wan: provider \"vsphere\" is not supported") &&
                 !Catch::Contains("retry_join:") && !Catch::Contains("SECRET"));
}

}  // namespace
}  // namespace discovery::config
