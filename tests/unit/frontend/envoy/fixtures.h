#pragma once

/// \file
/// Snapshots that together use the features of the Envoy generator. See envoy_fixtures().

#include <map>
#include <string>

#include "lib/foundation/base/encoding.h"
#include "lib/frontend/envoy/json.h"
#include "tests/unit/frontend/envoy/snapshots.h"

namespace discovery::test {

/// "local" has a symmetric key, and "anonymous" the same without an issuer; "remote" fetches its keys.
inline void add_jwt_providers(SnapshotBuilder& b) {
  const std::string keys = R"("JSONWebKeySet":{"Local":{"JWKS":")" +
                           base::encode_base64(R"({"keys":[{"kty":"oct","alg":"HS256","k":"c2VjcmV0"}]})") +
                           "\"}}}";
  b.entries(
      {R"({"Kind":"jwt-provider","Name":"local","Issuer":"local",)" + keys,
       R"({"Kind":"jwt-provider","Name":"anonymous","Locations":[{"Header":{"Name":"x-anon"}}],)" + keys,
       R"({"Kind":"jwt-provider","Name":"remote","Issuer":"remote","Audiences":["web"],
      "Locations":[{"Header":{"Name":"x-jwt","ValuePrefix":"T ","Forward":true}},
                   {"QueryParam":{"Name":"jwt"}},{"Cookie":{"Name":"jwt"}}],
      "Forwarding":{"HeaderName":"x-claims","PadForwardPayloadHeader":true},"CacheConfig":{"Size":10},
      "JSONWebKeySet":{"Remote":{"URI":"https://localhost:8443/keys","RequestTimeoutMs":500,"UseSNI":true,
        "CacheDuration":"1m","FetchAsynchronously":true,
        "RetryPolicy":{"NumRetries":2,"RetryPolicyBackOff":{"BaseInterval":"1s","MaxInterval":"2s"}},
        "JWKSCluster":{"ConnectTimeout":"1s","TLSCertificates":{"TrustedCA":{"InlineString":"-----BEGIN CERTIFICATE-----"}}}}}})"});
}

inline SnapshotBuilder tcp_sidecar() {
  SnapshotBuilder b;
  b.entries({R"({"Kind":"mesh","TLS":{"Incoming":{"TLSMinVersion":"TLSv1_3"},
      "Outgoing":{"CipherSuites":["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"]}}})",
             R"({"Kind":"service-intentions","Name":"web","Sources":[{"Name":"a.b","Action":"allow"},
      {"Name":"*","Action":"deny"}]})",
             R"({"Kind":"service-defaults","Name":"legacy","ExternalSNI":"legacy.test"})",
             R"({"Kind":"service-defaults","Name":"far","MeshGateway":{"Mode":"remote"}})",
             R"({"Kind":"service-resolver","Name":"far",
      "LoadBalancer":{"Policy":"least_request","LeastRequestConfig":{"ChoiceCount":3}},
      "Failover":{"*":{"Targets":[{"Datacenter":"dc2"},{"Peer":"other"}]}}})"});
  b.proxy.config.json = R"({"bind_port":"21001","max_inbound_connections":7.0,"local_connect_timeout_ms":1500,
      "BalanceInboundConnections":"exact_balance","xds_fetch_timeout_ms":0})";
  b.proxy.local_service_socket_path = "app.sock";
  b.proxy.access_logs = {true, false, "file", "access.log", "", "%START_TIME%"};
  b.upstream("db", 9001, R"({"limits":[{"max_connections":"5","MaxPendingRequests":0,
      "max_concurrent_requests":9}],"passive_health_check":{"interval":"2s","max_failures":3,
      "EnforcingConsecutive5xx":0,"BaseEjectionTime":1000000,"max_ejection_percent":50,
      "ConsecutiveGatewayFailure":2,"EnforcingConsecutiveGatewayFailure":100}})");
  b.instance(b.of("db"), "127.0.0.2").weights = {500, 1};
  b.instance(b.of("db"), "127.0.0.3", "warning").weights = {5, 2};
  b.instance(b.of("db"), "127.0.0.4", "critical");
  b.instance(b.of("db"), "localhost");
  b.upstream("far", 9002);
  b.instance(b.gateways("dc2"), "127.0.0.5").tagged_addresses["wan"] = {"127.0.0.6", 443};
  model::Upstream& legacy = b.upstream("legacy").definition;
  legacy.local_bind_socket_path = "legacy.sock";
  legacy.local_bind_socket_mode = "0640";
  b.bare_upstream("db", 9003).definition.destination_peer = "other";
  return b;
}

inline SnapshotBuilder http_sidecar() {
  SnapshotBuilder b;
  b.protocol("http");
  b.proxy.config.json = R"({"protocol":"HTTP","local_request_timeout_ms":0,"local_idle_timeout_ms":9000,
      "max_request_headers_kb":96})";
  b.proxy.access_logs.enabled = true;
  b.proxy.expose.paths = {{21500, "/health", 8080, "", true}, {21501, "/x.Y/Z", 8081, "http2", false}};
  add_jwt_providers(b);
  b.entries({R"({"Kind":"mesh","ValidateClusters":true,"HTTP":{"Incoming":{"RequestNormalization":{
      "MergeSlashes":true,"PathWithEscapedSlashesAction":"REJECT_REQUEST",
      "HeadersWithUnderscoresAction":"DROP_HEADER"}}}})",
             R"({"Kind":"service-intentions","Name":"web","Sources":[{"Name":"api","Permissions":[
      {"Action":"deny","HTTP":{"PathPrefix":"/admin"}},
      {"Action":"allow","HTTP":{"PathExact":"/jwt"},"JWT":{"Providers":[{"Name":"remote"},{"Name":"anonymous"},
        {"Name":"local","VerifyClaims":[{"Path":["role"],"Value":"admin"}]}]}},
      {"Action":"deny","HTTP":{"PathRegex":"/v[0-9]","Methods":["GET","PUT"],"Header":[
        {"Name":"a","Contains":"x","IgnoreCase":true},{"Name":"b","Present":true,"Invert":true}]}}]}]})",
             R"({"Kind":"service-resolver","Name":"api","Subsets":{"v1":{"OnlyPassing":true},"v2":{}},
      "LoadBalancer":{"Policy":"ring_hash","RingHashConfig":{"MaximumRingSize":512},"HashPolicies":[
        {"Field":"header","FieldValue":"user","Terminal":true},{"SourceIP":true},
        {"Field":"cookie","FieldValue":"id","CookieConfig":{"Session":true,"Path":"/"}},
        {"Field":"query_parameter","FieldValue":"id"}]}})",
             R"({"Kind":"service-splitter","Name":"api","Splits":[{"Weight":33.33,"ServiceSubset":"v1",
      "RequestHeaders":{"Set":{"x-leg":"\"1\""}}},{"Weight":66.67,"ServiceSubset":"v2"}]})",
             R"({"Kind":"service-router","Name":"api","Routes":[{"Match":{"HTTP":{"PathPrefix":"/shop",
      "CaseInsensitive":true,"Methods":["GET"],"Header":[{"Name":"a","Suffix":"z"}],
      "QueryParam":[{"Name":"q","Regex":"\\d+"},{"Name":"p","Present":true}]}},
      "Destination":{"Service":"shop","PrefixRewrite":"/","RequestTimeout":"2s","IdleTimeout":"3s",
        "NumRetries":2,"RetryOn":["reset"],"RetryOnConnectFailure":true,"RetryOnStatusCodes":[503],
        "ResponseHeaders":{"Add":{"x-via":"mesh"},"Remove":["server"]}}}]})"});
  b.upstream("shop", 9002, R"({"limits":{"max_connections":4}})");
  b.upstream("api", 9001);
  b.instance(b.of("api"), "127.0.0.2", "warning");
  return b;
}

inline SnapshotBuilder grpc_sidecar() {
  SnapshotBuilder b;
  b.protocol("grpc");
  b.proxy.access_logs = {true, true, "stderr", "", R"({"at":"%START_TIME%"})", ""};
  b.upstream("api", 9001);
  proxycfg::Upstream& query =
      b.bare_upstream("near", 9002, R"({"protocol":"http2","connect_timeout_ms":250})");
  query.definition.destination_type = "prepared_query";
  query.targets[""] = b.list({SnapshotBuilder::Source::kPreparedQuery, "near", "dc1"});
  b.instance(query.targets[""], "127.0.0.2").name = "db";
  return b;
}

inline SnapshotBuilder overridden_sidecar() {
  const std::string type = R"("@type":"type.googleapis.com/envoy.)";
  const std::string manager =
      type + "extensions.filters.network.http_connection_manager.v3.HttpConnectionManager";
  const std::string tcp =
      R"({"filters":[{"name":"tcp","typedConfig":{)" + type +
      R"(extensions.filters.network.tcp_proxy.v3.TcpProxy","statPrefix":"own","cluster":"own_app"}}]})";
  const std::string listener = "{" + type + R"(config.listener.v3.Listener","name":"own_public",
      "address":{"socketAddress":{"address":"127.0.0.1","portValue":21000}},"defaultFilterChain":)" +
                               tcp + R"(,
      "filterChains":[{"transportSocket":{"name":"raw_buffer"},"filters":[{"name":"http","typedConfig":{)" +
                               manager + R"(",
      "statPrefix":"own","routeConfig":{},"httpFilters":[{"name":"router","typedConfig":{)" +
                               type + R"(extensions.filters.http.router.v3.Router"}}]}}]}]})";
  SnapshotBuilder b;
  b.protocol("http");
  b.proxy.config.json =
      envoy::Json{
          {"protocol", "http"},
          {"envoy_public_listener_json", listener},
          {"envoy_local_cluster_json", R"({"name":"own_app","connectTimeout":"9s"})"},
          {"envoy_listener_tracing_json", "{" + manager + R"(.Tracing","randomSampling":{"value":50}})"}}
          .text();
  const std::string cluster = R"({"name":"own_db","type":"EDS","edsClusterConfig":{"edsConfig":{"ads":{}}}})";
  b.upstream("db", 9001, envoy::Json{{"envoy_cluster_json", cluster}}.text());
  b.instance(b.of("db"), "127.0.0.2");
  const std::string outbound = R"({"address":{"pipe":{"path":"own.sock"}},"filter_chains":[)" + tcp + "]}";
  b.upstream("api", 9002, envoy::Json{{"envoy_listener_json", outbound}}.text());
  return b;
}

inline SnapshotBuilder transparent_sidecar() {
  SnapshotBuilder b;
  b.proxy.mode = "transparent";
  b.config.permissive_mtls = true;
  b.entries(
      {R"({"Kind":"service-defaults","Name":"db","TransparentProxy":{"DialedDirectly":true}})",
       R"({"Kind":"service-defaults","Name":"bank",
      "Destination":{"Addresses":["bank.test","192.0.2.9"],"Port":443}})",
       R"({"Kind":"service-defaults","Name":"mail","Destination":{"Addresses":["mail.test"],"Port":993}})",
       R"({"Kind":"service-defaults","Name":"news","Protocol":"http",
      "Destination":{"Addresses":["news.test"],"Port":80}})"});
  b.upstream("db");
  b.upstream("api");
  b.instance(b.of("db"), "127.0.0.2").tagged_addresses["virtual"] = {"192.0.2.7", 80};
  b.instance(b.of("db"), "127.0.0.3").tagged_addresses["virtual"] = {"240.0.0.2", 80};
  for (const char* name : {"bank", "mail", "news"}) b.config.destinations[name] = b.of(name);
  return b;
}

inline SnapshotBuilder ingress_gateway() {
  SnapshotBuilder b(model::kIngressGateway, "edge");
  b.protocol("http");
  b.entries({R"({"Kind":"service-defaults","Name":"db","Protocol":"tcp"})",
             R"({"Kind":"ingress-gateway","Name":"edge","TLS":{"TLSMinVersion":"TLSv1_2"},
      "Defaults":{"MaxConnections":10,"MaxPendingRequests":20,"PassiveHealthCheck":{"MaxFailures":4}},
      "Listeners":[{"Port":8001,"Protocol":"tcp","TLS":{"Enabled":true},"Services":[{"Name":"db"}]},
        {"Port":8002,"Protocol":"http","Services":[{"Name":"*"}]},
        {"Port":8003,"Protocol":"http","TLS":{"SDS":{"ClusterName":"sds","CertResource":"any"}},"Services":[
          {"Name":"api","Hosts":["api.test"],"MaxConnections":3,"RequestHeaders":{"Add":{"x-via":"edge"}}},
          {"Name":"shop","Hosts":["shop.test"],"TLS":{"SDS":{"CertResource":"shop"}}}]}]})"});
  b.ingress("db", 8001);
  b.ingress("web", 8002);
  b.ingress("api", 8003);
  b.ingress("shop", 8003);
  return b;
}

inline SnapshotBuilder api_gateway() {
  SnapshotBuilder b(model::kApiGateway, "front");
  b.protocol("http");
  add_jwt_providers(b);
  b.certificate("one", "one.test");
  b.certificate("two", "*.two.test");
  b.entries(
      {R"({"Kind":"service-defaults","Name":"db","Protocol":"tcp"})",
       R"({"Kind":"service-splitter","Name":"shop","Splits":[{"Weight":20},{"Weight":80,"Service":"new"}]})",
       R"({"Kind":"api-gateway","Name":"front","Listeners":[{"Name":"web","Port":8001,"Protocol":"http"},
      {"Name":"sql","Port":8002,"Protocol":"tcp","TLS":{"MinVersion":"TLSv1_3","Certificates":[
        {"Kind":"inline-certificate","Name":"one"},{"Kind":"inline-certificate","Name":"two"}]}}]})",
       R"({"Kind":"tcp-route","Name":"sql","Parents":[{"Kind":"api-gateway","Name":"front"}],
      "Services":[{"Name":"db"}]})",
       R"({"Kind":"http-route","Name":"main","Parents":[{"Kind":"api-gateway","Name":"front"}],"Rules":[
      {"Services":[{"Name":"api","Filters":{"Headers":[{"Add":{"x-leg":"api"}}]}},{"Name":"shop","Weight":3}]},
      {"Matches":[{"Path":{"Match":"prefix","Value":"/private"}},
         {"Method":"PUT","Headers":[{"Match":"present","Name":"a"}],
          "Query":[{"Match":"exact","Name":"q","Value":"1"}]}],
       "Filters":{"URLRewrite":{"Path":"/p"},"RetryFilter":{"NumRetries":2,"RetryOn":["5xx"]},
         "TimeoutFilter":{"RequestTimeout":"4s"},"JWT":{"Providers":[{"Name":"local"}]}},
       "ResponseFilters":{"Headers":[{"Set":{"x-via":"front"}}]},"Services":[{"Name":"api"}]}]})"});
  b.bind_routes();
  for (const char* name : {"api", "db", "shop"}) b.upstream(name);
  return b;
}

inline SnapshotBuilder terminating_gateway() {
  SnapshotBuilder b(model::kTerminatingGateway, "exit");
  b.proxy.config.json = R"({"envoy_dns_discovery_type":"STRICT_DNS"})";
  b.entries(
      {R"({"Kind":"service-defaults","Name":"api","Protocol":"http2"})",
       R"({"Kind":"service-resolver","Name":"api","DefaultSubset":"v1","Subsets":{"v1":{}},
      "RequestTimeout":"7s","LoadBalancer":{"Policy":"maglev"}})",
       R"({"Kind":"service-defaults","Name":"bank","Destination":{"Addresses":["127.0.0.9"],"Port":443}})"});
  b.link("api", {"", "v1"});
  b.instance(b.config.linked_services["api"].subsets["v1"], "127.0.0.2");
  b.link("bank", {});
  model::GatewayService& db = b.link("db");
  db.ca_file = "ca.pem";
  db.cert_file = "client.pem";
  db.key_file = "key.pem";
  db.sni = "db.test";
  b.instance(b.of("db"), "down.test", "critical");
  b.instance(b.of("db"), "localhost");
  return b;
}

inline SnapshotBuilder mesh_gateway() {
  SnapshotBuilder b(proxycfg::kMeshGateway, "gateway");
  b.proxy.config.json = R"({"envoy_mesh_gateway_bind_tagged_addresses":"true","connect_timeout_ms":2000,
      "envoy_gateway_bind_addresses":[{"extra":[{"Address":"127.0.0.8","Port":"8443"}]}],
      "envoy_gateway_remote_tcp_enable_keepalive":1,"envoy_gateway_remote_tcp_keepalive_time":60,
      "envoy_gateway_remote_tcp_keepalive_interval":5,"envoy_gateway_remote_tcp_keepalive_probes":3})";
  b.service.tagged_addresses = {{"lan", {"127.0.0.1", 21000}}, {"wan", {"127.0.0.7", 8443}}};
  b.link("db");
  b.instance(b.of("db"), "127.0.0.2");
  for (const char* name : {"dc2", "dc3"}) b.config.remote_gateways[name] = b.gateways(name);
  b.instance(b.gateways("dc3"), "localhost");
  return b;
}

inline SnapshotBuilder grpc_client() {
  SnapshotBuilder b("");
  b.config.consumer = proxycfg::Consumer::kGrpcClient;
  b.config.identities.clear();
  b.protocol("grpc");
  b.entries({R"({"Kind":"service-resolver","Name":"down","RequestTimeout":"3s",
      "Failover":{"*":{"Targets":[{"Service":"spare"},{"Service":"api"}]}}})",
             R"({"Kind":"service-resolver","Name":"sticky","LoadBalancer":{"Policy":"maglev",
      "HashPolicies":[{"Field":"header","FieldValue":"user"}]}})",
             R"({"Kind":"service-splitter","Name":"split","Splits":[{"Weight":25,"Service":"sticky"},
      {"Weight":75,"Service":"spare"}]})",
             R"({"Kind":"service-router","Name":"split","Routes":[{"Match":{"HTTP":{"PathPrefix":"/x.Y/",
      "Methods":["POST"],"Header":[{"Name":"to","Exact":"api"}]}},
      "Destination":{"Service":"api","NumRetries":2,"RetryOn":["unavailable"]}}]})"});
  for (const char* name : {"api", "down", "split"}) b.upstream(name);
  b.bare_upstream("hidden", 0);
  b.instance(b.of("api"), "127.0.0.2").weights.passing = 6;
  for (const char* address : {"127.0.0.3", "127.0.0.4", "127.0.0.4"}) b.instance(b.of("api"), address);
  b.instance(b.of("down"), "127.0.0.5", "critical");
  b.instance(b.of("spare"), "127.0.0.6");
  b.instance(b.of("sticky"), "127.0.0.7");
  return b;
}

/// All of the above, by name.
inline std::map<std::string, proxycfg::Snapshot> envoy_fixtures() {
  return {{"tcp", tcp_sidecar().build()},
          {"http", http_sidecar().build()},
          {"grpc", grpc_sidecar().build()},
          {"overrides", overridden_sidecar().build()},
          {"transparent", transparent_sidecar().build()},
          {"ingress", ingress_gateway().build()},
          {"api", api_gateway().build()},
          {"terminating", terminating_gateway().build()},
          {"mesh", mesh_gateway().build()},
          {"grpc-client", grpc_client().build()}};
}

}  // namespace discovery::test
