#include <array>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/foundation/deflate/gzip.h"
#include "lib/net/dial/url.h"
#include "tests/unit/agent/health/probe_world.h"
#include "tests/unit/foundation/env/world.h"
#include "tests/unit/net/http2/test_peer.h"
#include "tests/unit/net/tls/test_server.h"

namespace discovery::health {
namespace {

bool has_text(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

TEST_CASE("Irregular responses are judged by their status", "[http_check]") {
  const std::string ok = "HTTP/1.1 200 OK\r\n", chunked = "Transfer-Encoding: chunked\r\n\r\n2\r\nup\r\n";
  const bool closes = GENERATE(true, false);
  std::string_view piece;
  OddTarget<env::SimWorld> target([&](env::Stream& stream) {
    stream.write({&piece, 1}, [&](const Status&) {
      if (closes) stream.shutdown_send();
    });
  });
  const auto run = [&](const std::string& bytes) {
    piece = bytes;
    return target.run(http_check("http://" + target.address()));
  };
  for (const std::string& bytes : std::vector<std::string>{
           "HTTP/1.1 200 OK\n\nup", "HTTP/1.1 200\r\n\r\nup", "HTTP/2.0  200 OK\r\n\r\nup",
           "HTTP/1.1 100\n\n" + ok + "\nup", "HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nup",
           ok + "A : b\r\nC D: e\r\n\r\nup", ok + "A: b\r\n c\r\n\r\nup",
           ok + "Content-Length: 2\r\nContent-Length: 2\r\n\r\nup!", ok + "Content-Length: 40\r\n\r\nup",
           ok + "Content-Length: 1\r\n" + chunked + "0\r\n\r\n", ok + chunked, ok + chunked + "zz",
           ok + "Content-Encoding: gzip\r\n\r\n" + base::gzip("up")}) {
    const ProbeResult result = run(bytes);
    CAPTURE(bytes, result.output);
    CHECK(result.health == Health::kPassing);
    CHECK(result.output.ends_with(" Output: up"));
  }
  for (const std::string& bytes :
       std::vector<std::string>{ok, ok + "no colon\r\n\r\n", "HTTP/1.1 2000\n\n",
                                ok + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nup"}) {
    CAPTURE(bytes);
    CHECK(run(bytes).health == Health::kCritical);
  }
  CHECK(run("HTTP/1.1 503 Down\r\nContent-Length: 40\r\n\r\nnot synced")
            .output.ends_with("503 Down Output: not synced"));
  CHECK(run(ok + "Content-Encoding: gzip\r\n\r\n" + base::gzip(std::string(3'000'000, 'x'))).output.size() <
        4200);
}

TEST_CASE("Redirects keep credentials within the domain", "[http_check]") {
  ProbeFixture f;
  Target first(f.server), below(f.world.add_env("a.server")), other(f.world.add_env("aserver"));
  std::string location, last;
  first.answer = below.answer = other.answer = [&](const std::string& request) -> std::string {
    last = request;
    if (request.starts_with("GET /end")) return "HTTP/1.1 200 OK\r\n\r\n";
    return "HTTP/1.1 302 Found\r\nLocation: " +
           (request.starts_with("GET /back") ? "http://server/end" : location) + "\r\n\r\n";
  };
  auto spec = http_check("http://server/");
  spec.header = {
      {"authorization", {"secret1"}}, {"Cookie", {"secret2"}}, {"Host", {"virtual"}}, {"X-A", {"kept"}}};
  spec.body = "payload";
  for (const auto& [to, trusted] : std::map<std::string, bool>{{"/end", true},
                                                               {"http://server/end", true},
                                                               {"http://a.server/end", true},
                                                               {"http://aserver/end", false},
                                                               {"//aserver/end", false},
                                                               {"http://aserver/back", false}}) {
    location = to;
    CAPTURE(location);
    CHECK(f.run(spec).health == Health::kPassing);
    CHECK(has_text(last, "secret1") == trusted);
    CHECK(has_text(last, "secret2") == trusted);
    CHECK(has_text(last, "virtual") == (location == "/end"));
    CHECK(has_text(last, "kept"));
    CHECK_FALSE(has_text(last, "payload"));
  }
}

TEST_CASE("A target may omit its host or name its port", "[http_check]") {
  CHECK(parse_url("http://:8080/")->host == "127.0.0.1");
  CHECK_FALSE(parse_url("http:///").ok());
  ProbeFixture f;
  const Target target(f.server);
  model::CheckSpec spec = http_check("");
  spec.tcp = "server:http";
  CHECK(f.run(spec).health == Health::kPassing);
  spec.tcp = "server:no-such-service";
  CHECK(f.run(spec).output.ends_with("invalid port"));
}

TEST_CASE("Checks use the proxy, and report its refusal", "[http_check]") {
  Probing<env::SimWorld> it;
  Target proxy(it.world.server(), {it.world.address(), 3128});
  it.probes.proxies = {"user:pass@server:3128", "server:3128", "direct.test"};
  CHECK(it.run(http_check("http://far.test/a")).health == Health::kPassing);
  CHECK(proxy.connections.at(0)->asked.starts_with("GET http://far.test/a HTTP/1.1\r\n"));
  CHECK(has_text(proxy.connections.at(0)->asked, "Proxy-Authorization: Basic dXNlcjpwYXNz"));
  CHECK(it.run(http_check("http://direct.test/")).output.ends_with("no such host"));
  proxy.answer = [](const std::string&) { return "HTTP/1.1 403 Forbidden\r\n\r\n"; };
  CHECK(it.run(http_check("https://far.test/")).output.ends_with("proxyconnect tcp: 403 Forbidden"));
  model::CheckSpec grpc = http_check("");
  grpc.grpc = "far.test:1";
  CHECK(has_text(it.run(grpc).output, "403 Forbidden"));
  proxy.answer = [](const std::string&) { return ""; };
  CHECK(it.run(http_check("https://far.test/")).output.ends_with("proxyconnect tcp: i/o timeout"));
}

TEST_CASE("HTTPS goes through a tunnel, without the proxy's credentials", "[http_check]") {
  const tls::TestIdentity far("far.test");
  std::array<char, 1024> request{};
  const std::string_view established = "HTTP/1.1 200 Connection established\r\n\r\n";
  std::optional<tls::TestServer> server;
  OddTarget<env::SimWorld> proxy([&](env::Stream& stream) {
    stream.read_some(request, [&](const Result<std::size_t>&) {
      stream.write({&established, 1}, [&](const Status&) {
        server.emplace(stream, far, [](std::string_view) { return "HTTP/1.1 204 Fine\r\n\r\n"; });
      });
    });
  });
  proxy.probes.tls = *tls::Context::create({.ca_text = far.pem()});
  proxy.probes.proxies.https_proxy = "user:pass@" + proxy.address();
  REQUIRE(proxy.run(http_check("https://far.test/a")).health == Health::kPassing);
  CHECK(std::string(request.data()) ==
        "CONNECT far.test:443 HTTP/1.1\r\nHost: far.test:443\r\nProxy-Authorization: Basic "
        "dXNlcjpwYXNz\r\n\r\n");
  CHECK(server->received().starts_with("GET /a "));
  CHECK_FALSE(has_text(server->received(), "Proxy-"));
}

TEST_CASE("HTTPS checks negotiate HTTP/2 and use the default server name", "[http_check]") {
  tls::TestIdentity node("node-1");
  node.enable_alpn();
  http2::TestPeer peer([](const http2::Request& request) {
    return http2::TestPeer::Reply{.body = std::string(100'000, 'x') + request.path};
  });
  const bool answers = GENERATE(true, false);
  std::optional<tls::TestServer> server;
  OddTarget<env::SimWorld> target([&](env::Stream& stream) {
    server.emplace(stream, node, [&](std::string_view bytes) { return answers ? peer.take(bytes) : ""; });
  });
  target.probes.tls = *tls::Context::create({.ca_text = node.pem()});
  target.probes.tls_server_name = "node-1";
  const ProbeResult result = target.run(http_check("https://" + target.address() + "/a"));
  CHECK(result.output.ends_with(answers ? ": 200 OK Output: " + std::string(4094, 'x') + "/a"
                                        : "awaiting headers)"));
}

TEST_CASE("gRPC trailers may exceed 16 KiB", "[grpc_check]") {
  const tls::TestIdentity node("node-1");
  http2::TestPeer peer([](const http2::Request&) {
    return http2::TestPeer::Reply{{{":status", "200"}, {"content-type", "application/grpc"}},
                                  std::string("\0\0\0\0\2\x08\1", 7),
                                  {{"grpc-status", "0"}, {"trace", std::string(30'000, 'x')}}};
  });
  std::optional<tls::TestServer> server;
  OddTarget<env::SimWorld> target([&](env::Stream& stream) {
    server.emplace(stream, node, [&](std::string_view bytes) { return peer.take(bytes); });
  });
  target.probes.tls_unverified = *tls::Context::create({.verify = false});
  model::CheckSpec spec = http_check("");
  spec.grpc = target.address();
  spec.grpc_use_tls = spec.tls_skip_verify = true;
  CHECK(target.run(spec).health == Health::kPassing);
}

}  // namespace
}  // namespace discovery::health
