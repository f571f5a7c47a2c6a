#include "lib/cluster/rpc/server_methods.h"

#include <set>
#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "lib/cluster/rpc/message.h"
#include "lib/foundation/codec/msgpack.h"
#include "tests/unit/cluster/rpc/calls.h"
#include "tests/unit/cluster/rpc/captures.h"

namespace discovery::rpc {
namespace {

/// The names in a value, and in all that it holds, each with those that lead there; lists count as one.
void gather_names(codec::Value value, const std::string& path, std::set<std::string>& names) {
  if (value.kind() == codec::Kind::kArray && value.size() > 0)
    gather_names(value.first(), path + "[]", names);
  if (value.kind() != codec::Kind::kObject) return;
  codec::Value name = value.first();
  for (std::size_t left = value.size(); left > 0; --left, name = name.next().next()) {
    // Keys that are data, and no names of fields.
    const bool is_data = path.ends_with("Meta") || path.ends_with("Keys") || path.ends_with("Messages") ||
                         path.ends_with("Usage") || path.ends_with("ConnectServiceInstances") ||
                         (path.ends_with("Servers") && !path.ends_with("]"));
    const std::string member = path + "." + (is_data ? "*" : std::string(name.text()));
    if (!is_data) names.insert(member);
    gather_names(name.next(), member, names);
  }
}

std::set<std::string> names_in(std::string_view reply) {
  std::size_t taken = 0;
  auto tree = codec::parse_msgpack(reply, taken);
  REQUIRE(tree.ok());
  std::set<std::string> names;
  gather_names(tree->root(), "", names);
  return names;
}

TEST_CASE("What is said of the cluster has the names that Consul's servers use", "[rpc][servers]") {
  Calls calls;
  std::size_t compared = 0;
  for (const auto& [name, ways] : captures()) {
    if (!ways.contains("request")) continue;
    std::string_view arguments = ways.at("request");
    std::string_view theirs = ways.at("response");
    RequestHead request;
    ResponseHead response;
    REQUIRE(take(arguments, request).ok());
    REQUIRE(take(theirs, response).ok());
    const bool is_shown_only = request.method == "Internal.CatalogOverview" ||
                               request.method == "Internal.GatewayServiceDump" ||
                               request.method == "Operator.Usage";
    if (find_server_method(request.method) == nullptr && !is_shown_only) continue;
    INFO(name);
    const Result<std::string> reply =
        calls.wait(calls.client->call(request.method, std::string(arguments), {}));
    REQUIRE(reply.ok());
    std::set<std::string> known = names_in(theirs);
    known.insert({".Usage.*.Checks", ".Usage.*.KVCount", ".Usage.*.Sessions"});  // ours
    for (const std::string& ours : names_in(*reply)) {
      INFO(ours);
      CHECK(known.contains(ours));
    }
    ++compared;
  }
  CHECK(compared >= 10);
  CHECK(calls.facts.fired.starts_with("deploy:\x85"));
}

TEST_CASE("Topologies are shown with the names that Consul's servers use", "[rpc][servers]") {
  Calls calls;
  REQUIRE(calls.world.add("n1", "web").ok());
  const std::string arguments = codec::to_msgpack(std::map<std::string, std::string>{{"ServiceName", "web"}});
  const Result<std::string> reply = calls.wait(calls.client->call("Internal.ServiceTopology", arguments, {}));
  REQUIRE(reply.ok());
  const std::set<std::string> names = names_in(*reply);
  for (const std::string member : {"Upstreams", "UpstreamDecisions", "UpstreamSources", "Downstreams",
                                   "DownstreamDecisions", "DownstreamSources", "MetricsProtocol"})
    CHECK(names.contains(".ServiceTopology." + member));
}

TEST_CASE("A server is removed by its id or its address", "[rpc][servers]") {
  Calls calls;
  const std::string by_id = codec::to_msgpack(std::map<std::string, std::string>{{"ID", "x"}});
  REQUIRE(calls.wait(calls.client->call("Operator.RaftRemovePeerByID", by_id, {})).ok());
  CHECK(calls.facts.removed == "x");
  const std::string by_address = codec::to_msgpack(std::map<std::string, std::string>{{"Address", "a:1"}});
  REQUIRE(calls.wait(calls.client->call("Operator.RaftRemovePeerByAddress", by_address, {})).ok());
  CHECK(calls.facts.removed == "a:1");
}

}  // namespace
}  // namespace discovery::rpc
