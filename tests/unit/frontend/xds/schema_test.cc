#include "lib/frontend/xds/schema.h"

#include <catch2/catch.hpp>

#include "lib/foundation/codec/protobuf.h"
#include "lib/frontend/xds/messages.h"
#include "lib/frontend/xds/resource.h"

namespace discovery::xds {
namespace {

std::string nested(unsigned number, const std::string& content) {
  std::string bytes;
  codec::ProtobufWriter(bytes).bytes(number, content);
  return bytes;
}

/// The bytes, or the error.
std::string encoded_cluster(const std::string& json) {
  const Result<std::string> bytes = Schema().encode(kTypeUrls[kClusters], json);
  return bytes.ok() ? *bytes : bytes.status().message();
}

std::string encoded_any(const std::string& json) {
  return encoded_cluster(R"({"transport_socket":{"typed_config":)" + json + "}}");
}

std::string expected_any(const std::string& type, const std::string& value) {
  return nested(24, nested(3, nested(1, "type.googleapis.com/" + type) + nested(2, value)));
}

TEST_CASE("an empty message is not an absent one", "[xds]") {
  CHECK(encoded_cluster(R"({"name":"a","outlierDetection":{},"metadata":null})") ==
        nested(1, "a") + nested(19, ""));
  CHECK(encoded_cluster(R"({"type":"STATIC"})") == std::string("\x10\0", 2));
  const std::string rbac = "envoy.extensions.filters.network.rbac.v3.RBAC";
  CHECK(encoded_any(R"({"rules":{},"@type":"type.googleapis.com/)" + rbac + "\"}") ==
        expected_any(rbac, nested(1, "")));
}

TEST_CASE("an unknown extension becomes a TypedStruct", "[xds]") {
  const std::string members = R"("a":[1.5,"x",[true],[]],"b":{"@type":"t/inner","c":{}},"d":null})";
  CHECK(encoded_any(R"({"@type":"t/own.Filter",)" + members) ==
        expected_any("xds.type.v3.TypedStruct",
                     nested(1, "t/own.Filter") + nested(2, codec::to_protobuf_struct("{" + members))));
}

TEST_CASE("a mistake in JSON is named", "[xds]") {
  using Catch::Matchers::StartsWith;
  CHECK(encoded_cluster(R"({"filters":[{},{"nme":1}]})") ==
        "filters[1].nme: unknown field of envoy.config.cluster.v3.Filter");
  CHECK_THAT(encoded_any(R"({"@type":"t/envoy.extensions.filters.http.lua.v3.Lua","code":""})"),
             StartsWith("transport_socket.typed_config.code: unknown field"));
  CHECK(encoded_any(R"({"a":1})") == R"(transport_socket.typed_config: "@type" is missing)");
  CHECK(encoded_cluster(R"({"lb_policy":1,"lbPolicy":2})") == "lbPolicy: the field is set twice");
  CHECK(encoded_cluster(R"({"filters":{}})") == "filters: expected an array");
  for (const std::string field : {"lb_policy", "connect_timeout", "respect_dns_ttl"})
    CHECK(encoded_cluster("{\"" + field + R"(":"wrong"})").find(field) != std::string::npos);
}

TEST_CASE("a client's error is reported without the resource that it quotes", "[xds]") {
  for (const std::string error : {"name: a\nkey: SECRET\n: Proto constraint validation failed (why)",
                                  "Proto constraint validation failed (why)\nkey: SECRET"}) {
    const std::string message = nested(2, "a type") + nested(7, nested(2, error));
    CHECK(decode_request(Protocol::kDelta, message)->error == "Proto constraint validation failed (why)");
  }
}

TEST_CASE("an override is checked against Envoy's fields and constraints", "[xds]") {
  const Schema schema;
  const auto cluster = [&](const std::string& json) {
    return schema.check_override("envoy.config.cluster.v3.Cluster", json).message();
  };
  const auto listener = [&](const std::string& config) {
    return schema
        .check_override(
            "envoy.config.listener.v3.Listener",
            R"({"address":{"pipe":{"path":"a"}},"filter_chains":[{"filters":[{"name":"f","typed_config":)" +
                config + "}]}]}")
        .message();
  };
  CHECK(cluster(R"({"@type":"type.googleapis.com/envoy.config.cluster.v3.Cluster","connectTimeout":"1s"})")
            .empty());
  CHECK_THAT(cluster(R"({"@type":"type.googleapis.com/envoy.api.v2.Cluster"})"),
             Catch::StartsWith("@type: must be"));
  CHECK_THAT(cluster(R"({"conect_timeout":"1s"})"), Catch::StartsWith("conect_timeout: unknown field"));
  CHECK(cluster(R"({"connect_timeout":"0s"})") == "connect_timeout: must be greater than 0");
  CHECK(cluster(R"({"outlier_detection":{"max_ejection_percent":"101"}})") ==
        "outlier_detection.max_ejection_percent: must be at most 100");
  CHECK(cluster(R"({"load_assignment":{}})") == "load_assignment.cluster_name: is required");
  CHECK(cluster(R"({"type":"EDS"})") == "eds_cluster_config.eds_config: is required with the type EDS");
  CHECK(schema.check_override("envoy.config.listener.v3.Listener", R"({"name":"a"})").message() ==
        "address: is required");
  CHECK(cluster(R"({"lb_policy":99})") == "lb_policy: is not a value of LbPolicy");
  const auto route = [&](const std::string& match) {
    return listener(
        R"({"@type":"type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.)"
        R"(HttpConnectionManager","stat_prefix":"a","route_config":{"virtual_hosts":[{"name":"a",)"
        R"("domains":["*"],"routes":[{"route":{"cluster":"a"},"match":)" +
        match + "}]}]}}");
  };
  CHECK(route(R"({"prefix":"/"})").empty());
  CHECK_THAT(route(R"({"safe_regex":{"regex":"*.js"}})"), Catch::Contains("regex: is not an RE2 expression"));

  const std::string tcp =
      R"({"@type":"type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy")";
  CHECK(listener(tcp + R"(,"stat_prefix":"a","cluster":"b"})").empty());
  CHECK(listener(tcp + R"(,"cluster":"b"})") ==
        "filter_chains[0].filters[0].typed_config.stat_prefix: is required");
  CHECK_THAT(listener(tcp + R"(,"stat_prefix":"a"})"),
             Catch::EndsWith("cluster or weighted_clusters: is required"));
  CHECK(listener(R"({"@type":"type.googleapis.com/an.Extension","anything":1})").empty());
}

}  // namespace
}  // namespace discovery::xds
