#include "lib/node/telemetry/state_checks.h"

#include <catch2/catch.hpp>

#include "lib/model/config/config_entry.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::node {
namespace {

struct CheckedServer : server::World {
  void write(const std::string& json) {
    const Result<model::ConfigEntryPtr> entry = model::parse_config_entry(json);
    REQUIRE(entry.status().message().empty());
    REQUIRE(apply(model::ConfigEntryCommand{model::ConfigVerb::kSet, *entry}).ok());
  }
};

TEST_CASE_METHOD(CheckedServer, "a new server has a healthy size and CA", "[node][state_checks]") {
  CHECK(check_state_size(*server).ok());
  CHECK(check_mesh_ca(*server).ok());
}

TEST_CASE_METHOD(CheckedServer, "entries with Envoy extensions are named", "[node][state_checks]") {
  write(R"({"Kind":"service-defaults","Name":"plain"})");
  CHECK(check_envoy_extensions(*server).ok());
  const std::string lua = R"(","EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"Script":"--"}}]})";
  write(R"({"Kind":"proxy-defaults","Name":"global)" + lua);
  for (const char* name : {"a", "b", "c"}) write(R"({"Kind":"service-defaults","Name":")" + (name + lua));
  CHECK_THAT(check_envoy_extensions(*server).message(),
             Catch::Contains("proxy-defaults/global") &&
                 Catch::EndsWith("service-defaults/b (builtin/lua) and 1 more"));
}

TEST_CASE_METHOD(CheckedServer, "a key server without TrustedCA is named", "[node][state_checks]") {
  const std::string provider =
      R"({"Kind":"jwt-provider","Name":"sso","JSONWebKeySet":{"Remote":{"URI":"https://sso.test/")";
  write(provider + "}}}");
  CHECK_THAT(check_key_servers(*server).message(), Catch::EndsWith("jwt-provider/sso"));
  write(provider + R"(,"JWKSCluster":{"TLSCertificates":{"TrustedCA":{"Filename":"/ca.pem"}}}}}})");
  CHECK(check_key_servers(*server).ok());
}

TEST_CASE_METHOD(CheckedServer, "a prefix above its history's MaxBytes is found in steps",
                 "[node][state_checks]") {
  HistoryOverflowCheck check(2);
  const auto settled = [&] {
    for (int call = 0; call < 3; ++call) (void)check(*server);
    return check(*server);
  };
  REQUIRE(apply(model::HistoryCommand{.policy = {.prefix = "b/", .max_bytes = 1024}}).ok());
  for (const char* key : {"a", "b/1", "b/2", "b/3", "c"}) REQUIRE(put(key).ok());
  CHECK(settled().ok());
  REQUIRE(put("b/4").ok());
  CHECK_THAT(settled().message(), Catch::EndsWith(R"("b/" (MaxBytes 1024))"));
  CHECK_FALSE(check(*server).ok());
  SECTION("until keys go") { REQUIRE(remove("b/1").ok()); }
  SECTION("until the limit rises") { REQUIRE(apply(model::HistoryCommand{.policy = {.prefix = "b/"}}).ok()); }
  CHECK(settled().ok());
}

}  // namespace
}  // namespace discovery::node
