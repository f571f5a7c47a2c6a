// Front ends on a loop of their own: neither HTTP nor its answers need the thread that holds the state.

#include <httplib.h>

#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/cluster/server/log/memory_log.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/frontend/http/api.h"
#include "lib/net/http1/server.h"
#include "tests/unit/frontend/http/fakes.h"

namespace discovery::node {
namespace {

/// A loop with a thread, and what lives on it.
template <class T>
class Loop {
 public:
  template <class Make>
  explicit Loop(Make make) : env_(*env::AsioEnv::create({})) {
    std::promise<void> made;
    env_->post([&] {
      inside_ = make(*env_);
      made.set_value();
    });
    thread_ = std::thread([this] {
      env_->run();
      inside_.reset();
    });
    made.get_future().get();
  }
  ~Loop() {
    env_->stop();
    thread_.join();
  }
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;
  T& operator*() { return *inside_; }

 private:
  std::unique_ptr<env::AsioEnv> env_;
  std::unique_ptr<T> inside_;
  std::thread thread_;
};

struct FrontEnd {
  FrontEnd(env::Env& env, model::Backend& backend)
      : api(backend, agent, env, http::testing::default_options()), http(env, {}, api) {
    auto listener = env.listen({"127.0.0.1", 0}, {});
    port = (*listener)->local().port;
    http.serve(*std::move(listener));
  }
  http::testing::FakeAgent agent;
  http::Api api;
  http1::Server http;
  int port = 0;
};

TEST_CASE("HTTP is served on another loop than the state's", "[node][loops]") {
  Loop<server::Server> state([](env::Env& env) {
    server::ServerOptions options;
    options.node.name = "one";
    options.node.address = "10.0.0.1";
    auto server =
        std::make_unique<server::Server>(env, std::move(options), std::make_unique<server::MemoryLog>("x:1"));
    if (!server->start().ok()) std::abort();
    return server;
  });
  Loop<FrontEnd> front([&](env::Env& env) { return std::make_unique<FrontEnd>(env, *state); });

  constexpr int kWrites = 200;
  std::atomic<int> seen{0};
  std::thread watcher([&] {  // follows a key by blocking queries
    httplib::Client client("127.0.0.1", (*front).port);
    std::string index = "0";
    while (seen < kWrites) {
      const auto answer = client.Get("/v1/kv/count?raw&wait=10s&index=" + index);
      if (!answer) return;
      index = answer->get_header_value("X-Consul-Index");
      if (answer->status == 200) seen = std::stoi(answer->body);
    }
  });
  httplib::Client client("127.0.0.1", (*front).port);
  client.set_keep_alive(true);
  for (int n = 1; n <= kWrites; ++n) {
    const auto written = client.Put("/v1/kv/count", std::to_string(n), "text/plain");
    REQUIRE(written);
    REQUIRE(written->body == "true");
    const auto read = client.Get("/v1/kv/count?raw");
    REQUIRE(read);
    REQUIRE(read->body == std::to_string(n));
  }
  watcher.join();
  CHECK(seen == kWrites);
}

}  // namespace
}  // namespace discovery::node
