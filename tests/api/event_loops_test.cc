#include <chrono>
#include <future>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/asio.h>

namespace discovery {

TEST_CASE("an embedded agent's serving loops answer cached reads while its main loop stands still",
          "[loops]") {
  asio::io_context io;
  Environment environment;
  run_on(io, environment);
  const auto host =
      Agent::start({.http_listen = "127.0.0.1:0", .config = "performance { event_loops = 2 }"}, environment);
  REQUIRE(host.ok());
  const auto client = Agent::start({.mode = Mode::kRemote, .remote_urls = {(*host)->http_address()}});
  REQUIRE(client.ok());
  const auto reads_work = [&] {
    const auto key = (*client)->kv().get("key").get();
    return key.ok() && key->value->has_value() && (*client)->registry().find("web").get().ok();
  };

  auto warm_up = std::async(std::launch::async,
                            [&] { return (*client)->kv().put("key", "value").get().ok() && reads_work(); });
  while (warm_up.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
    io.run_for(std::chrono::milliseconds(10));
  REQUIRE(warm_up.get());
  CHECK(reads_work());
}

TEST_CASE("an invalid number of event loops is refused by name", "[loops]") {
  const auto agent = Agent::start({.config = "performance { event_loops = 1000 }"});
  CHECK(agent.status().message().find("performance.event_loops") != std::string::npos);
}

}  // namespace discovery
