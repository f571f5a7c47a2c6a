#include <catch2/catch.hpp>

#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli {
namespace {

/// What `validate` prints on standard error about a service with these fields; empty if it accepts it.
std::string service_errors(const std::string& fields) {
  const testing::TemporaryFile file(
      "service.hcl", R"(data_dir = "data" bind_addr = "127.0.0.1" service { name = "web" )" + fields + " }");
  testing::FakeAgent agent;
  const auto run = testing::run_cli(agent, {"validate", file.path()});
  return run.code == 0 ? "" : "refused: " + run.err;
}

TEST_CASE("validate: services have no partitions or namespaces", "[config]") {
  CHECK_THAT(service_errors(R"(partition = "blue")"), Catch::Contains("service.partition"));
  CHECK_THAT(service_errors(R"(check { ttl = "1s" namespace = "a" })"),
             Catch::Contains("service.check.namespace"));
  CHECK(service_errors(R"(partition = "default" meta { partition = "blue" })").empty());
}

TEST_CASE("validate: named ports exclude a plain port and a sidecar", "[config]") {
  const std::string ports = R"(ports = [{ name = "http", port = 80, default = true }] )";
  CHECK(service_errors(ports).empty());
  CHECK_THAT(service_errors(ports + "port = 80"), Catch::Contains("both Port and Ports"));
  CHECK_THAT(service_errors(ports + "connect { sidecar_service {} }"), Catch::Contains("with a sidecar"));
}

}  // namespace
}  // namespace discovery::cli
