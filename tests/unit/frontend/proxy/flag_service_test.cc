#include "lib/frontend/proxy/flag_service.h"

#include <catch2/catch.hpp>

namespace discovery::proxy {
namespace {

TEST_CASE("upstream flags") {
  const auto service = service_from_flags({"web", {"db:1", "near.query:[::1]:2"}});
  REQUIRE(service.ok());
  const auto& upstreams = (*service)->proxy->upstreams;
  CHECK(upstreams.at(0).local_bind_address == "127.0.0.1");
  CHECK(upstreams.at(1).destination_name == "near");
  CHECK(upstreams.at(1).destination_type == "prepared_query");
  CHECK(upstreams.at(1).local_bind_address == "::1");
  for (const char* bad : {"", "db", "db:", ":1", "db:0", "db:65536", "db:x", "db.other:1", "db:7"})
    CHECK_THAT(service_from_flags({"web", {"a:7", bad}}).status().message(), Catch::StartsWith("-upstream"));
}

TEST_CASE("flags that need others") {
  CHECK(!service_from_flags({}).ok());
  CHECK(!service_from_flags({"web"}).ok());
  CHECK(!service_from_flags({.service = "web", .listen = ":1"}).ok());
  CHECK(!service_from_flags({.service = "web", .upstreams = {"db:1"}, .registers = true}).ok());
}

}  // namespace
}  // namespace discovery::proxy
