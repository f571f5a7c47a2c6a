#pragma once

#include <map>

#include <catch2/catch.hpp>

#include "lib/net/http1/server.h"
#include "lib/node/serving/local_request.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {

/// A web server on a machine of its own, which counts requests by their source.
struct CheckTarget final : http1::Handler {
  CheckTarget(env::Simulation& world, const std::string& name, const std::string& address)
      : machine(world.add_env(name, address)), server(machine, {}, *this) {
    server.serve(*machine.listen({address, 80}, {}));
  }
  std::uint64_t body_limit(const http1::Request& /*head*/) override { return 0; }
  void handle(http1::Request& request, http1::Responder responder) override {
    if (hangs) {
      held_callers.emplace_back(request.remote_address);
      return held.push_back(std::move(responder));
    }
    ++callers[std::string(request.remote_address)];
    secret = request.header("X-Secret");
    http1::Response response = http1::text_response(status, "request " + std::to_string(++requests));
    response.headers.add("Location", "http://10.2.0.1/");
    std::move(responder).send(std::move(response));
  }

  env::SimEnv& machine;
  http1::Server server;
  int status = 200, requests = 0;
  std::map<std::string, int> callers;
  std::string secret;
  bool hangs = false;
  std::vector<http1::Responder> held;
  std::vector<std::string> held_callers;
};

inline const std::string kHttpProbe = R"("HTTP": "http://10.1.0.1/", "Interval": "5s", "Timeout": "1s")";
inline const std::string kPassingTtl = R"("TTL": "9s", "Status": "passing")";

struct AgentlessFleet : Fleet {
  explicit AgentlessFleet(const Adjust& adjust = {}, int servers = 3)
      : Fleet(1, servers, [adjust](agent::Config& config) {
          config.agentless = {.enabled = config.server, .allowed_networks = {"10.1.0.0/16"}};
          if (adjust) adjust(config);
        }) {
    world.run_for(20s);
    leader = await_leader();
    follower = (leader + 1) % size();
  }

  /// The status, a space and the body. After a stop request on `connection`, it never completes.
  Async<std::string> send(std::size_t at, const std::string& method, const std::string& path,
                          const std::string& body = {}, const std::stop_token& connection = {}) {
    return Async<std::string>::pending([=, this](Async<std::string>::Callback done) {
      const std::string url = "/v1/" + path;
      const http1::Header header{"X-Consul-Token", token};
      http1::Request request{.method = method,
                             .target = url,
                             .headers = {&header, 1},
                             .body = body,
                             .content_length = body.size()};
      request_locally(machine(at), agent(at).http_api(), request, 1U << 20, connection,
                      [done = std::move(done)](const http1::Response& response) mutable {
                        done(std::to_string(response.status) + " " + std::string(response.body.view()));
                      });
    });
  }
  std::string write(std::size_t at, const std::string& path, const std::string& body = {}) {
    return *wait_for(send(at, "PUT", path, body));
  }
  std::string read(std::size_t at, const std::string& path) { return *wait_for(send(at, "GET", path)); }
  std::string enrol(const std::string& id, const std::string& check, const std::string& address = "10.1.0.1",
                    const std::string& name = "web") {
    return write(follower, "agent/service/register",
                 R"({"Name": ")" + name + R"(", "ID": ")" + id + R"(", "Address": ")" + address +
                     R"(", "Check": {)" + check + "}}");
  }
  std::string enrol_external(const std::string& definition, const std::string& mark = "true") {
    return write(
        follower, "catalog/register",
        R"({"Node": "db", "Address": "10.1.0.1", "NodeMeta": {"external-node": ")" + mark +
            R"("}, "Service": {"Service": "web"}, "Check": {"Name": "c", "ServiceID": "web", "Definition": {)" +
            definition + "}}}");
  }
  model::Answer checks(std::size_t at) {
    model::Read as_caller;
    as_caller.call.token = token;
    const auto answer = wait_for(backend(at).query(model::ListServiceChecks{"web", {}}, as_caller));
    REQUIRE(answer.status().message().empty());
    return *answer;
  }
  /// The first letter of each check's status.
  std::string health(std::size_t at = 0) {
    std::string letters;
    const model::Answer answer = checks(at);
    for (const model::CheckPtr& check : std::get<model::Checks>(answer.value()))
      letters += check->status.view().front();
    return letters;
  }
  bool becomes(const std::string& letters, Duration limit) {
    return eventually([&] { return health() == letters; }, limit);
  }
  void enrol_many(const std::string& probe = kHttpProbe, Duration limit = 8s) {
    for (std::size_t i = 0; i < kMany; ++i) REQUIRE(enrol("web-" + std::to_string(i), probe) == "200 ");
    REQUIRE(becomes(std::string(kMany, 'p'), limit));
  }

  void restart_all() {
    for (std::size_t at = 0; at < size(); ++at) crash(at);
    for (std::size_t at = 0; at < size(); ++at) restart(at);
  }
  void restart_with_setting(std::size_t at, bool enabled) {
    crash(at);
    config_of(at).agentless.enabled = enabled;
    restart(at);
    world.run_for(20s);
  }

  void fill_disks(bool also_of_leader = true) {
    leader = await_leader();
    for (std::size_t at = 0; at < size(); ++at) {
      if (config_of(at).server && (at != leader || also_of_leader))
        machine(at).sim_files().set_faults({.capacity = 0});
    }
    const bool is_alone = config_of(0).bootstrap_expect == 1;
    for (std::size_t bytes = 1U << 18; bytes > 0;) {  // the log's file is preallocated
      if (write(leader, "kv/a", std::string(bytes, 'x')) != "200 true") bytes = is_alone ? bytes / 2 : 0;
    }
  }
  void free_disks() {
    for (std::size_t at = 0; at < size(); ++at) machine(at).sim_files().set_faults({});
  }

  static constexpr std::size_t kMany = 18;
  CheckTarget target{world, "app", "10.1.0.1"}, forbidden{world, "vault", "10.2.0.1"};
  std::size_t leader = 0, follower = 0;
  std::string token;
};

using Catch::StartsWith;
inline auto mentions(const std::string& text) { return Catch::Matchers::Matches(".*" + text + ".*"); }

}  // namespace discovery::node
