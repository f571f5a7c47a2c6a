#include "lib/cluster/auth/providers.h"

#include <list>
#include <optional>
#include <string>

#include <catch2/catch.hpp>

#include "lib/cluster/auth/method_config.h"
#include "lib/cluster/auth/methods.h"
#include "tests/unit/agent/health/probe_world.h"

namespace discovery::auth {
namespace {

constexpr const char* kEdwardsSet =
    "HTTP/1.1 200 OK\r\n\r\n"
    R"({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k",)"
    R"("x": "2EY8jlshBI1ZSHweJYUxyZX3T1FOihmcKS_ripU_kJg"}]})";
constexpr const char* kEmptySet = "HTTP/1.1 200 OK\r\n\r\n{\"keys\": []}";
/// Signed with the key above; valid until 2100.
constexpr const char* kEdwardsToken =
    "eyJhbGciOiJFZERTQSIsImtpZCI6ImsifQ.eyJpYXQiOjEsImV4cCI6NDEwMjQ0NDgwMH0."
    "7KRZFSa9XYfrmaCs2KDaPQ2Vmz_adUATsMxNh77kELlJcE8QnCswyzTgsIhP0FtYemlz8YDnned0uThWJO4dBA";

struct KeyProvider : health::ProbeFixture {
  KeyProvider() {
    target.answer = [this](const std::string& request) {
      return request.starts_with("GET /moved") ? "HTTP/1.1 302 Found\r\nLocation: /keys\r\n\r\n" : response;
    };
    set_url("http://server/keys");
  }
  void set_url(const std::string& url) { method.config.json = R"({"JWKSURL": ")" + url + "\"}"; }
  std::size_t requests() const { return target.connections.size(); }

  /// Whether `count` concurrent logins all succeed.
  bool log_in(int count = 1) {
    int ended = 0, succeeded = 0;
    std::vector<std::unique_ptr<Login>> logins(count);
    for (auto& login : logins) {
      login =
          Login::begin(client, *workers, *providers, method, kEdwardsToken, [&](const Result<Proven>& who) {
            ++ended;
            if (who.ok()) ++succeeded;
          });
    }
    REQUIRE(world.run_until([&] { return ended == count; }, std::chrono::minutes(1)));
    return succeeded == count;
  }

  health::Target target{server};
  std::string response = kEdwardsSet;
  model::AuthMethod method{.name = "m", .type = "jwt"};
  std::unique_ptr<env::Workers> workers = client.make_workers(16);
  std::optional<Providers> providers{std::in_place, client, http1::ProxySettings()};
};

TEST_CASE_METHOD(KeyProvider, "keys: one fetch serves many logins and bridges an outage") {
  CHECK(log_in(5));
  CHECK(log_in());
  CHECK(requests() == 1);
  response = GENERATE(as<std::string>(), "HTTP/1.1 503 Away\r\n\r\n", "HTTP/1.1 200 OK\r\n\r\n{}", "");
  world.run_for(Providers::kKeysFreshFor);
  CHECK(log_in());
  CHECK(log_in());
  world.run_for(Providers::kKeysUsableFor);
  CHECK_FALSE(log_in());
}

TEST_CASE_METHOD(KeyProvider, "logins share a TLS context for a while") {
  const auto context = *providers->tls_context("");
  const auto users = context.use_count();
  CHECK(log_in());
  CHECK(context.use_count() > users);
  CHECK_FALSE(providers->tls_context("no certificate").ok());
  world.run_for(Providers::kKeysFreshFor);
  CHECK(*providers->tls_context("") != context);
}

TEST_CASE_METHOD(KeyProvider, "TLS connections to providers begin one at a time") {
  std::list<ProviderClient> clients;
  for (int i = 0; i < 101; ++i)
    clients.emplace_back(*providers, "").ask("https://server:80/keys", "", "", [](const Result<hcl::Value>&) {
    });
  clients.pop_front();
  world.run_for(std::chrono::milliseconds(50));
  CHECK(requests() <= 51);
  world.run_for(std::chrono::seconds(1));
  CHECK(requests() == 100);
}

TEST_CASE_METHOD(KeyProvider, "keys: an unknown key is fetched at a bounded rate") {
  response = kEmptySet;
  for (int i = 0; i < 10; ++i) CHECK_FALSE(log_in());
  CHECK(requests() == Providers::kFetchBurst);
  response = kEdwardsSet;
  world.run_for(Providers::kFetchInterval);
  CHECK(log_in());
}

TEST_CASE_METHOD(KeyProvider, "keys: a withdrawn key expires, or goes when the method is rewritten") {
  CHECK(log_in());
  response = kEmptySet;
  SECTION("expired") { world.run_for(Providers::kKeysFreshFor); }
  SECTION("rewritten") { ++method.index.modify; }
  CHECK_FALSE(log_in());
}

TEST_CASE_METHOD(KeyProvider, "keys: the least recently used source is evicted") {
  for (; method.index.modify <= Providers::kMaxSources; ++method.index.modify) REQUIRE(log_in());
  response = kEmptySet;
  method.index.modify = 1;
  CHECK(log_in());
  method.index.modify = 0;
  CHECK_FALSE(log_in());
}

TEST_CASE_METHOD(KeyProvider, "keys: redirects are followed, but not forever") {
  set_url("http://server/moved");
  CHECK(log_in());
  response = "HTTP/1.1 302 Found\r\nLocation: /loop\r\n\r\n";
  set_url("http://server/loop");
  CHECK_FALSE(log_in());
  CHECK(requests() == 3 + health::kMaxRedirects);
}

TEST_CASE_METHOD(KeyProvider, "keys: they are fetched through the proxy") {
  providers.emplace(client, http1::ProxySettings{"server"});
  set_url("http://far.test/keys");
  CHECK(log_in());
  CHECK(target.connections.at(0)->asked.starts_with("GET http://far.test/keys "));
}

}  // namespace
}  // namespace discovery::auth
