#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/intention.h"
#include "tests/unit/frontend/http/fakes.h"

using namespace discovery;
using namespace discovery::http::testing;

namespace {

model::Authorities authorities() {
  model::Authority authority;
  authority.config.cluster_id = "5a4f";
  authority.config.config.json = R"({"LeafCertTTL":"72h"})";
  authority.config.index = {.create = 5, .modify = 9};
  model::CaRoot root;
  root.id = "a0:0a";
  root.name = "first";
  root.serial_number = 7;
  root.signing_key_id = "bb";
  root.external_trust_domain = "5a4f";
  root.not_before = "2026-12-17T16:05:09Z";
  root.not_after = "2036-12-14T16:05:09Z";
  root.root_cert = "PEM\n";
  root.signing_key = "hidden";
  root.index = {.create = 9, .modify = 9};
  authority.roots = {root};
  return {std::make_shared<const model::Authority>(authority)};
}

constexpr const char* kRoots =
    R"({"ActiveRootID":"a0:0a","TrustDomain":"5a4f.consul","Roots":[{"ID":"a0:0a","Name":"first","SerialNumber":7,)"
    R"("SigningKeyID":"bb","ExternalTrustDomain":"5a4f","NotBefore":"2026-12-17T16:05:09Z",)"
    R"("NotAfter":"2036-12-14T16:05:09Z","RootCert":"PEM\n","IntermediateCerts":null,"Active":true,)"
    R"("PrivateKeyType":"ec","PrivateKeyBits":256,"CreateIndex":9,"ModifyIndex":9}]})";

}  // namespace

TEST_CASE("roots are shown without their keys") {
  World world;
  world.backend.next = answer(authorities(), 9);
  auto kept = world.ask("/v1/connect/ca/roots?index=3");
  CHECK(kept->body() == kRoots);
  CHECK(kept->header("X-Consul-Index") == "9");
  CHECK(world.backend.last_read().min_index == 3);
  kept = world.ask("/v1/agent/connect/ca/roots");
  CHECK(kept->body() == kRoots);
  CHECK(kept->header("X-Cache") != "-");
}

TEST_CASE("roots as certificates") {
  World world;
  world.backend.next = answer(authorities(), 9);
  auto kept = world.ask("/v1/connect/ca/roots?pem=true");
  CHECK(kept->body() == "PEM\n");
  CHECK(kept->header("Content-Type") == "application/pem-certificate-chain");
  CHECK(kept->header("X-Consul-Index") == "-");
  CHECK(world.ask("/v1/connect/ca/roots?pem=0")->body() == kRoots);
  kept = world.ask("/v1/connect/ca/roots?pem=maybe");
  CHECK(kept->status() == 400);
  CHECK(kept->body() == "The 'pem' query parameter must be a boolean value");
}

TEST_CASE("the authority's configuration") {
  World world;
  world.backend.next = answer(authorities(), 9);
  const auto kept = world.ask("/v1/connect/ca/configuration?index=3");
  CHECK(kept->body() == R"({"Provider":"consul","Config":{"LeafCertTTL":"72h"},"State":null,)"
                        R"("ForceWithoutCrossSigning":false,"CreateIndex":5,"ModifyIndex":9})");
  CHECK(kept->header("X-Consul-Index") == "-");
  CHECK(world.backend.last_read().min_index == 0);
}

TEST_CASE("the authority is configured by its leader") {
  World world;
  auto kept =
      world.put("/v1/connect/ca/configuration",
                R"({"Provider":"consul","Config":{"b":1,"a":"x"},"force_without_cross_signing":true})");
  CHECK(kept->status() == 200);
  CHECK(kept->body().empty());
  const model::AuthorityChange& change = *world.backend.last_command<model::AuthorityCommand>().change;
  CHECK(change.verb == model::AuthorityVerb::kConfigure);
  CHECK(change.config->config.json == R"({"a":"x","b":1})");
  CHECK(change.config->force_without_cross_signing);
  world.backend.outcome = Status(Code::kInvalidArgument, "read-only");
  kept = world.put("/v1/connect/ca/configuration", "{}");
  CHECK(kept->status() == 400);
  CHECK(world.backend.last_command<model::AuthorityCommand>().change->config->provider.empty());
  kept = world.put("/v1/connect/ca/configuration", R"({"Config":"x"})");
  CHECK(kept->status() == 400);
}

TEST_CASE("an intention is not for all namespaces") {
  World world;
  const auto kept =
      world.ask("/v1/connect/intentions",
                {.method = "POST",
                 .body = R"({"SourceNS":"*","SourceName":"*","DestinationName":"db","Action":"allow"})"});
  CHECK(kept->status() == 400);
  CHECK(kept->body() == "Invalid SourceNS(*): Namespaces is a Consul Enterprise feature");
}

TEST_CASE("intentions decide who may connect") {
  World world;
  const auto authorize = [&](const std::string& uri) {
    return world.ask("/v1/agent/connect/authorize",
                     {.method = "POST", .body = R"({"Target":"db","ClientCertURI":")" + uri + R"("})"});
  };
  const std::string web = "spiffe://5a4f.consul/ns/default/dc/dc1/svc/web";
  world.backend.next = answer(model::IntentionLists{{"db", {}}}, 9);
  auto kept = authorize(web);
  CHECK(kept->body() == R"({"Authorized":true,"Reason":"Default behavior configured by ACLs"})");
  CHECK(kept->header("X-Cache") == "MISS");
  CHECK(world.backend.last_query<model::MatchIntentions>().names == std::vector<std::string>{"db"});

  auto intention = std::make_shared<model::Intention>();
  intention->source = "web";
  intention->destination = "db";
  intention->action = "deny";
  intention->precedence = 9;
  world.backend.next = answer(model::IntentionLists{{"db", {intention}}}, 9);
  kept = authorize(web);
  CHECK(kept->header("X-Cache") == "HIT");
  CHECK(kept->body() ==
        R"({"Authorized":false,"Reason":"Matched L4 intention: default/web =\u003e default/db )"
        R"x((Precedence: 9, Action: DENY)"})x");
  auto by_request = std::make_shared<model::Intention>(*intention);
  by_request->action.clear();
  by_request->permissions.json = R"([{"Action":"allow"},{}])";
  world.backend.next = answer(model::IntentionLists{{"db", {by_request}}}, 9);
  CHECK(authorize(web)->body() ==
        R"({"Authorized":false,"Reason":"Matched L7 intention: default/web =\u003e default/db )"
        R"x((Precedence: 9, Permissions: 2)"})x");

  for (const std::string uri : {"", "http://x", "spiffe://x/y", "spiffe://a.b/ns/default/dc/dc1/svc/%zz"})
    CHECK(authorize(uri)->body() == "ClientCertURI not a valid Connect identifier");
  CHECK(authorize("spiffe://5a4f.consul")->body() == "ClientCertURI not a valid Service identifier");
  CHECK(world.ask("/v1/agent/connect/authorize", {.method = "POST", .body = "{}"})->body() ==
        "Target service must be specified");
}
