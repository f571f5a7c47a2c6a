#include <catch2/catch.hpp>

#include "lib/model/mesh/public_grpc.h"
#include "lib/net/grpc/request_handler.h"
#include "tests/unit/frontend/dataplane/simulated_server.h"

namespace discovery::dataplane::testing {
namespace {

using Stream = SimulatedServer::Stream;
using grpc::StatusCode;
using model::public_grpc::kLogin;
using model::public_grpc::kLogout;
using model::public_grpc::kSign;

constexpr const char* kFeatures =
    "/hashicorp.consul.dataplane.DataplaneService/GetSupportedDataplaneFeatures";
constexpr const char* kBootstrap = "/hashicorp.consul.dataplane.DataplaneService/GetEnvoyBootstrapParams";
constexpr const char* kServers = "/hashicorp.consul.serverdiscovery.ServerDiscoveryService/WatchServers";
constexpr const char* kRoots = "/hashicorp.consul.connectca.ConnectCAService/WatchRoots";
constexpr const char* kAds =
    "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources";
const std::string kWebToken = "00000000-0000-4000-8000-00000000000a";
const std::string kWebAccessor = "00000000-0000-4000-8000-00000000000b";

StatusCode status(const Stream& stream) {
  REQUIRE(stream.fields.contains("grpc-status"));
  return static_cast<StatusCode>(std::stoi(stream.fields.at("grpc-status")));
}
bool has(const Stream& stream, std::string_view text) {
  return stream.received.find(text) != std::string::npos;
}

/// Asks for A records over "UDP".
std::string dns_request(std::initializer_list<std::string> labels) {
  std::string query("\0\1\1\0\0\1\0\0\0\0\0\0", 12);
  for (const std::string& label : labels) query += static_cast<char>(label.size()) + label;
  std::string request = message({{1, query.append("\0\0\1\0\1", 5)}});
  codec::ProtobufWriter(request).number(2, 2);
  return request;
}

struct RunningServer : SimulatedServer {
  RunningServer() {
    REQUIRE(start());
    REQUIRE(write("/v1/acl/token", R"({"ServiceIdentities": [{"ServiceName": "web"}], "SecretID": ")" +
                                       kWebToken + R"(", "AccessorID": ")" + kWebAccessor + "\"}"));
  }
  /// An xDS stream of the proxy "p".
  Stream& watch_listeners(const std::string& token = kWebToken) {
    Stream& stream = open(kAds, token);
    const std::string node = message({{1, "p"}, {3, codec::to_protobuf_struct(R"({"node_name": "pods"})")}});
    client->send(
        stream,
        grpc::frame(message({{1, node}, {2, "type.googleapis.com/envoy.config.listener.v3.Listener"}})));
    run();
    return stream;
  }
};

TEST_CASE_METHOD(RunningServer, "reads need a valid token", "[dataplane]") {
  for (const char* path : {kFeatures, kServers, kRoots}) {
    CAPTURE(path);
    CHECK(status(call(path, {}, "")) == StatusCode::kUnauthenticated);
    CHECK(status(call(path, {}, "unknown")) == StatusCode::kUnauthenticated);
    CHECK(call(path, {}, kWebToken).received.size() > grpc::Prefix::kBytes);
  }
  const std::string proxy = message({{2, "pods"}, {3, "p"}});
  CHECK(status(call(kBootstrap, proxy, "")) == StatusCode::kPermissionDenied);
  CHECK(has(call(kBootstrap, proxy, kWebToken), message({{2, "web"}})));
}

TEST_CASE_METHOD(RunningServer, "bad requests are refused", "[dataplane]") {
  for (const std::string_view path : {kLogin, kLogout, kSign, kDns, std::string_view(kBootstrap)}) {
    CAPTURE(path);
    CHECK(status(call(path, "")) == StatusCode::kInvalidArgument);
    CHECK(status(call(path, "\xff")) == StatusCode::kInvalidArgument);
  }
  CHECK(status(call(kBootstrap, message({{2, "nowhere"}, {3, "p"}}))) == StatusCode::kNotFound);
  CHECK(status(call(kBootstrap, message({{2, "pods"}, {3, "p"}, {5, "team"}}))) ==
        StatusCode::kInvalidArgument);
  CHECK(status(call(kFeatures, message({{9, std::string(grpc::RequestHandler::kMaxBytes, 'x')}}))) ==
        StatusCode::kInvalidArgument);
  Stream &silent = open(kServers), &empty = open(kServers), &twice = open(kServers);
  client->send(empty, "", true);
  client->send(twice, grpc::frame("") + grpc::frame(""));
  run(11);
  CHECK(status(silent) == StatusCode::kDeadlineExceeded);
  CHECK(status(empty) == StatusCode::kInvalidArgument);
  CHECK(status(twice) == StatusCode::kInvalidArgument);
}

TEST_CASE_METHOD(RunningServer, "streams send only changes, and end with their token", "[dataplane]") {
  Stream &servers = call(kServers, {}, kWebToken), &roots = call(kRoots, {}, kWebToken),
         &ads = watch_listeners();
  run(60);
  CHECK(has(servers, message({{2, machine.address()}})));
  CHECK(grpc::only_message(servers.received));
  CHECK(grpc::only_message(roots.received));
  roots.received.clear();
  REQUIRE(write("/v1/connect/ca/configuration",
                R"({"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}})"));
  CHECK(has(roots, "BEGIN CERTIFICATE"));
  REQUIRE(write("/v1/acl/token/" + kWebAccessor, "", "DELETE"));
  CHECK(status(servers) == StatusCode::kUnauthenticated);
  CHECK(status(roots) == StatusCode::kUnauthenticated);
  run(30);
  CHECK(status(ads) == StatusCode::kUnauthenticated);
}

TEST_CASE_METHOD(RunningServer, "a catalog proxy waits for its registration and needs service:write",
                 "[dataplane]") {
  const Stream& anonymous = watch_listeners("");
  CHECK(status(anonymous) == StatusCode::kPermissionDenied);
  CHECK(anonymous.received.empty());
  REQUIRE(write("/v1/catalog/deregister", R"({"Node": "pods"})"));
  const Stream& ads = watch_listeners();
  CHECK(ads.received.empty());
  REQUIRE(register_proxy("web", 20001));
  CHECK(has(ads, ":20001"));
  REQUIRE(register_proxy("db", 20002));
  run(10);  // its listeners are withdrawn first
  CHECK(status(ads) == StatusCode::kPermissionDenied);
  CHECK_FALSE(has(ads, ":20002"));
}

TEST_CASE_METHOD(RunningServer, "either side may go away while streams are open", "[dataplane]") {
  for (const Stream* stream : {&call(kServers), &call(kRoots), &watch_listeners()}) client->cancel(*stream);
  REQUIRE(register_proxy("web", 20001));
  for (const Stream* stream : {&call(kServers), &call(kRoots), &watch_listeners(), &open(kDns)})
    CHECK_FALSE(stream->closed);
  stack.reset();
  run(60);
  CHECK(client->ended);
}

TEST_CASE_METHOD(RunningServer, "DNS sorts by distance from the gRPC client", "[dataplane]") {
  for (const std::string name : {"a", "b", "own"}) {
    REQUIRE(write("/v1/catalog/register", R"({"Node": ")" + name + R"(", "Address": ")" +
                                              (name == "own" ? pod.address() : "192.0.2.9") +
                                              R"(", "Service": {"Service": "db", "Address": ")" +
                                              (name == "own" ? "192.0.2.65" : "192.0.2.66") + "\"}}"));
  }
  REQUIRE(write("/v1/query", R"({"Name": "near", "Service": {"Service": "db", "Near": "_ip"}})", "POST"));
  for (int round = 0; round < 10; ++round) {
    const std::string answer = call(kDns, dns_request({"near", "query", "consul"}), "").received;
    CHECK(answer.at(answer.find(std::string("\xc0\0\2", 3)) + 3) == 65);
  }
}

TEST_CASE_METHOD(SimulatedServer, "a disabled feature is a failed precondition", "[dataplane]") {
  config.acl = {};
  config.connect_enabled = false;
  REQUIRE(start());
  CHECK(status(call(kFeatures, {}, "")) == StatusCode::kOk);
  for (const std::string_view path : {kLogin, kLogout, kSign, std::string_view(kRoots)}) {
    CAPTURE(path);
    CHECK(status(call(path, message({{1, "x"}}))) == StatusCode::kFailedPrecondition);
  }
}

}  // namespace
}  // namespace discovery::dataplane::testing
