// The mesh's authority: made when it is first asked for, and there as if it had always been.

#include "lib/model/mesh/authority.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

const model::Authority& authority(const Result<Answer>& answer) {
  REQUIRE(answer.ok());
  const auto& found = std::get<model::Authorities>(answer->value());
  REQUIRE(found.size() == 1);
  return *found.front();
}

TEST_CASE("the authority is made once, for whoever asks first") {
  World world;
  const Index before = world.server->log().last_index();
  std::vector<std::unique_ptr<Waiting>> askers;
  for (int i = 0; i < 3; ++i) askers.push_back(std::make_unique<Waiting>(world, model::GetAuthority{}, 0));
  CHECK(world.server->log().last_index() == before);
  REQUIRE(world.simulation.run_until([&] { return askers.back()->result.has_value(); }, 1s));
  const std::string id = authority(*askers[0]->result).roots.at(0).id;
  for (const auto& asker : askers) CHECK(authority(*asker->result).roots.at(0).id == id);
  CHECK(world.server->log().last_index() == before + 2);  // its key, and then the rest
  CHECK(authority(world.ask(model::GetAuthority{})).roots.at(0).id == id);
}

TEST_CASE("nobody is woken because somebody has looked at the authority") {
  World world;
  const auto first = world.ask(model::GetAuthority{});
  CHECK(first->meta.index == 1);
  CHECK(authority(first).config.index.create == 1);
  CHECK(authority(first).roots.at(0).index.modify == 1);
  const Waiting later(world, model::GetAuthority{}, first->meta.index, 10s);
  REQUIRE(world.put("k").ok());
  world.simulation.run_for(5s);
  CHECK_FALSE(later.result.has_value());
  REQUIRE(world.simulation.run_until([&] { return later.result.has_value(); }, 10s));
  CHECK((*later.result)->meta.index == first->meta.index);
}

TEST_CASE("a second authority loses") {
  World world;
  const std::string domain = authority(world.ask(model::GetAuthority{})).trust_domain();
  auto change = std::make_shared<model::AuthorityChange>();
  change->config.emplace().cluster_id = "another";
  change->roots.emplace_back().id = "another";
  const auto outcome = world.apply(model::AuthorityCommand{std::move(change)});
  REQUIRE(outcome.ok());
  CHECK_FALSE(outcome->result);
  CHECK(authority(world.ask(model::GetAuthority{})).trust_domain() == domain);
}

Result<model::Outcome> configure(World& world, std::string_view config, std::string provider = "consul") {
  auto change = std::make_shared<model::AuthorityChange>();
  change->verb = model::AuthorityVerb::kConfigure;
  change->config.emplace().config.json = config;
  change->config->provider = std::move(provider);
  return world.apply(model::AuthorityCommand{std::move(change)});
}

TEST_CASE("the authority refuses what it cannot be") {
  World world;
  const auto refusal = [&](std::string_view config, std::string provider = "consul") {
    return configure(world, config, std::move(provider)).status().message();
  };
  CHECK(refusal("{}", "nope") == "could not initialize provider: unknown CA provider \"nope\"");
  CHECK(refusal("{}", "vault") ==
        "error configuring provider: must provide a Vault token or configure a Vault auth method");
  CHECK(refusal(R"({"Token":"t"})", "vault") ==
        "error configuring provider: must provide a valid path to a root PKI backend");
  CHECK(refusal("{}", "aws-pca").find("not supported") != std::string::npos);
  CHECK(refusal(R"({"LeafCertTTL":"1s"})") ==
        "error configuring provider: leaf cert TTL must be greater or equal than 1h0m0s");
  CHECK(refusal(R"({"LeafCertTTL":"9999h"})") ==
        "error configuring provider: leaf cert TTL must be less than 8760h0m0s");
  CHECK(refusal(R"({"LeafCertTTL":"abc"})") ==
        "error configuring provider: error decoding config: 1 error(s) decoding:\n\n"
        "* error decoding 'LeafCertTTL': time: invalid duration \"abc\"");
  CHECK(refusal(R"({"LeafCertTTL":"4000h"})") ==
        "error configuring provider: Intermediate Cert TTL must be greater or equal than 3 * LeafCertTTL "
        "(>=12000h0m0s).");
  CHECK(refusal(R"({"IntermediateCertTTL":"1h"})") ==
        "error configuring provider: Intermediate Cert TTL must be greater or equal than 3h");
  CHECK(refusal(R"({"RootCertTTL":"1h"})") ==
        "error configuring provider: root cert TTL is set and is not greater than intermediate cert ttl. "
        "root cert ttl: 1h0m0s, intermediate cert ttl: 8760h0m0s");
  CHECK(refusal(R"({"PrivateKeyType":"zz"})") ==
        "error configuring provider: private key type must be either 'ec' or 'rsa'");
  CHECK(refusal(R"({"PrivateKeyBits":7})") ==
        "error configuring provider: EC key length must be one of (224, 256, 384, 521) bits");
  CHECK(refusal(R"({"PrivateKeyType":"rsa","PrivateKeyBits":1024})") ==
        "error configuring provider: RSA key length must be 2048 or 4096 bits");
  CHECK(refusal(R"({"RootCert":"x"})") ==
        "error configuring provider: must provide a private key when providing a root cert");
  CHECK(refusal(R"({"PrivateKey":"zz"})") ==
        "error generating CA root certificate: error generating CA: error parsing private key \"zz\": "
        "no PEM-encoded data found");
  CHECK(authority(world.ask(model::GetAuthority{})).roots.size() == 1);
}

TEST_CASE("other times need no other root") {
  World world;
  const std::string id = authority(world.ask(model::GetAuthority{})).roots.at(0).id;
  const Index before = world.server->log().last_index();
  REQUIRE(configure(world, R"({"LeafCertTTL":"48h"})").ok());
  CHECK(world.server->log().last_index() == before + 1);
  const auto changed = world.ask(model::GetAuthority{});
  CHECK(changed->meta.index == before + 1);
  CHECK(authority(changed).config.config.json == R"({"LeafCertTTL":"48h"})");
  CHECK(authority(changed).config.index.create == 1);
  REQUIRE(authority(changed).roots.size() == 1);
  CHECK(authority(changed).roots[0].id == id);
  // The same again changes only what Consul adds.
  REQUIRE(configure(world, R"({"LeafCertTTL":"48h"})").ok());
  CHECK(authority(world.ask(model::GetAuthority{})).config.config.json == R"({"LeafCertTTL":"48h"})");
}

TEST_CASE("a server that goes tells those who wait for its authority") {
  World world;
  const Waiting waiting(world, model::GetAuthority{}, 0);
  world.server.reset();
  REQUIRE(waiting.result.has_value());
  CHECK(waiting.result->status().code() == Code::kCancelled);
}

TEST_CASE("without a mesh there is no authority") {
  World world;
  ServerOptions options;
  options.node.name = "one";
  options.node.address = "10.0.0.1";
  options.connect_enabled = false;
  world.server = std::make_unique<Server>(world.machine, std::move(options),
                                          std::make_unique<MemoryLog>("10.0.0.1:8300"));
  REQUIRE(world.server->start().ok());
  CHECK(world.ask(model::GetAuthority{}).status().message() ==
        "Connect must be enabled in order to use this endpoint");
}

}  // namespace
}  // namespace discovery::server
