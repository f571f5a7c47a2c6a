#include "lib/model/config/api_gateway.h"

#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/json_writer.h"
#include "tests/support/config_entries.h"

namespace discovery::model {
namespace {

using test::ConfigEntryList;

constexpr std::string_view kGateway =
    R"({"Kind": "api-gateway", "Name": "gw",
        "Listeners": [{"Name": "web", "Port": 8443, "Protocol": "http", "Hostname": "*.example"},
                      {"Name": "raw", "Port": 9000, "Protocol": "tcp"}]})";

/// Writes what is due until nothing is; returns how often that took.
int settle(ConfigEntryList& entries) {
  constexpr int kEnough = 10;
  int rounds = 0;
  for (; rounds < kEnough; ++rounds) {
    const auto due = settle_api_gateways([&](std::string_view kind) { return entries.list(kind); },
                                         entries.finder(), "2026-12-17T13:21:57Z");
    if (due.empty()) break;
    for (const ConfigEntryCommand& command : due) {
      if (command.verb == ConfigVerb::kDelete) {
        entries.erase(*command.entry);
      } else {
        entries.set(command.entry);
      }
    }
  }
  return rounds;
}

/// Whether an entry's status has a condition with these words.
bool says(const ConfigEntryList& entries, std::string_view kind, std::string_view name, std::string_view type,
          std::string_view message) {
  for (const Part& condition : entries.find(kind, name)->root().record("Status").records("Conditions")) {
    if (condition.text("Type") == type && condition.text("Message") == message) return true;
  }
  return false;
}

TEST_CASE("Routes are bound to the listeners that speak what they do", "[gateway]") {
  ConfigEntryList entries{
      kGateway, R"({"Kind": "service-defaults", "Name": "one", "Protocol": "http"})",
      R"({"Kind": "http-route", "Name": "r1", "Hostnames": ["a.example"],
          "Parents": [{"Kind": "api-gateway", "Name": "gw"}], "Rules": [{"Services": [{"Name": "one"}]}]})",
      R"({"Kind": "tcp-route", "Name": "t1", "Parents": [{"Kind": "api-gateway", "Name": "gw", "SectionName": "raw"}],
          "Services": [{"Name": "plain"}]})"};
  CHECK(settle(entries) == 1);
  CHECK(says(entries, kApiGateway, "gw", "Accepted", "gateway is valid"));
  CHECK(says(entries, kHttpRoute, "r1", "Bound", "successfully bound route"));
  CHECK(says(entries, kTcpRoute, "t1", "Bound", "successfully bound route"));
  const std::string bound = codec::to_json(entries.find(kBoundApiGateway, "gw")->root());
  CHECK(bound.find(R"("Routes":[{"Kind":"http-route","Name":"r1","SectionName":""}])") != std::string::npos);
  CHECK(bound.find(R"("plain":[{"Kind":"tcp-route","Name":"t1","SectionName":""}])") != std::string::npos);

  entries.erase(*entries.find(kApiGateway, "gw"));
  CHECK(settle(entries) == 1);
  CHECK(entries.find(kBoundApiGateway, "gw") == nullptr);
  CHECK(says(entries, kTcpRoute, "t1", "Bound", "gateway was not found"));
}

TEST_CASE("What keeps a route from its gateway is said", "[gateway]") {
  ConfigEntryList entries{
      kGateway,
      R"({"Kind": "http-route", "Name": "plain", "Parents": [{"Kind": "api-gateway", "Name": "gw"}],
          "Rules": [{"Services": [{"Name": "speaks-tcp"}]}]})",
      R"({"Kind": "tcp-route", "Name": "lost", "Parents": [{"Kind": "api-gateway", "Name": "gw", "SectionName": "web"}],
          "Services": [{"Name": "a"}]})"};
  CHECK(settle(entries) == 1);
  CHECK(says(entries, kHttpRoute, "plain", "Accepted",
             "route protocol does not match targeted service protocol"));
  CHECK(says(entries, kHttpRoute, "plain", "Bound",
             "failed to bind route to gateway gw: route has not been accepted"));
  CHECK(says(entries, kTcpRoute, "lost", "Bound",
             "failed to bind route lost to gateway gw: listener web is not a tcp listener"));
}

}  // namespace
}  // namespace discovery::model
