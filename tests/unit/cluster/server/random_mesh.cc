// The part of random_commands.h that is about the mesh.

#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/intention.h"
#include "tests/unit/cluster/server/random_commands.h"

namespace discovery::server {
namespace {

/// Some contradict others, and some need others.
constexpr std::array<std::string_view, 17> kEntries{
    R"({"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}, "Mode": "transparent"})",
    R"({"Kind": "service-defaults", "Name": "web", "Protocol": "http"})",
    R"({"Kind": "service-defaults", "Name": "web", "Protocol": "tcp", "MeshGateway": {"Mode": "local"}})",
    R"({"Kind": "service-defaults", "Name": "api", "Protocol": "http", "MaxInboundConnections": 3})",
    R"({"Kind": "service-defaults", "Name": "side", "Destination": {"Addresses": ["a.example"], "Port": 443}})",
    R"({"Kind": "service-resolver", "Name": "web", "Subsets": {"v1": {"OnlyPassing": true}}})",
    R"({"Kind": "service-resolver", "Name": "api", "Redirect": {"Service": "web"}})",
    R"({"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 50}, {"Weight": 50, "Service": "api"}]})",
    R"({"Kind": "service-router", "Name": "web", "Routes": [{"Destination": {"Service": "api"}}]})",
    R"({"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "api", "Action": "allow"}]})",
    R"({"Kind": "service-intentions", "Name": "*", "Sources": [{"Name": "*", "Action": "deny"}]})",
    R"({"Kind": "ingress-gateway", "Name": "side", "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "web", "Hosts": ["w"]}]}]})",
    R"({"Kind": "ingress-gateway", "Name": "side", "Listeners": [{"Port": 81, "Protocol": "tcp", "Services": [{"Name": "api"}]}]})",
    R"({"Kind": "ingress-gateway", "Name": "side", "Listeners": [{"Port": 82, "Protocol": "http", "Services": [{"Name": "*"}]}]})",
    R"({"Kind": "terminating-gateway", "Name": "side", "Services": [{"Name": "api"}, {"Name": "*"}]})",
    R"({"Kind": "exported-services", "Name": "default", "Services": [{"Name": "*", "Consumers": [{"Peer": "east"}]}]})",
    R"({"Kind": "mesh", "TransparentProxy": {"MeshDestinationsOnly": true}})"};
constexpr std::array<std::string_view, 4> kNames{"web", "api", "side", "*"};

}  // namespace

model::Command RandomCommand::about_mesh() {
  using model::ConfigVerb;
  constexpr std::array kVerbs{ConfigVerb::kSet,        ConfigVerb::kSet,    ConfigVerb::kSet,
                              ConfigVerb::kSetIfIndex, ConfigVerb::kDelete, ConfigVerb::kDeleteIfIndex};
  switch (below(8)) {
    case 0:
      return model::VirtualAddressCommand{any(kNames), {"10.77.0." + std::to_string(below(3))}};
    case 1: {
      auto change = std::make_shared<model::IntentionChange>();
      change->verb = chance(30) ? model::IntentionVerb::kDelete : model::IntentionVerb::kUpsert;
      change->source = any(kNames);
      change->destination = any(kNames);
      if (change->verb == model::IntentionVerb::kUpsert) {
        change->value = hcl::Value(hcl::Value::Object());
        model::Editor source(model::source_shape(), change->value);
        source.set("Name", change->source);
        source.set("Action", std::string(chance(50) ? model::kAllow : model::kDeny));
      }
      return model::IntentionCommand{std::move(change)};
    }
    default: {
      auto entry = std::make_shared<model::ConfigEntry>(**model::parse_config_entry(any(kEntries)));
      const auto before = state::find_config_entry(state_, entry->kind->name, entry->name);
      if (before && chance(70)) entry->index = before->index;
      return model::ConfigEntryCommand{kVerbs[below(kVerbs.size())], std::move(entry)};
    }
  }
}

void ask_about_mesh(std::vector<query::Question>& out) {
  for (const std::string_view kind : {"", "service-defaults", "service-intentions"})
    out.push_back({model::ListConfigEntries{std::string(kind)}});
  out.push_back({model::GetConfigEntry{"proxy-defaults", "global"}});
  out.push_back({model::ListExportedServices{"east"}});
  out.push_back({model::ListIntentions{}});
  out.push_back({model::ListIntentions{}, "", R"(Action == "deny")"});
  for (const std::string_view named : {"web", "api", "side"}) {
    const std::string name(named);
    out.push_back({model::GetConfigEntry{"service-resolver", name}});
    out.push_back({model::CompileChain{.service = name, .datacenter = "dc1"}});
    out.push_back({model::MatchIntentions{true, {name}}});
    out.push_back({model::MatchIntentions{false, {name, "*"}}});
    out.push_back({model::ListGatewayServices{name}});
    out.push_back({model::ListGatewayInstances{name}});
    out.push_back({model::ListIntentions{.gateway = name}});
    out.push_back({model::GetTopology{name, "", "dc1"}});
    out.push_back({model::ListUpstreams{name}});
    out.push_back({model::ListUpstreams{name, model::ListUpstreams::Among::kDestinations, false}});
    out.push_back({model::GetVirtualAddress{name}});
    model::ListServiceHealth merged;
    merged.service = name;
    merged.role = model::ServiceRole::kConnect;
    merged.merged = true;
    out.push_back({merged});
    merged.role = model::ServiceRole::kIngress;
    out.push_back({merged});
  }
}

}  // namespace discovery::server
