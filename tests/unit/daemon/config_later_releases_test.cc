// Configuration keys that Consul has added since 1.16.

#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "tests/unit/daemon/config_fixture.h"

namespace discovery::config {
namespace {

TEST_CASE("keys of later releases that have no effect load with a warning") {
  const auto [key, text] = GENERATE(table<std::string, std::string>({
      {"enable_xds_load_balancing", "enable_xds_load_balancing = true"},
      {"federation_state_anti_entropy_sync_interval",
       R"(federation_state_anti_entropy_sync_interval = "5s")"},
      {"feature_gates.bootstrap", R"(feature_gates { bootstrap = { "localized-dns" = true } })"},
      {"limits.grpc_max_conns_per_client", "limits { grpc_max_conns_per_client = 100 }"},
      {"global_registry", R"(global_registry { enabled = true token = "SECRET" })"},
      {"telemetry.disable_per_tenancy_usage_metrics",
       "telemetry { disable_per_tenancy_usage_metrics = true }"},
      {"telemetry.certificate.enabled", R"(telemetry { certificate { enabled = true cache_duration = "5m"
          critical_threshold_days = 7 warning_threshold_days = 30 info_threshold_days = 90
          exclude_auto_renewable = true } })"},
  }));
  std::string warnings;
  for (const std::string& warning : testing::warnings_of({"-dev", "-hcl=" + text})) warnings += warning;
  CHECK_THAT(warnings,
             Catch::Contains('"' + key + '"') && Catch::Contains("no effect") && !Catch::Contains("SECRET"));
}

TEST_CASE("keys of later releases are refused with the reason") {
  const auto [text, reason] = GENERATE(table<std::string, std::string>({
      {R"(service { name = "a" ai { role = "ai-agent" } })", "AI workloads"},
      {R"(service { name = "a" proxy { local_service_ports = [] } })", "multi-port routing"},
      {R"(service { name = "a" proxy { upstreams = [{ destination_port = "b" }] } })", "multi-port routing"},
      {R"(token_dirs = "/run/secrets")", "Vault credential files"},
      {R"(connect { virtual_ip_cidr_v4 = "240.10.0.0/16" })", "virtual IP ranges"},
      {R"(connect { virtual_ip_cidr_v6 = "fd00::/64" })", "virtual IP ranges"},
      {R"(connect { ca_provider = "pan-distributed-issuer" })", "is not supported"},
      {R"(tls { https { tls_ecdh_curves = "X25519,p256" } })", R"(tls_ecdh_curves: "p256" is unknown)"},
      {R"(http_config { read_header_timeout = "0s" })", "read_header_timeout must be at least 1s"},
      {R"(http_config { read_timeout = "1ms" })", "read_timeout must be 0 or"},
      {R"(http_config { write_timeout = "1ms" })", "write_timeout must be 0 or"},
      {R"(http_config { idle_timeout = "9s" })", "idle_timeout must be at least 10s"},
      {"limits { http_max_request_body_size = 0 }", "must be positive"},
  }));
  CHECK_THAT(testing::error_of({"-dev", "-hcl=" + text}), Catch::Contains(reason));
}

TEST_CASE("a TLS stanza inherits its curves") {
  const agent::TlsConfig tls =
      testing::must_load({"-dev", R"(-hcl=tls { defaults { tls_ecdh_curves = "P-256" }
                                                grpc { tls_ecdh_curves = "X25519" } })"})
          .tls;
  CHECK(tls.complete(tls.https).tls_ecdh_curves == "P-256");
  CHECK(tls.complete(tls.grpc).tls_ecdh_curves == "X25519");
}

}  // namespace
}  // namespace discovery::config
