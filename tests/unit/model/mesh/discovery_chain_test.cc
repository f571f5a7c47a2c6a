#include "lib/model/mesh/discovery_chain.h"

#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/support/config_entries.h"

namespace discovery::model {
namespace {

using test::ConfigEntryList;
using namespace std::chrono_literals;

constexpr std::string_view kWebSpeaksHttp =
    R"({"Kind": "service-defaults", "Name": "web", "Protocol": "http"})";
constexpr std::string_view kApiSpeaksHttp =
    R"({"Kind": "service-defaults", "Name": "api", "Protocol": "http"})";

ChainRequest request_for(std::string service) { return {std::move(service), "dc1", "td.consul"}; }

DiscoveryChain compile(const ConfigEntryList& entries, const ChainRequest& request) {
  auto chain = compile_chain(request, entries.finder());
  INFO(chain.status().to_string());
  REQUIRE(chain.ok());
  return *std::move(chain);
}

std::string refusal(const ConfigEntryList& entries, std::string service) {
  const auto chain = compile_chain(request_for(std::move(service)), entries.finder());
  return chain.ok() ? "" : std::string(chain.status().message());
}

TEST_CASE("Without entries a chain leads to the service itself", "[chain]") {
  const DiscoveryChain chain = compile({}, request_for("web"));
  CHECK(chain.is_default);
  CHECK(chain.protocol == "tcp");
  CHECK(chain.start == "resolver:web.default.default.dc1");
  REQUIRE(chain.targets.size() == 1);
  CHECK(chain.targets.begin()->second.sni == "web.default.dc1.internal.td.consul");
}

TEST_CASE("Routes, splits and subsets follow each other in a chain", "[chain]") {
  const ConfigEntryList entries{
      kWebSpeaksHttp, kApiSpeaksHttp,
      R"({"Kind": "service-resolver", "Name": "web", "DefaultSubset": "v1", "ConnectTimeout": "9s",
          "Subsets": {"v1": {"Filter": "Service.Meta.version == v1"}, "v2": {"OnlyPassing": true}},
          "Failover": {"v1": {"Datacenters": ["dc2", "dc3"]}}})",
      R"({"Kind": "service-splitter", "Name": "web",
          "Splits": [{"Weight": 60, "ServiceSubset": "v1"}, {"Weight": 40, "Service": "api"}]})",
      R"({"Kind": "service-router", "Name": "web",
          "Routes": [{"Match": {"HTTP": {"PathPrefix": "/admin"}}, "Destination": {"Service": "api"}}]})"};
  const DiscoveryChain chain = compile(entries, request_for("web"));
  CHECK(chain.start == "router:web.default.default");
  const ChainNode& router = chain.nodes.at(chain.start);
  REQUIRE(router.branches.size() == 2);  // the last route is for all that no other takes
  CHECK(router.branches[0].next == "resolver:api.default.default.dc1");
  CHECK(router.branches[1].next == "splitter:web.default.default");
  const ChainNode& first = chain.nodes.at("resolver:v1.web.default.default.dc1");
  CHECK(first.connect_timeout == 9s);
  CHECK(first.failover ==
        std::vector<std::string>{"v1.web.default.default.dc2", "v1.web.default.default.dc3"});
}

TEST_CASE("Splits within splits are multiplied", "[chain]") {
  const ConfigEntryList entries{kWebSpeaksHttp, kApiSpeaksHttp,
                                R"({"Kind": "service-defaults", "Name": "old", "Protocol": "http"})",
                                R"({"Kind": "service-splitter", "Name": "web",
          "Splits": [{"Weight": 50, "Service": "api", "RequestHeaders": {"Set": {"a": "outer", "b": "outer"}}},
                     {"Weight": 50}]})",
                                R"({"Kind": "service-splitter", "Name": "api",
          "Splits": [{"Weight": 20, "RequestHeaders": {"Set": {"a": "inner"}}},
                     {"Weight": 80, "Service": "old"}]})"};
  const DiscoveryChain chain = compile(entries, request_for("web"));
  const ChainNode& splitter = chain.nodes.at(chain.start);
  std::vector<std::pair<std::string, double>> shares;
  for (const ChainBranch& branch : splitter.branches) shares.emplace_back(branch.next, branch.weight);
  CHECK(shares == std::vector<std::pair<std::string, double>>{{"resolver:api.default.default.dc1", 10},
                                                              {"resolver:old.default.default.dc1", 40},
                                                              {"resolver:web.default.default.dc1", 50}});
  const auto headers = [&](std::size_t at) {
    return splitter.branches[at].definition.part.record("RequestHeaders").labels("Set");
  };
  CHECK(headers(0) == Labels{{"a", "inner"}, {"b", "outer"}});
  CHECK(headers(1) == Labels{{"a", "outer"}, {"b", "outer"}});
}

TEST_CASE("Entries that contradict each other give no chain, but the reason", "[chain]") {
  CHECK(refusal({kWebSpeaksHttp,
                 R"({"Kind": "service-resolver", "Name": "old", "Redirect": {"Service": "web"}})"},
                "old") ==
        R"(discovery chain "old" uses inconsistent protocols; service "web" has "http" which is not "tcp")");
  CHECK(refusal({R"({"Kind": "service-resolver", "Name": "a", "Redirect": {"Service": "b"}})",
                 R"({"Kind": "service-resolver", "Name": "b", "Redirect": {"Service": "a"}})"},
                "a") ==
        "detected circular resolver redirect: [a.default.default.dc1 -> b.default.default.dc1 -> "
        "a.default.default.dc1]");
}

TEST_CASE("What is asked for besides counts instead of the entries, and gives the chain a digest",
          "[chain]") {
  ChainRequest request = request_for("web");
  request.protocol = "http";
  request.mesh_gateway = "local";
  request.connect_timeout = 7s;
  const DiscoveryChain chain = compile({}, request);
  CHECK(chain.customization == "5379effb");  // as Consul's
  CHECK(chain.protocol == "http");
  CHECK(chain.targets.begin()->second.mesh_gateway == "local");
  CHECK(chain.targets.begin()->second.connect_timeout == 7s);
}

}  // namespace
}  // namespace discovery::model
