// What is asked for and is not there yet: where going on without it would look safe, no agent starts.

#include <string>
#include <vector>

#include "tests/unit/daemon/cli_fake_agent.h"
#include "tests/unit/daemon/config_fixture.h"

namespace discovery::config {
namespace {

using namespace testing;
using cli::testing::run_cli;

const std::vector<std::string> kServer = {"-server", "-bootstrap", "-data-dir=/x"};

std::string refusal_of(std::vector<std::string> args) {
  const Result<LoadedConfig> loaded = load(args);
  return (loaded.ok() ? loaded->refusal : loaded.status()).message();
}

std::string refusal_with(const std::string& fragment) {
  std::vector<std::string> args = kServer;
  args.insert(args.end(), {"-hcl", fragment});
  return refusal_of(args);
}

}  // namespace

TEST_CASE("missing: an agent that asks for nothing else starts", "[config]") {
  CHECK(refusal_of(kServer) == "");
  CHECK(refusal_of({"-dev"}) == "");
  CHECK(refusal_of({"-data-dir=/x"}) == "");
  CHECK(refusal_of({"-dev", "-join=10.0.0.1", "-retry-join-wan=b.example.com"}) == "");
  CHECK(refusal_of({"-server", "-bootstrap-expect=1", "-data-dir=/x"}) == "");
  CHECK(refusal_of({"-server", "-bootstrap-expect=3", "-data-dir=/x"}) == "");
  // What is switched off, or harmless without the feature.
  CHECK(refusal_with("verify_incoming = false retry_join = []") == "");
  CHECK(refusal_with("encrypt = \"pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=\"") == "");
  CHECK(refusal_with("ports { https = 8501 }") ==
        "");  // HTTP answers, and nobody holds a certificate for safe
}

TEST_CASE("missing: what would only look safe is refused by its key", "[config]") {
  const std::pair<const char*, const char*> asked[] = {
      {"retry_join = [\"10.0.0.1\", \"provider=aws tag_key=role\"]", "retry_join: "},
      {"retry_join_wan = [\"provider=gce\"]", "retry_join_wan: "},
      {"connect { ca_provider = \"aws-pca\" }", "connect.ca_provider: "},
  };
  for (const auto& [fragment, beginning] : asked) {
    INFO(fragment);
    const std::string text = refusal_with(fragment);
    INFO(text);
    CHECK(text.starts_with(beginning));
    CHECK(text.find("where: flags-0.hcl:1") != std::string::npos);
    CHECK(text.find("to do: ") != std::string::npos);
  }
  CHECK(refusal_of({"-dev", "-retry-join=provider=gce"}).find("where: flag -retry-join") !=
        std::string::npos);
}

TEST_CASE("missing: the settings of a Vault CA are checked at the start", "[config]") {
  const std::string vault = R"(connect { ca_provider = "vault" ca_config { address = "https://vault.test"
      root_pki_path = "root" intermediate_pki_path = "leaves" )";
  CHECK(refusal_with(vault + R"(token = "t" } })") == "");
  CHECK(refusal_with(vault + R"(auth_method { type = "kubernetes" params { role = "r" } } } })") == "");
  CHECK_THAT(refusal_with(vault + "} }"), Catch::Contains("must provide a Vault token"));
  CHECK_THAT(refusal_with(vault + R"(auth_method { type = "aws" } } })"),
             Catch::Contains("\"aws\" is not supported"));
}

TEST_CASE("missing: TLS that lacks its files is refused", "[config]") {
  const std::string fragment =
      GENERATE("ports { https = 8501 http = -1 }", "verify_outgoing = true", "verify_incoming = true",
               "verify_incoming_rpc = true", "verify_incoming_https = true",
               "tls { defaults { verify_incoming = true } }",
               "tls { internal_rpc { verify_incoming = true } }", "tls { https { verify_incoming = true } }",
               "ports { https = 8501 } tls { https { cert_file = \"a.pem\" } }");
  INFO(fragment);
  CHECK_THAT(refusal_with(fragment), Catch::StartsWith("tls.") && Catch::Contains("_file"));
}

TEST_CASE("missing: no certificates are given, nor asked for, without TLS", "[config]") {
  CHECK_THAT(refusal_with("auto_encrypt { allow_tls = true }"),
             Catch::Contains("need tls.defaults.cert_file"));
  CHECK_THAT(refusal_with("server = false auto_encrypt { tls = true }"),
             Catch::Contains("need tls.defaults.ca_file"));
}

TEST_CASE("missing: the last word on a key counts, and all keys are named at once", "[config]") {
  CHECK(refusal_of({"-dev", "-hcl", "verify_incoming = true", "-hcl", "verify_incoming = false"}) == "");
  CHECK(refusal_of({"-dev", "-retry-join=provider=x", "-hcl", "retry_join = []"}) != "");  // lists grow
  const std::string text = refusal_with("retry_join = [\"provider=x\"] retry_join_wan = [\"provider=y\"]");
  CHECK_THAT(text, Catch::StartsWith("retry_join: ") && Catch::Contains("\nretry_join_wan: "));
}

TEST_CASE("missing: validate says what the agent would", "[config]") {
  const TemporaryDirectory directory;
  const std::string file =
      directory.write("a.hcl", "data_dir = \"/x\"\nserver = true\nretry_join = [\"provider=x\"]\n");
  const auto run = run_cli({"validate", file});
  CHECK(run.code == 1);
  CHECK(run.err.find("retry_join: ") != std::string::npos);
  CHECK(run.err.find("where: " + file + ":3") != std::string::npos);
  CHECK(run_cli({"validate", directory.write("b.hcl", "data_dir = \"/x\"\n")}).code == 0);
}

}  // namespace discovery::config
