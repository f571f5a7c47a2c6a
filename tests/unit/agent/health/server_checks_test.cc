// The checks that ask a server in its own protocol: TCP with TLS, UDP, HTTP/2 and gRPC.

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/agent/probes/grpc_health.h"
#include "tests/unit/agent/health/probe_world.h"
#include "tests/unit/foundation/env/world.h"
#include "tests/unit/net/http2/test_peer.h"
#include "tests/unit/net/tls/test_server.h"

namespace discovery::health {
namespace {

using env::RealWorld;
using env::SimWorld;
using http2::TestPeer;
using namespace std::chrono_literals;

constexpr const char* kHost = "db.example";

const tls::TestIdentity& identity() {
  static const tls::TestIdentity identity(kHost);
  return identity;
}

/// A server that speaks HTTP/2 on each connection, in the clear or in TLS.
template <class World>
struct Http2Target : OddTarget<World> {
  explicit Http2Target(bool tls, TestPeer::Answer answer = {})
      : OddTarget<World>([this, tls](env::Stream& stream) {
          auto& peer = *peers.emplace_back(std::make_unique<TestPeer>(answer_));
          if (!tls) return peer.serve(stream);
          protections.push_back(std::make_unique<tls::TestServer>(
              stream, identity(), [&peer](std::string_view bytes) { return peer.take(bytes); }));
        }),
        answer_(std::move(answer)) {
    this->probes.tls = *tls::Context::create({.ca_text = identity().pem()});
  }

  TestPeer::Answer answer_;
  std::vector<std::unique_ptr<TestPeer>> peers;
  std::vector<std::unique_ptr<tls::TestServer>> protections;
};

/// Says nothing but a greeting.
void greet(env::Stream& stream) {
  static constexpr std::array<std::string_view, 1> kGreeting = {"HTTP/1.1 400 Bad Request\r\n\r\n"};
  stream.write(kGreeting, [](const Status&) {});
}

TEMPLATE_TEST_CASE("TCP checks shake hands where TLS is wanted", "[tcp_check]", RealWorld, SimWorld) {
  model::CheckSpec spec;
  spec.tcp_use_tls = true;
  SECTION("with a server that speaks it") {
    Http2Target<TestType> target(true);
    spec.tcp = target.address();
    spec.tls_server_name = kHost;
    const auto result = target.run(spec);
    CHECK(result.health == Health::kPassing);
    CHECK(result.output == "TCP+TLS connect " + spec.tcp + ": Success");
    spec.tls_server_name.clear();
    CHECK(target.run(spec).output.starts_with("tls: failed to verify certificate"));
    spec.tls_skip_verify = true;
    target.probes.tls_unverified = *tls::Context::create({.verify = false});
    CHECK(target.run(spec).health == Health::kPassing);
  }
  SECTION("with one that does not") {
    OddTarget<TestType> target(greet);
    target.probes.tls = *tls::Context::create({.ca_text = identity().pem()});
    spec.tcp = target.address();
    const auto result = target.run(spec);
    CHECK(result.health == Health::kCritical);
    CHECK(result.output == "tls: first record does not look like a TLS handshake");
  }
}

TEMPLATE_TEST_CASE("UDP checks want any answer", "[udp_check]", RealWorld, SimWorld) {
  Probing<TestType> probing;
  auto socket = *probing.world.server().bind({probing.world.address(), 0}, {});
  model::CheckSpec spec;
  spec.udp = socket->local().to_string();
  spec.timeout = 300ms;
  bool answers = true;
  std::vector<std::string> seen;
  socket->start([&](const env::Datagram& datagram) {
    seen.push_back(datagram.bytes);
    if (answers) socket->send(datagram.peer, {});
  });
  auto result = probing.run(spec);
  CHECK(result.health == Health::kPassing);
  CHECK(result.output == "UDP connect " + spec.udp + ": Success");
  CHECK(seen == std::vector<std::string>{""});
  answers = false;
  result = probing.run(spec);
  CHECK(result.health == Health::kCritical);
  CHECK(result.output.empty());
  CHECK(seen.size() == 2);
  socket.reset();
  result = probing.run(spec);
  CHECK(result.health == Health::kCritical);
  CHECK(result.output.starts_with("read udp "));
  CHECK(result.output.ends_with("->" + spec.udp + ": read: connection refused"));
  spec.udp = "db";
  CHECK(probing.run(spec).output == "dial udp: address db: missing port in address");
}

TEST_CASE("UDP checks look names up", "[udp_check]") {
  ProbeFixture f;
  auto socket = *f.server.bind({f.server.address(), 53}, {});
  socket->start([&](const env::Datagram& datagram) { socket->send(datagram.peer, "x"); });
  model::CheckSpec spec;
  spec.udp = "server:53";
  CHECK(f.run(spec).output == "UDP connect server:53: Success");
  spec.udp = "nobody:53";
  CHECK(f.run(spec).output == "dial udp: lookup nobody: no such host");
}

TEMPLATE_TEST_CASE("H2PING checks ping", "[h2ping_check]", RealWorld, SimWorld) {
  model::CheckSpec spec;
  spec.timeout = 5s;
  SECTION("a server of HTTP/2") {
    const bool tls = GENERATE(false, true);
    Http2Target<TestType> target(tls);
    spec.h2ping = target.address();
    spec.h2ping_use_tls = tls;
    spec.tls_server_name = kHost;
    const auto result = target.run(spec);
    CHECK(result.health == Health::kPassing);
    CHECK(result.output == "HTTP2 ping was successful");
    target.listener.reset();
    CHECK(target.run(spec).output ==
          "Failed to dial to " + spec.h2ping + ": dial tcp " + spec.h2ping + ": connect: connection refused");
  }
  SECTION("others") {
    OddTarget<TestType> target(greet);
    spec.h2ping = target.address();
    spec.h2ping_use_tls = false;
    const auto result = target.run(spec);
    CHECK(result.health == Health::kCritical);
    CHECK(result.output == "HTTP2 ping failed: unexpected EOF");
    target.served = [](env::Stream&) {};
    spec.timeout = 200ms;
    CHECK(target.run(spec).output == "HTTP2 ping failed: context deadline exceeded");
    target.served = [](env::Stream& stream) { stream.shutdown_send(); };
    CHECK(target.run(spec).output == "HTTP2 ping failed: EOF");
  }
}

/// What grpc.health.v1.Health/Check answers: the enumeration ServingStatus in a message.
TestPeer::Reply serving(char status) {
  return {.head = {{":status", "200"}, {"content-type", "application/grpc"}},
          .body = {'\0', '\0', '\0', '\0', '\2', '\10', status},
          .trailers = {{"grpc-status", "0"}}};
}

TEMPLATE_TEST_CASE("gRPC checks ask a server for its health", "[grpc_check]", RealWorld, SimWorld) {
  const bool tls = GENERATE(false, true);
  std::map<std::string, char> known = {{"", 1}, {"\n\2up", 1}, {"\n\4down", 2}};
  Http2Target<TestType> target(tls, [&](const http2::Request& request) {
    const std::string service = request.body.substr(5);
    if (!known.contains(service))
      return TestPeer::Reply{.head = {{":status", "200"},
                                      {"content-type", "application/grpc"},
                                      {"grpc-status", "5"},
                                      {"grpc-message", "unknown%20service"}}};
    return serving(known[service]);
  });
  model::CheckSpec spec;
  spec.grpc = target.address();
  spec.grpc_use_tls = tls;
  spec.tls_server_name = kHost;
  const std::string address = spec.grpc;
  CHECK(target.run(spec).health == Health::kPassing);
  const http2::Request& asked = target.peers.back()->asked.front();
  CHECK(asked.path == "/grpc.health.v1.Health/Check");
  CHECK(asked.authority == (tls ? kHost : address));
  spec.grpc = address + "/up";
  CHECK(target.run(spec).output == "gRPC check " + address + "/up: success");
  spec.grpc = address + "/down";
  const auto down = target.run(spec);
  CHECK(down.health == Health::kCritical);
  CHECK(down.output == "gRPC " + address + "/down serving status: NOT_SERVING");
  spec.grpc = address + "/other";
  CHECK(target.run(spec).output == "rpc error: code = NotFound desc = unknown service");
}

TEMPLATE_TEST_CASE("gRPC checks say why there is no answer, as Go does", "[grpc_check]", RealWorld,
                   SimWorld) {
  OddTarget<TestType> target(greet);
  target.probes.tls = *tls::Context::create({.ca_text = identity().pem()});
  model::CheckSpec spec;
  spec.grpc = target.address();
  spec.timeout = 5s;
  const std::string not_connected = "rpc error: code = Unavailable desc = connection error: desc = \"";
  CHECK(target.run(spec).output == not_connected + "error reading server preface: http2: frame too large\"");
  spec.grpc_use_tls = true;
  CHECK(target.run(spec).output == not_connected +
                                       "transport: authentication handshake failed: tls: first record "
                                       "does not look like a TLS handshake\"");
  spec.timeout = 200ms;
  target.served = [](env::Stream&) {};
  for (const bool tls : {false, true}) {
    spec.grpc_use_tls = tls;
    CHECK(target.run(spec).output == "rpc error: code = DeadlineExceeded desc = context deadline exceeded");
  }
  target.listener.reset();
  CHECK(target.run(spec).output == not_connected + "transport: Error while dialing: dial tcp " + spec.grpc +
                                       ": connect: connection refused\"");
}

TEST_CASE("Answers that are not gRPC's, or broken", "[grpc_check]") {
  const auto error = [](const http2::Response& response) {
    const Result<std::string> status = grpc_serving_status(response);
    return status.ok() ? *status : std::string(status.status().message());
  };
  CHECK(error({.status = 404, .fields = {{"content-type", "text/plain"}}}) ==
        "rpc error: code = Unimplemented desc = unexpected HTTP status code received from server: 404 (Not "
        "Found); transport: received unexpected content-type \"text/plain\"");
  http2::Response response{.status = 200, .fields = {{"content-type", "application/grpc+proto"}}};
  CHECK(error(response) == "rpc error: code = Unknown desc = ");
  response.fields.push_back({"grpc-status", "99"});
  CHECK(error(response) == "rpc error: code = Code(99) desc = ");
  response.fields.push_back({"grpc-status", "x"});
  CHECK(error(response).starts_with("rpc error: code = Internal desc = transport: malformed grpc-status"));
  response.fields.push_back({"grpc-status", "0"});
  CHECK(error(response) == "rpc error: code = Internal desc = unexpected EOF");
  const auto message = [&](const std::string& bytes) {
    response.body = std::string(4, '\0') + static_cast<char>(bytes.size()) + bytes;
    return error(response);
  };
  CHECK(message("") == "UNKNOWN");
  CHECK(message("\10\3") == "SERVICE_UNKNOWN");
  CHECK(message("\10\x7f") == "127");
  // Fields that later versions may add are passed over.
  CHECK(message("\x12\2xx\x19"
                "12345678"
                "\x25"
                "1234"
                "\10\1") == "SERVING");
  for (const std::string broken : {"\10", "\10\xff", "\x12\5xx", "\x13",
                                   "\x19"
                                   "1234"})
    CHECK(message(broken) ==
          "rpc error: code = Internal desc = grpc: failed to unmarshal the received message");
  response.body = {'\0', '\0', '\0', '\0', '\3', '\10', '\1'};
  CHECK(error(response) == "rpc error: code = Internal desc = unexpected EOF");
}

TEST_CASE("Probes of servers that are destroyed call nobody", "[probe]") {
  Http2Target<SimWorld> target(false, [](const http2::Request&) { return serving(1); });
  model::CheckSpec grpc;
  grpc.grpc = target.address();
  model::CheckSpec h2ping;
  h2ping.h2ping = target.address();
  h2ping.h2ping_use_tls = false;
  model::CheckSpec udp;
  udp.udp = target.address();
  for (const auto& spec : {grpc, h2ping, udp}) {
    for (int micros = 0; micros < 5000; micros += 100) {
      bool called = false;
      auto probe = make_probe(target.probes, spec, 100);
      probe->start([&](const ProbeResult&) { called = true; });
      const auto timer = target.world.client().make_timer();
      bool over = false;
      timer->start(std::chrono::microseconds(micros), [&] { over = true; });
      REQUIRE(target.world.run_until([&] { return over; }));
      const bool before = called;
      probe.reset();
      target.world.settle();
      CHECK(called == before);
    }
  }
}

TEST_CASE("Services of Windows are refused, and other kinds have no probe", "[probe]") {
  ProbeFixture f;
  ProbeWorld probes{f.client, f.dialer, nullptr, nullptr};
  CHECK(can_run(model::CheckKind::kOsService).message() == "not implemented");
  CHECK(can_run(model::CheckKind::kGrpc).ok());
  model::CheckSpec spec;
  spec.ttl = 1s;
  CHECK(make_probe(probes, spec, 10) == nullptr);
}

}  // namespace
}  // namespace discovery::health
