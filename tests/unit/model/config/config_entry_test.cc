#include "lib/model/config/config_entry.h"

#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/command.h"
#include "lib/model/mesh/intention.h"
#include "tests/support/config_entries.h"

namespace discovery::model {
namespace {

std::string refusal(std::string_view json) {
  const auto entry = parse_config_entry(json);
  return entry.ok() ? "" : std::string(entry.status().message());
}

TEST_CASE("A configuration entry reads names in any spelling and shows them in Consul's", "[config]") {
  const auto entry = test::config_entry(
      R"({"kind": "service-defaults", "NAME": "web", "protocol": "HTTP", "mesh_gateway": {"mode": "local"},
          "max_inbound_connections": "7"})");
  CHECK(entry->name == "web");
  const std::string json = codec::to_json(*entry);
  CHECK(json.find(R"("Kind":"service-defaults","Name":"web","Protocol":"http")") == 1);
  CHECK(json.find(R"("MeshGateway":{"Mode":"local"})") != std::string::npos);
  CHECK(json.find(R"("MaxInboundConnections":7)") != std::string::npos);
}

TEST_CASE("What a configuration entry has not is named with the way to it", "[config]") {
  CHECK(refusal(R"({"Name": "x"})") == "Payload does not contain a kind/Kind key at the top level");
  CHECK(refusal(R"({"Kind": "nope"})") == "invalid config entry kind: nope");
  CHECK(refusal(R"({"Kind": "mesh", "Name": "mesh"})") ==
        "1 error occurred:\n\t* invalid config key \"Name\"\n\n");
  CHECK(refusal(R"({"Kind": "ingress-gateway", "Name": "i", "Listeners": [{"Prot": 1}]})") ==
        "1 error occurred:\n\t* invalid config key \"Listeners[0].Prot\"\n\n");
}

TEST_CASE("Each kind of configuration entry is checked", "[config]") {
  const auto [json, wrong] = GENERATE(table<std::string_view, std::string_view>(
      {{R"({"Kind": "exported-services", "Name": "other"})", "exported-services Name must be \"default\""},
       {R"({"Kind": "service-resolver", "Name": "s", "RequestTimeout": "-1s"})",
        "Bad RequestTimeout '-1s', must be >= 0"},
       {R"({"Kind": "service-resolver", "Name": "s", "PrioritizeByLocality": {}})", ""},
       {R"({"Kind": "service-intentions", "Name": "s",
            "Sources": [{"Name": "a", "Permissions": [{"Action": "allow", "HTTP": {"Header": []}}]}]})",
        "Sources[0].Permissions[0].HTTP should not be empty"},
       {R"({"Kind": "jwt-provider", "Name": "j"})", "JSONWebKeySet is required"},
       {R"({"Kind": "service-intentions", "Name": "s", "Sources": [{"Name": "a", "Peer": "*", "Action": "allow"}]})",
        "Sources[0].Peer: cannot use wildcard '*' in peer"},
       {R"({"Kind": "api-gateway", "Name": "bad"})", "api gateway must have at least one listener"},
       {R"({"Kind": "bound-api-gateway", "Name": "gw"})",
        "Permission denied: only writeable by controller"}}));
  CHECK(refusal(json) == wrong);
}

TEST_CASE("A header is matched in one way, of those that a route or a permission has", "[config]") {
  const auto route = [](const std::string& ways) {
    return refusal(
        R"({"Kind": "service-router", "Name": "s", "Routes": [{"Match": {"HTTP": {"Header": [{"Name": "x", )" +
        ways + "}]}}}]}");
  };
  const auto permission = [](const std::string& ways) {
    return refusal(R"({"Kind": "service-intentions", "Name": "s", "Sources": [{"Name": "a", "Permissions": [
                       {"Action": "allow", "HTTP": {"Header": [{"Name": "x", )" +
                   ways + "}]}}]}]}");
  };
  CHECK(route(R"("Exact": "1")") == "");
  CHECK_THAT(route(R"("Exact": "1", "Regex": "2")"), Catch::Contains("only contain one of"));
  CHECK(permission(R"("Contains": "1")") == "");
  CHECK_THAT(permission(R"("Contains": "1", "Regex": "2")"), Catch::Contains("only contain one of"));
}

TEST_CASE("A configuration entry holds nothing that Consul's servers could not apply", "[config]") {
  const auto shows = [](std::string_view json, std::string_view part) {
    return codec::to_json(*test::config_entry(json)).find(part) != std::string::npos;
  };
  CHECK(shows(R"({"Kind": "service-router", "Name": "s",
                  "Routes": [{"Destination": {"NumRetries": -1, "RetryOnStatusCodes": [-2]}}]})",
              R"("NumRetries":4294967295,"RetryOnStatusCodes":[4294967294])"));
  CHECK(shows(R"({"Kind": "proxy-defaults", "Config": [{"b": 1, "a": 1}, {"b": 2}]})",
              R"("Config":{"a":1,"b":2})"));
  const auto [json, wrong] = GENERATE(table<std::string_view, std::string_view>(
      {{R"({"Kind": "proxy-defaults", "Config": [1]})", "Config must be a map"},
       {R"({"Kind": "proxy-defaults", "EnvoyExtensions": [{"Name": "builtin/lua", "Arguments": 7}]})",
        "Arguments must be a map"},
       {R"({"Kind": "service-defaults", "Name": "s",
            "UpstreamConfig": {"Defaults": {"PassiveHealthCheck": {"MaxEjectionPercent": -1}}}})",
        "must be a percentage"},
       {R"({"Kind": "service-resolver", "Name": "s",
            "LoadBalancer": {"Policy": "ring_hash", "RingHashConfig": {"MinimumRingSize": -1}}})",
        "cannot be negative"},
       {R"({"Kind": "terminating-gateway"})", "serviceName is required"}}));
  CHECK(refusal(json).find(wrong) != std::string::npos);
}

TEST_CASE("An intention with an empty list of permissions has none", "[config]") {
  Intention intention;
  intention.permissions.json = "[]";
  const auto change = to_change(intention, IntentionVerb::kCreate);
  REQUIRE(change.ok());
  CHECK_FALSE(Part(source_shape(), &change->value).has("Permissions"));
}

TEST_CASE("A configuration entry has the hash that Consul shows for it", "[config]") {
  const auto hash = [](std::string_view json) { return hash_of(test::config_entry(json)->root()); };
  CHECK(hash(R"({"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http","a":[true,1.5]}})") ==
        6934211018376897876U);
  CHECK(
      hash(
          R"({"Kind":"service-defaults","Name":"c","UpstreamConfig":{"Defaults":{"PassiveHealthCheck":{}}}})") ==
      341030925360825907U);
  CHECK(
      hash(
          R"({"Kind":"service-resolver","Name":"a","Subsets":{"x":{}},"Meta":{"k":"v"},"ConnectTimeout":"1s"})") ==
      16366659196932057628U);
  CHECK(
      hash(
          R"({"Kind":"service-splitter","Name":"a","Splits":[{"Weight":90.5},{"Weight":9.5,"Service":"b"}]})") ==
      12475216849337178682U);
  CHECK(
      hash(
          R"({"Kind":"service-router","Name":"a","Routes":[{"Destination":{"RetryOnStatusCodes":[500]}}]})") ==
      12788092867783954481U);
  CHECK(hash(R"({"Kind":"service-intentions","Name":"a","Sources":[{"Name":"b","Action":"allow"}]})") ==
        15830227009124893403U);
  CHECK(hash(R"({"Kind":"mesh"})") == 11401189969461522251U);
}

TEST_CASE("Configuration entries of all kinds survive the log", "[config]") {
  const std::string_view json = GENERATE(
      R"({"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http", "n": 1, "deep": {"a": [1, "x"]}}})",
      R"({"Kind": "service-resolver", "Name": "web", "ConnectTimeout": "15s", "Subsets": {"v1": {"Filter": "a == b"}}})",
      R"({"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 99.5}, {"Weight": 0.5, "Service": "b"}]})",
      R"({"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "api", "Action": "allow"}]})",
      R"({"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "a", "Action": "deny", "Permissions": []}]})",
      R"({"Kind": "mesh", "TransparentProxy": {"MeshDestinationsOnly": true}})",
      R"({"Kind": "tcp-route", "Name": "t", "Parents": [{"Kind": "api-gateway", "Name": "g"}], "Services": [{"Name": "a"}]})");
  const auto entry = test::config_entry(json);
  const std::string logged = encode(ConfigEntryCommand{ConfigVerb::kSetIfIndex, entry});
  std::vector<std::string> ignored;
  const auto decoded = decode_command(logged, &ignored);
  INFO(decoded.status().to_string());
  REQUIRE(decoded.ok());
  const auto& command = std::get<ConfigEntryCommand>(*decoded);
  CHECK(command.verb == ConfigVerb::kSetIfIndex);
  CHECK(codec::to_json(*command.entry) == codec::to_json(*entry));
  CHECK(command.entry->same_content(*entry));  // so that writing the same again changes nothing
  CHECK(ignored.empty());
}

TEST_CASE("Entries from Consul's log are shown as its servers show them", "[config]") {
  const auto shown = [](std::string_view kind, std::string_view json) {
    auto tree = codec::parse_json(json);
    std::vector<std::string> unknown;
    const auto entry = restore_config_entry(kind, tree->root(), unknown);
    REQUIRE(entry.ok());
    return codec::to_json(*entry);
  };
  CHECK_THAT(shown(kServiceSplitter, R"({"Name": "web", "Splits": [{"Weight": 33.330001831054688}]})"),
             Catch::Contains(R"("Weight":33.33})"));
  CHECK_THAT(shown(kBoundApiGateway, R"({"Name": "gw", "Services": null})"),
             Catch::Contains(R"("Services":{})"));
}

TEST_CASE("Resolvers with Enterprise fields and routes to unnamed services are refused") {
  const auto error_of = [](const std::string& kind, const std::string& fields) {
    return model::parse_config_entry(R"({"Name":"a","Kind":")" + kind + "\"," + fields + "}")
        .status()
        .message();
  };
  for (const char* fields :
       {R"("Failover":{"*":{"Service":"b","Policy":{"Mode":"sequential"}}})",
        R"("Failover":{"*":{"SamenessGroup":"g"}})", R"("Failover":{"*":{"Targets":[{"Partition":"p"}]}})",
        R"("Redirect":{"Service":"b","Namespace":"n"})"})
    CHECK_THAT(error_of("service-resolver", fields), Catch::EndsWith("requires Consul Enterprise"));
  CHECK_THAT(error_of("http-route", R"("Rules":[{"Services":[{}]}])"), Catch::EndsWith("no Name"));
  CHECK_THAT(error_of("tcp-route", R"("Services":[{}])"), Catch::EndsWith("no Name"));
}

}  // namespace
}  // namespace discovery::model
