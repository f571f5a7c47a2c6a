#include <map>

#include <catch2/catch.hpp>

#include <discovery/testing/simulation.h>

#include "lib/sdk/backends/driver/backend_url.h"

namespace discovery::backends {
namespace {

TEST_CASE("the members of a cluster may come from several URLs, and nothing else may differ") {
  const Result<BackendUrl> url =
      parse_backend_urls({"etcd://me:p%40@a,[::1]:1/app?tls=true", "etcd://me:p%40@b:2/app?tls=true"});
  REQUIRE(url.ok());
  CHECK(url->password == "p@");
  CHECK(url->redacted() == "etcd://me@a,[::1]:1,b:2/app?tls=true");
  CHECK_FALSE(parse_backend_urls({"etcd://a/app", "etcd://b/other"}).ok());
  CHECK(testing::Simulation()
            .start({.mode = Mode::kRemote, .remote_urls = {"http://a:8500/", "dns:///test"}})
            .status()
            .message()
            .find("source.h") != std::string::npos);
}

TEST_CASE("DISCOVERY_URL selects the backend, and only Consul's API gets Consul's credentials") {
  std::map<std::string, std::string> variables{{"CONSUL_HTTP_ADDR", "consul:8500"},
                                               {"CONSUL_HTTP_TOKEN", "secret"}};
  const auto options = [&] {
    return *options_from_environment(
        [&](const char* name) { return variables.contains(name) ? variables[name].c_str() : nullptr; }, {});
  };
  CHECK(options().mode == Mode::kEmbedded);
  for (const std::string url : {"http://other:8500", "etcd://host/app"}) {
    variables["DISCOVERY_URL"] = url;
    CHECK(options().mode == Mode::kRemote);
    CHECK(options().remote_urls == std::vector{url});
    CHECK(options().token == (url.starts_with("http") ? "secret" : ""));
  }
}

TEST_CASE("the full library refuses the mesh on another backend") {
  testing::Simulation world;
  const auto agent = world.start({.mode = Mode::kRemote, .remote_urls = {"etcd://host/app"}});
  REQUIRE(agent.ok());
  CHECK(world.wait((*agent)->join_mesh("web")).status() ==
        Status(Code::kFailedPrecondition, "the etcd backend does not support the service mesh"));
}

}  // namespace
}  // namespace discovery::backends
