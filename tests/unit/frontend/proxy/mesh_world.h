#pragma once

/// \file
/// A simulated agent, and a machine with sidecars and their applications.

#include <array>
#include <list>
#include <map>

#include "lib/frontend/proxy/sidecar.h"
#include "tests/unit/agent/remote/world.h"

namespace discovery::proxy::testing {

/// One end of a connection, which records what it reads.
struct Peer {
  void read() {
    stream->read_some(buffer, [this](const Result<std::size_t>& count) {
      ended = !count.ok() || *count == 0;
      if (ended) return;
      received.append(buffer.data(), *count);
      read();
    });
  }
  void send(std::string text) {
    const std::string_view bytes = sending = std::move(text);
    stream->write({&bytes, 1}, [this](const Status&) { sending.clear(); });
  }

  std::array<char, 4096> buffer{};
  std::string received, sending;
  bool ended = false;
  std::unique_ptr<env::Stream> stream;
};

/// Connections by the instance that greeted them; "" counts those that were closed.
using Tally = std::map<std::string, int>;

struct MeshWorld : remote::testing::RemoteWorld {
  static constexpr std::uint16_t kUpstreamPort = 9000, kFirstPublicPort = 21001;

  /// OpenSSL verifies against the real time, which simulated time must not overtake.
  MeshWorld() {
    machine.set_wall_skew(std::chrono::system_clock::now() - std::chrono::hours(10) - machine.clock().wall());
  }

  void settle() { simulation.run_for(std::chrono::seconds(1)); }
  void change(const std::string& path, const std::string& body = {}, const std::string& method = "PUT") {
    const http1::ClientResponse response = ask(method, path, body);
    INFO(response.body);
    REQUIRE(response.status == 200);
    settle();
  }
  void configure(const std::string& kind, const std::string& fields) {
    change("/v1/config", R"({"Name":"db","Kind":")" + kind + "\"," + fields + "}");
  }

  /// Registers a proxy for the service that `id` names without its last character.
  void enroll(const std::string& id, int port, const std::string& proxy = {},
              const std::string& fields = {}) {
    change("/v1/agent/service/register",
           R"({"Kind":"connect-proxy","Name":")" + id + R"(","Address":"127.0.0.1","Port":)" +
               std::to_string(port) + fields +
               R"(,"Check":{"TTL":"99h","Status":"passing"},"Proxy":{"DestinationServiceName":")" +
               id.substr(0, id.size() - 1) + R"(","LocalServicePort":)" + std::to_string(port + 1000) +
               proxy + "}}");
  }
  /// Also runs it, in front of an application that sends `id` and reads nothing.
  void start(const std::string& id, const std::string& proxy = {}, const std::string& fields = {}) {
    const int port = kFirstPublicPort + static_cast<int>(applications.size());
    serve({"127.0.0.1", static_cast<std::uint16_t>(port + 1000)}, id);
    enroll(id, port, proxy, fields);
    sidecars
        .try_emplace(
            id, *backend, [this](const Status& status) { failure = status; }, /*loops=*/4)
        .first->second.follow(id);
    settle();
  }
  void serve(const env::Endpoint& at, const std::string& greeting) {
    applications.emplace_back(*client.listen(at, {}))
        ->start([this, greeting](std::unique_ptr<env::Stream> stream) {
          served.emplace_back().stream = std::move(stream);
          served.back().send(greeting);
        });
  }
  static std::string to_db(const std::string& fields = {}) {
    return R"(,"Upstreams":[{"DestinationName":"db","LocalBindPort":9000)" + fields + "}]";
  }

  /// Null if the connection is refused.
  std::unique_ptr<env::Stream> dial(const env::Endpoint& to) {
    std::optional<Result<std::unique_ptr<env::Stream>>> result;
    client.connect(to, std::chrono::seconds(1), [&](auto stream) { result.emplace(std::move(stream)); });
    REQUIRE(run_until([&] { return result.has_value(); }));
    return result->ok() ? std::move(**result) : nullptr;
  }
  /// Waits for the greeting or the end.
  Peer& greeted(std::unique_ptr<env::Stream> stream) {
    REQUIRE(stream);
    Peer& peer = callers.emplace_back();
    peer.stream = std::move(stream);
    peer.read();
    REQUIRE(run_until([&] { return peer.ended || !peer.received.empty(); }));
    return peer;
  }
  Peer& call() { return greeted(dial({"127.0.0.1", kUpstreamPort})); }
  Tally tally(int count) {
    Tally result;
    while (count-- > 0) ++result[call().received];
    return result;
  }
  int logged(std::string_view part) const {
    int count = 0;
    for (const env::SimLogLine& line : client.log_lines())
      count += line.level >= Level::kWarn && line.message.find(part) != std::string::npos ? 1 : 0;
    return count;
  }

  Status failure;
  std::list<Peer> served, callers;
  std::vector<std::unique_ptr<env::Listener>> applications;
  std::map<std::string, Sidecar> sidecars;
};

}  // namespace discovery::proxy::testing
