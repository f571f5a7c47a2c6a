#include <httplib.h>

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
  // One connection: a second would need the main loop to accept it, and would find a cold cache.
  httplib::Client client("http://" + (*host)->http_address());
  client.set_keep_alive(true);
  const auto is_ok = [](const httplib::Result& response) { return response && response->status == 200; };
  const auto reads_work = [&] {
    return is_ok(client.Get("/v1/kv/key")) && is_ok(client.Get("/v1/kv/?recurse"));
  };

  auto warm_up = std::async(std::launch::async, [&] {
    return is_ok(client.Put("/v1/kv/key", "value", "text/plain")) && reads_work();
  });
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
