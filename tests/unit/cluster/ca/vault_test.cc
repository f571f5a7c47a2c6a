// The Vault CA provider against a mock, in virtual time. tests/mesh/run-vault uses a real Vault.

#include <catch2/catch.hpp>

#include "lib/cluster/server/feature_use.h"
#include "lib/cluster/server/log/state_machine.h"
#include "lib/cluster/state/ca.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/model/mesh/vault_config.h"
#include "tests/unit/cluster/ca/mock_vault.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

using Catch::Contains;
using model::AuthorityVerb;

constexpr const char* kNoError = "";

std::string vault_settings(const std::string& more = R"("Token":"TOKEN")") {
  return R"({"Address":"http://127.0.0.1:8200","RootPKIPath":"root","IntermediatePKIPath":"/leaves/",)" +
         more + "}";
}

struct VaultWorld : World {
  using Pending = std::shared_ptr<std::optional<Result<model::Outcome>>>;

  VaultWorld() { REQUIRE(ask(model::GetAuthority{}).ok()); }
  ~VaultWorld() { server.reset(); }

  Pending begin(model::AuthorityChange change) {
    auto result = std::make_shared<Pending::element_type>();
    server
        ->apply(model::AuthorityCommand{std::make_shared<const model::AuthorityChange>(std::move(change))},
                {})
        .then([result](Result<model::Outcome> outcome) { *result = std::move(outcome); });
    return result;
  }
  Result<model::Outcome> await(const Pending& pending) {
    REQUIRE(simulation.run_until([&] { return pending->has_value(); }, 1min));
    return **pending;
  }

  /// The error; empty on success.
  std::string configure(const std::string& settings, const std::string& provider = "vault",
                        bool force = false) {
    model::CaConfig config;
    config.provider = provider;
    config.config.json = settings;
    config.force_without_cross_signing = force;
    return await(begin({.verb = AuthorityVerb::kConfigure, .config = config})).status().message();
  }

  Pending request_leaf(const std::string& datacenter = "dc1") {
    const std::string uri = model::service_uri(server->authority()->trust_domain(), datacenter, "web");
    return begin({.verb = AuthorityVerb::kSign, .request = tls::make_signing_request(uri)->request});
  }
  /// The error; empty if the leaf is from the active signer and comes with its chain.
  std::string sign() { return judge(request_leaf()); }
  std::string judge(const Pending& pending) {
    const Result<model::Outcome> outcome = await(pending);
    if (!outcome.ok()) return outcome.status().message();
    const std::string chain = std::get<model::Names>(outcome->details->value()).at(0);
    CHECK(tls::inspect_certificate(chain)->issuer_key_id == root().signing_key_id);
    for (const std::string& certificate : root().intermediate_certs) CHECK_THAT(chain, Contains(certificate));
    return {};
  }

  model::CaRoot root() const { return *server->authority()->active_root(); }
  std::string health() const { return server->leader()->ca_health().message(); }
  std::string logged() const {
    std::string text;
    for (const env::SimLogLine& line : machine.log_lines()) text += line.message + "\n";
    return text;
  }
  std::size_t times_logged(const std::string& part) const {
    std::size_t count = 0;
    for (const env::SimLogLine& line : machine.log_lines())
      count += line.message.find(part) != std::string::npos ? 1U : 0U;
    return count;
  }
  tls::Issuer new_root(std::chrono::seconds lifetime = 24h * 3650) {
    const auto now = std::chrono::floor<std::chrono::seconds>(machine.clock().wall());
    const std::string key = *tls::make_private_key("ec", 256);
    return {*tls::make_root_certificate({"company", "spiffe://company.consul", 1, now, now + lifetime}, key),
            key};
  }
  tls::Issuer new_intermediate(const std::string& uri) {
    const auto now = std::chrono::floor<std::chrono::seconds>(machine.clock().wall());
    const std::string key = *tls::make_private_key("ec", 256);
    return {*tls::sign_intermediate(*tls::make_intermediate_request(uri, key), uri, new_root(),
                                    {9, now, now + 24h}),
            key};
  }
  void write_file(const std::string& name, const std::string& text) {
    REQUIRE(machine.files().make_directory("/secrets").ok());
    REQUIRE(machine.files().replace("/secrets/" + name, text).ok());
  }

  MockVault vault{machine};
};

TEST_CASE("Vault's settings are read in both spellings", "[vault]") {
  const auto config = model::read_vault_config(model::respell_vault_config(model::first_ca_config(
      R"({"address":"https://v/","root_pki_path":"a b/c/","intermediate_pki_path":"i","leaf_cert_ttl":"2h",
          "namespace":"n","root_pki_namespace":"r","tls_skip_verify":"true",
          "auth_method":[{"type":"kubernetes","mount_path":"k","params":[{"role":"mesh"}]}]})")));
  REQUIRE(config.ok());
  CHECK(config->address == "https://v");
  CHECK(config->root == model::VaultMount{"a%20b/c", "r"});
  CHECK(config->intermediate == model::VaultMount{"i", "n"});
  CHECK(config->rules.leaf_ttl == 2h);
  CHECK(config->tls_skip_verify);
  CHECK(config->login->path == "auth/k/login");
  CHECK(config->login->files.at(0).path == "/var/run/secrets/kubernetes.io/serviceaccount/token");
  CHECK(model::respell_vault_config({R"({"leaf_cert_ttl":"2h","token":"t","x_y":1})"}).json ==
        R"({"LeafCertTTL":"2h","Token":"t","x_y":1})");
}

TEST_CASE_METHOD(VaultWorld, "bad settings for Vault are refused before it is contacted", "[vault]") {
  const std::pair<const char*, const char*> cases[] = {
      {R"("Token":"SECRET","AuthMethod":{"Type":"cert"})", "but not both"},
      {R"("Token":"SECRET\r\nX: y")", "Token must be printable"},
      {R"("Token":["SECRET"])", "Token must be a string"},
      {R"("Token":"SECRET","RootPKIPath":"../sys")", "RootPKIPath must be a path"},
      {R"("Token":"SECRET","RootPKIPath":"leaves")", "must differ"},
      {R"("Token":"SECRET","Address":"unix:///v")", "http:// or https://"},
      {R"("Token":"SECRET","Address":"http://u:SECRET@[")", "not a valid URL"},
      {R"("Token":"SECRET","CertFile":"c")", "both CertFile and KeyFile"},
      {R"("Token":"SECRET","leaf_cert_ttl":"1s")", "leaf cert TTL"},
      {R"("AuthMethod":"SECRET")", "AuthMethod must be an object"},
      {R"("AuthMethod":{"Type":"gcp"})", "\"gcp\" is not supported"},
      {R"("AuthMethod":{"Type":"approle"})", "'role_id_file_path'"},
      {R"("AuthMethod":{"Type":"jwt","Params":{"role":"r","path":"/secrets/none"}})",
       "cannot read the jwt file"},
      {R"("AuthMethod":{"Type":"jwt","Params":{"role":"r","path":"/secrets/json"}})", "must hold one word"}};
  write_file("json", R"({"agent":"SECRET"})");
  for (const auto& [settings, cause] : cases)
    CHECK_THAT(configure(vault_settings(settings)), Contains(cause) && !Contains("SECRET"));
  CHECK(vault.seen.empty());
  CHECK(sign() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "the root rotates to Vault and back with cross-signing", "[vault]") {
  const auto cross_signed_by = [&](const model::CaRoot& old) {
    const auto facts = tls::inspect_certificate(root().intermediate_certs.at(0));
    return facts->issuer_key_id == tls::inspect_certificate(old.root_cert)->key_id &&
           facts->key_id == tls::inspect_certificate(root().root_cert)->key_id;
  };
  const model::CaRoot first = root();
  REQUIRE(configure(vault_settings(R"("Token":"TOKEN","Namespace":"team","RootPKINamespace":"admin")")) ==
          kNoError);
  const model::CaRoot second = root();
  CHECK(second.root_cert == vault.engines["root"].issuer.certificate);
  CHECK(cross_signed_by(first));
  CHECK(sign() == kNoError);
  for (const MockVault::Seen& seen : vault.seen)
    CHECK(seen.vault_namespace == (seen.line.find("root") == std::string::npos ? "team" : "admin"));

  const Pending overtaken = request_leaf();
  REQUIRE(configure("{}", "consul") == kNoError);
  CHECK(await(overtaken).ok());
  CHECK(cross_signed_by(second));
  CHECK(sign() == kNoError);
  CHECK(server->authority()->roots.size() == 3);
  CHECK_FALSE(vault.engines.contains("leaves"));
  const std::size_t requests = vault.seen.size();
  simulation.run_for(24h * 400);
  CHECK(vault.seen.size() == requests);
  CHECK(server->authority()->roots.size() == 1);
}

TEST_CASE_METHOD(VaultWorld, "a failure at any step of a rotation to Vault changes nothing", "[vault]") {
  const std::size_t failing = GENERATE(range<std::size_t>(1, 18));
  const model::CaRoot before = root();
  bool optional = false;
  vault.intercept = [&](const MockVault::Seen& seen) {
    if (vault.seen.size() != failing) return http1::Response{0};
    optional = seen.line.ends_with("auto-tidy");
    return http1::text_response(500, R"({"errors":["TOKEN: Permission denied"]})");
  };
  const std::string error = configure(vault_settings());
  if (!optional) {
    CHECK_THAT(error, Contains("Vault at 127.0.0.1:8200") && Contains("***: permission denied"));
    CHECK(root().id == before.id);
    CHECK(sign() == kNoError);
  }
  CHECK(configure(vault_settings()) == kNoError);
  CHECK(sign() == kNoError);
  CHECK(server->authority()->roots.size() == 2);
}

TEST_CASE_METHOD(VaultWorld,
                 "the intermediate in Vault is renewed at half of its lifetime, also after an outage",
                 "[vault]") {
  REQUIRE(configure(vault_settings(R"("Token":"TOKEN","LeafCertTTL":"1h","IntermediateCertTTL":"4h")")) ==
          kNoError);
  const model::CaRoot first = root();
  simulation.run_for(119min);
  CHECK(root().signing_key_id == first.signing_key_id);
  vault.close();
  simulation.run_for(10min);
  CHECK_THAT(sign(), Contains("Vault at 127.0.0.1:8200") && Contains("refused"));
  vault.listen();
  simulation.run_for(20s);
  CHECK(root().signing_key_id != first.signing_key_id);
  CHECK(root().id == first.id);
  CHECK(root().intermediate_certs.size() == 2);
  CHECK(sign() == kNoError);
  CHECK_THAT(logged(), Contains("the Vault CA failed") && Contains("the CA works again"));
}

TEST_CASE_METHOD(VaultWorld, "a Vault that hangs delays only the first certificates", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  vault.hangs = true;
  const Pending first = request_leaf();
  CHECK(put("key").ok());
  CHECK_THAT(judge(first), Contains("Vault at"));
  simulation.run_for(5s);
  const Duration began = simulation.now();
  CHECK_THAT(sign(), Contains("Vault at"));
  CHECK(simulation.now() - began < 1s);
  SECTION("it recovers") {
    vault.hangs = false;
    simulation.run_for(11s);
    CHECK(sign() == kNoError);
  }
  SECTION("a forced rotation needs no Vault") {
    CHECK_THAT(configure("{}", "consul"), Contains("ForceWithoutCrossSigning"));
    CHECK(configure("{}", "consul", true) == kNoError);
    CHECK(sign() == kNoError);
  }
}

TEST_CASE_METHOD(VaultWorld, "a server stops while it waits for Vault", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  vault.hangs = true;
  const Pending pending = request_leaf();
  simulation.run_for(1s);
  server.reset();
  CHECK(await(pending).status().code() == Code::kCancelled);
}

TEST_CASE_METHOD(VaultWorld, "changes in Vault are taken over", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  const model::CaRoot before = root();
  SECTION("another intermediate of this trust domain is kept") {
    tls::Issuer& issuer = vault.engines["leaves"].issuer;
    const std::string uri = "spiffe://" + server->authority()->trust_domain();
    const auto now = std::chrono::floor<std::chrono::seconds>(machine.clock().wall());
    issuer.private_key = *tls::make_private_key("ec", 256);
    issuer.certificate =
        *tls::sign_intermediate(*tls::make_intermediate_request(uri, issuer.private_key), uri,
                                vault.engines["root"].issuer, {99, now, now + 24h * 365});
    const std::string other = issuer.certificate;
    CHECK(sign() == kNoError);
    CHECK(root().intermediate_certs.back() == other);
    CHECK(root().id == before.id);
  }
  SECTION("an intermediate that is lost or cannot sign is replaced") {
    vault.engines["leaves"].issuer.private_key.clear();
    if (GENERATE(false, true)) vault.engines.erase("leaves");
    CHECK_THAT(sign(), Contains("sign/leaf-cert: status"));
    simulation.run_for(5s);
    CHECK(sign() == kNoError);
    CHECK(root().id == before.id);
  }
  SECTION("an intermediate whose leaves do not verify is replaced within an hour") {
    vault.engines["leaves"].issuer.private_key = *tls::make_private_key("ec", 256);
    simulation.run_for(61min);
    CHECK(root().signing_key_id != before.signing_key_id);
  }
}

TEST_CASE_METHOD(VaultWorld, "Vault's root changes only on request", "[vault]") {
  REQUIRE(configure(vault_settings(), "vault", true) == kNoError);
  const model::CaRoot before = root();
  SECTION("lost") {
    vault.engines.erase("root");
    CHECK_THAT(configure(vault_settings()), Contains("no longer holds the root"));
  }
  SECTION("replaced") { vault.engines["root"].issuer = new_root(); }
  simulation.run_for(61min);
  CHECK(times_logged("the intermediate cannot be renewed") == 1);
  CHECK(vault.requests("POST root/root/generate/internal").size() == 1);
  CHECK(sign() == kNoError);
  CHECK(root().signing_key_id == before.signing_key_id);
  CHECK(configure(vault_settings(), "vault", true) == kNoError);
  CHECK(root().id != before.id);
}

TEST_CASE_METHOD(VaultWorld, "a requested root returns after the state has lost it", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  std::optional<Result<model::SavedState>> saved;
  server->save_state({}).then([&](Result<model::SavedState> result) { saved = std::move(result); });
  simulation.run_for(5s);
  const std::string former = root().id;
  vault.engines["root"].issuer = new_root();
  REQUIRE(configure(vault_settings()) == kNoError);
  const std::string requested = root().id;
  const bool replaced_again = GENERATE(false, true);
  if (replaced_again) vault.engines["root"].issuer = new_root();
  server->restore_state({saved.value()->archive}, {}).then([](const auto& restored) {
    CHECK(restored.ok());
  });
  simulation.run_for(5s);
  CHECK(root().id == (replaced_again ? former : requested));
  CHECK(sign().empty() != replaced_again);
}

TEST_CASE_METHOD(VaultWorld, "the token can be replaced while the root path is lost", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  const model::CaRoot before = root();
  vault.engines.erase("root");
  vault.tokens = {{"NEXT", Duration::max()}};
  CHECK_THAT(configure(vault_settings(R"("Token":"WRONG")")), Contains("status 403"));
  CHECK_THAT(configure(vault_settings(R"("Token":"NEXT","PrivateKeyBits":384)")),
             Contains("no longer holds"));
  REQUIRE(configure(vault_settings(R"("Token":"NEXT")")) == kNoError);
  simulation.run_for(5s);
  CHECK(sign() == kNoError);
  CHECK(root().intermediate_certs == before.intermediate_certs);
  CHECK_THAT(health(), Contains("no longer holds"));
}

TEST_CASE_METHOD(VaultWorld, "the CA's health shows a fault in Vault while no leaf is requested", "[vault]") {
  vault.token_seconds = 600;
  REQUIRE(configure(vault_settings()) == kNoError);
  simulation.run_for(250s);
  CHECK(health() == kNoError);
  const std::string refused = GENERATE("", "renew-self");
  vault.intercept = [&](const MockVault::Seen& seen) {
    return http1::Response{seen.line.ends_with(refused) ? 403 : 0};
  };
  simulation.run_for(refused.empty() ? 35s : 60s);
  CHECK_THAT(health(), Contains("status 403"));
  vault.intercept = nullptr;
  simulation.run_for(20s);
  CHECK(health() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "a bad request does not affect the CA's health", "[vault]") {
  if (GENERATE(false, true)) REQUIRE(configure(vault_settings()) == kNoError);
  CHECK(judge(request_leaf("dc9")) != kNoError);
  CHECK(judge(begin({.verb = AuthorityVerb::kSign, .request = "nonsense"})) != kNoError);
  CHECK(health() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "the CA's health shows a built-in root that cannot sign, until it is replaced",
                 "[vault]") {
  model::CaKey key = state::ca_keys(server->leader()->snapshot()).at(0);
  key.private_key = *tls::make_private_key("ec", 256);
  REQUIRE(await(begin({.verb = AuthorityVerb::kSetKey, .key = key})).ok());
  CHECK(sign() != kNoError);
  CHECK_THAT(health(), Contains("does not match"));
  REQUIRE(configure(R"({"PrivateKeyType":"ec","PrivateKeyBits":384})", "consul", true) == kNoError);
  CHECK(health() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "a Vault that signs no leaf is refused, and gets few intermediates", "[vault]") {
  const int status = GENERATE(403, 500, 503);
  const auto refuse = [status](const MockVault::Seen& seen) {
    return http1::Response{seen.line.ends_with("sign/leaf-cert") ? status : 0};
  };
  vault.intercept = refuse;
  CHECK_THAT(configure(vault_settings()), Contains("sign/leaf-cert: status " + std::to_string(status)));
  CHECK(sign() == kNoError);
  vault.intercept = nullptr;
  REQUIRE(configure(vault_settings()) == kNoError);
  vault.intercept = refuse;
  CHECK(sign() != kNoError);
  simulation.run_for(4min);
  CHECK(vault.requests("POST root/root/sign-intermediate").size() == (status == 500 ? 2U : 1U));
  vault.intercept = nullptr;
  CHECK(sign() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "a Vault node that lags is asked again, but not forever", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  int lags = 2;
  vault.intercept = [&](const MockVault::Seen&) { return http1::Response{lags-- > 0 ? 412 : 0}; };
  CHECK(sign() == kNoError);
  lags = 100;
  CHECK_THAT(sign(), Contains("status 412"));
}

TEST_CASE_METHOD(VaultWorld, "settings that the provider does not read are logged", "[vault]") {
  REQUIRE(configure(R"({"LeafTTL":"2h","leafcertttl":"2h"})", "consul") == kNoError);
  REQUIRE(configure(vault_settings(R"("token":"TOKEN","LeafTTL":"2h","leaf_cert_ttl":"2h")")) == kNoError);
  CHECK(times_logged("\"LeafTTL\" is ignored") == 2);
  CHECK(times_logged("is ignored") == 2);
}

TEST_CASE_METHOD(VaultWorld, "names are checked before and after Vault signs", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  const std::size_t requests = vault.seen.size();
  CHECK_THAT(judge(request_leaf("dc2")), Contains("different datacenter"));
  const std::string foreign =
      *tls::make_intermediate_request("spiffe://other.consul", *tls::make_private_key("ec", 256));
  CHECK_THAT(judge(begin({.verb = AuthorityVerb::kSignIntermediate, .request = foreign})),
             Contains("trust domain"));
  CHECK(vault.seen.size() == requests);
  vault.extra_uri = "spiffe://other.consul";
  CHECK_THAT(sign(), Contains("is not a leaf for"));
}

TEST_CASE_METHOD(VaultWorld, "the Vault token stays valid", "[vault]") {
  vault.token_seconds = 60;
  write_file("role", "ROLE\n");
  write_file("secret", "FIRST");
  const std::string approle = vault_settings(R"("AuthMethod":{"Type":"approle","Params":{
      "role_id_file_path":"/secrets/role","secret_id_file_path":"/secrets/secret"}})");
  const auto logins = [&] { return vault.requests("POST auth/approle/login"); };
  SECTION("by renewal, across a short outage") {
    REQUIRE(configure(vault_settings()) == kNoError);
    vault.close();
    simulation.run_for(50s);
    vault.listen();
    simulation.run_for(10min);
  }
  SECTION("by a login when it was revoked") {
    REQUIRE(configure(approle) == kNoError);
    simulation.run_for(10min);
    CHECK(logins().size() == 1);
    vault.tokens.clear();
    write_file("secret", "SECOND");
    CHECK(sign() == kNoError);
    CHECK(hcl::to_json(logins().at(1).body) == R"({"role_id":"ROLE","secret_id":"SECOND"})");
  }
  SECTION("by logins when it is not renewable") {
    vault.renewable = false;
    REQUIRE(configure(approle) == kNoError);
    simulation.run_for(100s);
    CHECK(logins().size() == 4);
  }
  SECTION("without a login when only a permission is missing") {
    REQUIRE(configure(approle) == kNoError);
    vault.intercept = [](const MockVault::Seen& seen) {
      return http1::Response{seen.line.ends_with("tune") ? 403 : 0};
    };
    CHECK(configure(approle) == kNoError);
    CHECK(logins().size() == 1);
  }
  SECTION("and errors hide the credentials that Vault repeats") {
    vault.intercept = [](const auto&) {
      return http1::text_response(400, R"({"errors":["bad ROLE or FIRST"]})");
    };
    CHECK_THAT(configure(approle), Contains("bad *** or ***"));
  }
  CHECK(sign() == kNoError);
  CHECK_THAT(logged(), !Contains("TOKEN") && !Contains("FIRST") && !Contains("ROLE"));
}

TEST_CASE_METHOD(VaultWorld, "an intermediate path that holds another CA is refused", "[vault]") {
  tls::Issuer& issuer = vault.engines["leaves"].issuer;
  issuer = new_root();
  CHECK_THAT(configure(vault_settings()), Contains("holds a root CA"));
  issuer = new_intermediate("spiffe://company.example");
  CHECK_THAT(configure(vault_settings()), Contains("does not belong to a service mesh"));
  CHECK(vault.requests("POST sys/mounts/leaves/tune").empty());
  issuer = new_intermediate("spiffe://other.consul");
  CHECK_THAT(configure(vault_settings()), Contains("another cluster") && Contains("spiffe://other.consul"));
  CHECK(vault.requests("POST leaves/intermediate/generate/internal").empty());
  CHECK(sign() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "a former intermediate path with another's key stays mounted", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  MockVault::Engine& engine = vault.engines["leaves"];
  SECTION("a second key") { engine.has_other_key = true; }
  SECTION("a root") { engine.issuer = new_root(); }
  SECTION("another cluster's intermediate") { engine.issuer = new_intermediate("spiffe://other.consul"); }
  SECTION("keys that cannot be listed") {
    vault.intercept = [](const MockVault::Seen& seen) {
      return http1::Response{seen.line.ends_with("list=true") ? 403 : 0};
    };
  }
  CHECK(configure("{}", "consul") == kNoError);
  CHECK(vault.engines.contains("leaves"));
  CHECK(times_logged("is still mounted") == 1);
}

TEST_CASE_METHOD(VaultWorld, "a CA in Vault that ends too soon is reported", "[vault]") {
  MockVault::Engine& engine = vault.engines["root"];
  SECTION("a short root is refused") {
    engine.issuer = new_root(48h);
    CHECK_THAT(configure(vault_settings()), Contains("the root expires at") && Contains("LeafCertTTL"));
  }
  SECTION("a short intermediate is refused") {
    engine.issuer = new_root();
    engine.max_ttl = 48h;
    CHECK_THAT(configure(vault_settings()), Contains("max_lease_ttl") && Contains("LeafCertTTL"));
    CHECK(vault.requests("POST leaves/intermediate/set-signed").empty());
  }
  SECTION("a generated root is limited by its path, and nears its end") {
    engine.max_ttl = 80h;
    REQUIRE(configure(vault_settings()) == kNoError);
    CHECK(times_logged("sooner than RootCertTTL") == 1);
    simulation.run_for(10h);
    CHECK(times_logged("the root expires at") == 1);
    simulation.run_for(12h);
    CHECK(times_logged("the root expires at") == 1);
    CHECK(times_logged("generated an intermediate") == 1);
  }
  CHECK(sign() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "Vault's refusal to sign leaves is logged once", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  vault.intercept = [](const MockVault::Seen& seen) {
    return http1::Response{seen.line.ends_with("sign/leaf-cert") ? 403 : 0};
  };
  for (int round = 0; round < 3; ++round) {
    CHECK_THAT(sign(), Contains("status 403"));
    simulation.run_for(5s);
  }
  CHECK(times_logged("failed to sign a leaf") == 1);
  CHECK(times_logged("RootCertTTL") == 0);
}

TEST_CASE_METHOD(VaultWorld, "Vault cross-signs only the first certificate of another root path", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  const tls::Issuer next = new_root();
  SECTION("another path") {
    vault.engines["next"].issuer = next;
    vault.engines["next"].chain = new_root().certificate;
    REQUIRE(
        configure(R"({"Address":"http://127.0.0.1:8200","RootPKIPath":"next","IntermediatePKIPath":"leaves",
                          "Token":"TOKEN"})") == kNoError);
    CHECK(*vault.requests("POST root/root/sign-self-issued").at(0).body.find("certificate")->as_string() ==
          next.certificate);
  }
  SECTION("the same path") {
    vault.engines["root"].issuer = next;
    REQUIRE(configure(vault_settings()) == kNoError);
    CHECK(vault.requests("POST root/root/sign-self-issued").empty());
    CHECK(times_logged("without cross-signing") == 1);
  }
  CHECK(root().root_cert.starts_with(next.certificate));
  CHECK(sign() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "a Vault token that reaches its maximum TTL is reported once", "[vault]") {
  vault.token_seconds = 60;
  REQUIRE(configure(vault_settings()) == kNoError);
  simulation.run_for(5min);
  CHECK(times_logged("maximum TTL") == 0);
  vault.token_seconds = 40;
  simulation.run_for(5min);
  CHECK(times_logged("maximum TTL and expires in 40s") == 1);
}

TEST_CASE_METHOD(VaultWorld, "a login that Vault refused is not repeated at once", "[vault]") {
  vault.token_seconds = 60;
  write_file("secret", "FIRST");
  const std::string approle = vault_settings(
      R"("AuthMethod":{"Type":"approle","Params":{"role_id_file_path":"/secrets/role","secret_id_file_path":"/secrets/secret"}})");
  write_file("role", "ROLE");
  REQUIRE(configure(approle) == kNoError);
  vault.tokens.clear();
  vault.intercept = [](const MockVault::Seen& seen) {
    return http1::Response{seen.line.ends_with("login") ? 400 : 0};
  };
  for (int round = 0; round < 6; ++round) {
    CHECK_THAT(sign(), Contains("status 400") && Contains("logins pause"));
    simulation.run_for(150s);
  }
  CHECK(vault.requests("POST auth/approle/login").size() == 2);
  vault.intercept = nullptr;
  SECTION("but after the pause") { simulation.run_for(1min); }
  SECTION("but when a file changes") { write_file("secret", "SECOND"); }
  SECTION("but when the configuration is set") { CHECK(configure(approle) == kNoError); }
  CHECK(sign() == kNoError);
}

TEST_CASE_METHOD(VaultWorld, "a standby Vault's redirect is followed, but not forever", "[vault]") {
  REQUIRE(configure(vault_settings()) == kNoError);
  int redirects = 1;
  vault.intercept = [&](const MockVault::Seen&) {
    http1::Response response{redirects-- > 0 ? 307 : 0};
    response.headers.add("Location", "http://127.0.0.1:8200/v1/leaves/sign/leaf-cert");
    return response;
  };
  CHECK(sign() == kNoError);
  redirects = 100;
  CHECK_THAT(sign(), Contains("status 307"));
}

TEST_CASE("a root that Consul lists twice is stored once, and its Vault CA excludes earlier releases",
          "[vault]") {
  StateMachine machine([](Index, const state::Touched&, const state::Aftermath&) {});
  model::AuthorityChange change{.roots = {{}, {}}, .config = model::CaConfig()};
  change.config->provider = "vault";
  change.roots[0].id = change.roots[1].id = "root";
  change.roots[0].active = false;
  const model::AuthorityCommand command{std::make_shared<const model::AuthorityChange>(change)};
  REQUIRE(machine.apply(1, model::encode(command)).ok());
  const model::AuthorityPtr stored = state::find_authority(machine.store().snapshot());
  REQUIRE(stored->roots.size() == 1);
  CHECK(stored->roots[0].active);
  const FeatureUse use = features_in_use(machine.store().snapshot());
  CHECK(use.for_level(0).level == 0);
  CHECK(use.for_level(1).level == kVaultLevel);
  CHECK(use.for_level(4).feature == "the Vault CA provider");
}

}  // namespace
}  // namespace discovery::server
