// What operators use beside the API: debug archives, certificates, migration checks, systemd and syslog.

#include <sys/socket.h>
#include <sys/un.h>

#include <cstddef>
#include <filesystem>
#include <memory>
#include <string>

#include <catch2/catch.hpp>

#include "daemon/agent/metrics_dump.h"
#include "daemon/agent/syslog.h"
#include "daemon/agent/systemd.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/http_options.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/tar.h"
#include "lib/foundation/deflate/gzip.h"
#include "lib/net/tls/connection.h"
#include "lib/net/tls/openssl.h"
#include "tests/unit/daemon/cli_fake_agent.h"
#include "tests/unit/daemon/config_fixture.h"

namespace discovery::cli::testing {
namespace {

/// A temporary directory that is the current one while this exists.
struct WorkingDirectory {
  WorkingDirectory() { std::filesystem::current_path(directory.path()); }
  ~WorkingDirectory() { std::filesystem::current_path(previous); }
  const std::filesystem::path previous = std::filesystem::current_path();
  const config::testing::TemporaryDirectory directory;
};

env::UniqueFd bound_socket(const std::string& path, int type) {
  sockaddr_un at{};
  at.sun_family = AF_UNIX;
  const std::size_t size = offsetof(sockaddr_un, sun_path) + path.copy(at.sun_path, sizeof at.sun_path);
  if (path.starts_with('@')) at.sun_path[0] = '\0';
  env::UniqueFd fd(::socket(AF_UNIX, type | SOCK_NONBLOCK, 0));
  REQUIRE(::bind(fd.get(), reinterpret_cast<const sockaddr*>(&at), static_cast<socklen_t>(size)) == 0);
  return fd;
}

std::string pending_bytes(const env::UniqueFd& fd) {
  std::string bytes(4096, '\0');
  const ssize_t size = ::recv(fd.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
  return bytes.substr(0, size < 0 ? 0 : static_cast<std::size_t>(size));
}

TEST_CASE("readiness reaches file and abstract sockets", "[operations]") {
  const config::testing::TemporaryDirectory directory;
  for (const std::string& path : {directory.path() + "/notify", "@" + directory.path()}) {
    CHECK_FALSE(notify_ready(path).ok());
    const env::UniqueFd manager = bound_socket(path, SOCK_DGRAM);
    CHECK(notify_ready(path).ok());
    CHECK(pending_bytes(manager) == "READY=1");
  }
  CHECK(notify_ready("").ok());
}

TEST_CASE("syslog may be a stream socket", "[operations]") {
  const WorkingDirectory here;
  const env::UniqueFd listener = bound_socket("log", SOCK_STREAM);
  REQUIRE(::listen(listener.get(), 1) == 0);
  Result<Syslog> log = Syslog::open({.sockets = {"log"}});
  REQUIRE(log.ok());
  for (int connections = 0; connections < 2; ++connections) {
    log->write(Level::kInfo, "one\ntwo");
    const env::UniqueFd connection(::accept(listener.get(), nullptr, nullptr));
    CHECK(pending_bytes(connection).ends_with("]: one two\n"));
  }
}

TEST_CASE("the metrics dump has a line for each series", "[operations]") {
  CHECK(
      format_metrics_dump(R"({"Timestamp": "T", "Gauges": [{"Name": "a", "Value": 2, "Labels": {"l": "x y"}}],
                               "Counters": [{"Name": "b", "Count": 3, "Sum": 4.5}]})") ==
      "[T][G] 'a.x_y': 2.000\n[T][C] 'b': Count: 3 Sum: 4.500\n");
}

TEST_CASE("migrate check stops at Envoy extensions, but not at proxies without an agent", "[operations]") {
  FakeAgent agent;
  agent.on("GET /v1/internal/ui/nodes", R"([{"Services": [{"ID": "in-pod", "Kind": "connect-proxy"}]},
      {"Checks": [{"CheckID": "serfHealth"}], "Services": [{"ID": "on-host", "Kind": "connect-proxy"}]}])");
  agent.on("GET /v1/config/service-defaults", R"([{"Name": "web", "EnvoyExtensions": [{"Name": "lua"}]}])");
  const Outcome run = run_cli(agent, {"operator", "migrate", "check"});
  CHECK(run.out.find("in-pod") == std::string::npos);
  CHECK(run.out.find("on-host") == std::string::npos);
  CHECK(run.out.find(R"(web uses the Envoy extension "lua")") != std::string::npos);
}

TEST_CASE("debug archives what it gets and reports the rest", "[operations]") {
  const WorkingDirectory here;
  FakeAgent agent;
  agent.on("GET /v1/agent/self", R"({"Config": {"Version": "1.16.4"}})");
  agent.on("GET /v1/agent/members", "[\"n1\"]");
  agent.on("GET /v1/agent/host", "Permission denied", 403);
  const std::vector<std::string> args{"debug", "-output=out", "-capture=cluster", "-capture=host",
                                      "-capture=pprof"};
  const Outcome run = run_cli(agent, args);
  REQUIRE(run.code == 0);
  CHECK(run.err.find("enable_debug") != std::string::npos);
  CHECK(run.err.find("host.json is incomplete: Unexpected response code: 403") != std::string::npos);
  CHECK_FALSE(std::filesystem::exists("out"));
  std::string tar;
  const auto append = [&](std::string_view piece) {
    tar += piece;
    return Status();
  };
  REQUIRE(base::gunzip(*read_bytes("out.tar.gz"), append).ok());
  CHECK(tar.size() == 6 * base::kTarBlock);
  CHECK(tar.substr(tar.find("members.json") + base::kTarBlock, 6) == "[\"n1\"]");
  CHECK(tar.find("1.16.4", tar.find("index.json")) != std::string::npos);
  CHECK(run_cli(agent, args).err.ends_with("out.tar.gz already exists\n"));
  CHECK(run_cli(agent, {"debug", "-capture=x"}).err.ends_with("target not found: x\n"));
}

TEST_CASE("commands use the proxy of the environment", "[operations]") {
  const FakeAgent proxy;
  Variables variables{{"CONSUL_HTTP_ADDR", "agent.invalid:8500"},
                      {"http_proxy", "http://u:p@" + proxy.address()}};
  REQUIRE(HttpOptions().resolve(environment_of(variables))->proxy.has_value());
  run_cli({"kv", "get", "a"}, {.env = variables});
  CHECK(proxy.only_line() == "GET http://agent.invalid:8500/v1/kv/a");
  CHECK(proxy.seen().at(0).headers["proxy-authorization"] == "Basic dTpw");
  variables["NO_PROXY"] = ".invalid";
  CHECK_FALSE(HttpOptions().resolve(environment_of(variables))->proxy.has_value());
}

TEST_CASE("PEM files may be in UTF-16", "[operations]") {
  const WorkingDirectory here;
  REQUIRE(run_cli({"tls", "ca", "create"}).code == 0);
  const std::string certificate = "consul-agent-ca.pem", key = "consul-agent-ca-key.pem";
  for (const std::string& file : {certificate, key}) {
    const std::string text = *read_file(file);
    std::string wide = "\xFF\xFE";
    for (const char c : text) wide += {c, '\0'};
    here.directory.write(file, wide);
  }
  CHECK(tls::Context::create({.ca_file = certificate, .cert_file = certificate, .key_file = key}).ok());
  CHECK(tls::Context::create({.ca_path = "."}).ok());
  CHECK(run_cli({"tls", "cert", "create", "-cli"}).code == 0);
}

TEST_CASE("tls commands set constraints, cluster ID and node name", "[operations]") {
  const WorkingDirectory here;
  CHECK(run_cli({"tls", "ca", "create", "-additional-name-constraint=a"}).code == 1);
  CHECK(run_cli({"tls", "ca", "create", "-name-constraint", "-additional-name-constraint=a,b"}).code == 1);
  REQUIRE(run_cli({"tls", "ca", "create", "-name-constraint", "-additional-name-constraint=lab.test",
                   "-cluster-id=c1"})
              .code == 0);
  REQUIRE(run_cli({"tls", "cert", "create", "-server", "-node=n1", "-additional-dnsname=a.lab.test"}).code ==
          0);
  REQUIRE(run_cli({"tls", "cert", "create", "-server", "-additional-dnsname=other.test"}).code == 0);
  CHECK(run_cli({"tls", "cert", "create", "-client", "-node=n1"}).err == "-node requires -server\n");

  const tls::OpenSsl& api = **tls::load_openssl();
  const auto load = [&](const char* file) { return tls::read_certificate(api, *read_file(file)); };
  const auto root = load("consul-agent-ca.pem"), inside = load("dc1-server-consul-0.pem"),
             outside = load("dc1-server-consul-1.pem");
  CHECK(tls::uris_of(api, root.get()) == std::vector<std::string>{"spiffe://c1.consul"});
  CHECK(X509_check_host(inside.get(), "n1.server.dc1.consul", 0, 0, nullptr) == 1);
  const auto verify = [&](X509* leaf) {
    const tls::Handle<X509_STORE> store(X509_STORE_new(), X509_STORE_free);
    const tls::Handle<X509_STORE_CTX> context(X509_STORE_CTX_new(), X509_STORE_CTX_free);
    X509_STORE_add_cert(store.get(), root.get());
    X509_STORE_CTX_init(context.get(), store.get(), leaf, nullptr);
    X509_verify_cert(context.get());
    return X509_STORE_CTX_get_error(context.get());
  };
  CHECK(verify(inside.get()) == X509_V_OK);
  CHECK(verify(outside.get()) == X509_V_ERR_PERMITTED_VIOLATION);
}

}  // namespace
}  // namespace discovery::cli::testing
