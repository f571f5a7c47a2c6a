#include <catch2/catch.hpp>
#include <rapidjson/pointer.h>

#include "daemon/cli/reply.h"
#include "daemon/mesh/redirect_rules.h"
#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli::testing {
namespace {

Outcome run_bootstrap(const std::string& config, std::vector<std::string> flags = {}) {
  FakeAgent agent;
  agent.on("GET /v1/agent/self", R"({"xDS": {"Ports": {"Plaintext": 9502, "TLS": 9503}}})");
  agent.on("GET /v1/agent/service/p", R"({"Kind": "connect-proxy", "ID": "p", "Datacenter": "dc1",
      "Proxy": {"DestinationServiceName": "w\"eb", "Config": )" +
                                          config + "}}");
  agent.on("GET /v1/catalog/node-services/pods", R"({"Node": {"Datacenter": "dc1"}, "Services": [
      {"Kind": "connect-proxy", "ID": "p", "Proxy": {"DestinationServiceName": "db"}}]})");
  flags.insert(flags.begin(), {"connect", "envoy", "-bootstrap", "-proxy-id=p"});
  return run_cli(agent, flags);
}

std::string printed_at(const Outcome& run, const std::string& pointer) {
  INFO(run.err);
  const auto json = parse_reply(run.out);
  REQUIRE(json.ok());
  const rapidjson::Value* const value = rapidjson::Pointer(pointer.c_str()).Get(*json);
  return value != nullptr ? to_text(*value) : "";
}

TEST_CASE("connect envoy finds the gRPC port, and quotes names", "[envoy]") {
  const std::string address =
      "/static_resources/clusters/0/load_assignment/endpoints/0/lb_endpoints/0/endpoint/address";
  const Outcome run = run_bootstrap("{}");
  CHECK(printed_at(run, "/node/cluster") == R"("w\"eb")");
  CHECK(printed_at(run, address + "/socket_address/port_value") == "9502");
  CHECK(printed_at(run_bootstrap("{}", {"-grpc-addr=unix:///run/x"}), address + "/pipe/path") ==
        R"("/run/x")");
  CHECK(printed_at(run_bootstrap("{}", {"-grpc-addr=unix://alloc/x"}), address + "/pipe/path") ==
        R"("alloc/x")");
}

TEST_CASE("connect envoy takes port 0 in -address, unless it registers the gateway", "[envoy]") {
  CHECK(printed_at(run_bootstrap("{}", {"-gateway=ingress", "-address=127.0.0.1:0"}), "/node/id") ==
        R"("p")");
  CHECK_THAT(run_bootstrap("{}", {"-gateway=ingress", "-address=127.0.0.1:0", "-register"}).err,
             Catch::Contains("cannot use port 0"));
}

TEST_CASE("connect envoy -node-name reads the proxy from the catalog", "[envoy]") {
  const Outcome run = run_bootstrap("{}", {"-node-name=pods"});
  CHECK(printed_at(run, "/node/cluster") == R"("db")");
  CHECK(printed_at(run, "/node/metadata/node_name") == R"("pods")");
  CHECK(run_bootstrap("{}", {"-node-name=pods", "-proxy-id=q"}).err.find(R"(no proxy "q")") !=
        std::string::npos);
  CHECK(run_bootstrap("{}", {"-node-name=pods", "-proxy-id="}).err.find("needs -proxy-id") !=
        std::string::npos);
}

TEST_CASE("a template replaces the bootstrap", "[envoy]") {
  const std::string config =
      R"({"envoy_bootstrap_json_tpl": "[\"{{ .ProxyCluster }}\", {{if .AgentTLS}}0{{else}}{{.AgentPort}}{{end}}]"})";
  CHECK(printed_at(run_bootstrap(config), "") == R"(["w\"eb",9502])");
  CHECK(printed_at(run_bootstrap(config, {"-no-central-config"}), "/node/id") == R"("p")");
}

TEST_CASE("connect envoy names a bad setting or flag", "[envoy]") {
  const auto refused = [](const Outcome& run, const std::string& name) {
    INFO(name << ": " << run.err);
    CHECK((run.code == 1 && run.out.empty() && run.err.find(name) != std::string::npos));
  };
  for (const std::string key : {"envoy_statsd_url", "envoy_prometheus_bind_addr", "envoy_tracing_json",
                                "envoy_stats_flush_interval", "envoy_extra_static_clusters_json",
                                "envoy_bootstrap_json_tpl", "envoy_telemetry_collector_bind_socket_dir"})
    refused(run_bootstrap("{\"" + key + R"(": "{{ .Nope }}"})"), key);
  for (const std::string flag :
       {"-admin-bind", "-grpc-addr", "-gateway", "-address", "-bind-address", "-prometheus-key-file"})
    refused(run_bootstrap("{}", {flag, "nope"}), flag);
  refused(run_bootstrap("{}", {"-grpc-ca-file=/dev/null"}), "no PEM certificate");
}

TEST_CASE("redirection exempts before it redirects, and values cannot add rules", "[envoy]") {
  Redirection rules{
      .proxy_uid = "7", .inbound_port = 20000, .dns_port = 8600, .excluded_inbound_ports = {"22"}};
  const Result<std::string> script = redirect_script(rules, {});
  REQUIRE(script.ok());
  CHECK(script->find("--dport 22 -j RETURN") < script->find("-j CONSUL_PROXY_IN_REDIRECT"));
  CHECK(script->find("--uid-owner 7 -j RETURN") < script->find("-j CONSUL_PROXY_REDIRECT"));
  CHECK(script->find("-p udp -d 127.0.0.1 --dport 53 -j DNAT --to-destination 127.0.0.1:8600") !=
        std::string::npos);
  for (const char* value : {"", "-F", "10.0.0.0/8\n-F", "a b"}) {
    rules.excluded_cidrs = {value};
    CHECK(redirect_script(rules, {}).status().message().ends_with("-exclude-outbound-cidr"));
  }
}

}  // namespace
}  // namespace discovery::cli::testing
