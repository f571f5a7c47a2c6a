// Prepared queries through the public interface, in the program and from a remote agent.

#include <httplib.h>

#include <memory>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

namespace discovery {
namespace {

std::unique_ptr<Agent> agent_with(AgentOptions options) {
  auto agent = Agent::start(std::move(options));
  INFO(agent.status().to_string());
  REQUIRE(agent.ok());
  return *std::move(agent);
}

TEST_CASE("what a prepared query finds is seen here and from afar", "[agent]") {
  const auto agent = agent_with({.node = "one", .http_listen = "127.0.0.1:0"});
  const auto remote = agent_with({.mode = Mode::kRemote, .remote_urls = {"http://" + agent->http_address()}});
  httplib::Client http("http://" + agent->http_address());
  const auto made =
      http.Post("/v1/query", R"({"Name":"blue","Service":{"Service":"web","Tags":["blue"]}})", "text/json");
  REQUIRE(made);
  REQUIRE(made->status == 200);

  Registry here = agent->registry();
  auto watch = here.watch_query("blue");
  REQUIRE(watch.first().get()->value->empty());
  const auto next = [&watch] {
    const auto update = watch.next().get();
    REQUIRE(update.ok());
    return update->view.value;
  };
  const auto blue = here.add({.name = "web", .id = "b", .port = 80, .tags = {"blue"}}).get();
  const auto green = here.add({.name = "web", .id = "g", .port = 81, .tags = {"green"}}).get();
  REQUIRE(blue.ok());
  REQUIRE(green.ok());
  auto shown = next();
  while (shown->empty()) shown = next();
  CHECK(shown->front()->id == "b");

  for (const auto* side : {&agent, &remote}) {
    Registry registry = (*side)->registry();
    const auto found = registry.execute("blue").get();
    INFO(found.status().to_string());
    REQUIRE(found.ok());
    REQUIRE(found->value->size() == 1);
    CHECK(found->value->front()->id == "b");
    CHECK(registry.execute("red").get().status().code() == Code::kNotFound);
  }
}

}  // namespace
}  // namespace discovery
