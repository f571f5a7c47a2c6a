#include "lib/agent/config/missing.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/config/explain.h"

namespace discovery::config {
namespace {

struct Missing {
  std::string_view key;
  std::string_view otherwise;  ///< what would have happened
  std::string_view cure;
  /// Whether the configuration asks for it; null: if the key is given and not off.
  bool (*asked)(const agent::Config&, const Merge&) = nullptr;
};

constexpr std::string_view kNoProviders =
    "clouds are not asked for their machines yet: nobody would be found, and nobody joined";
constexpr std::string_view kNameThem = "name the members' addresses, or a DNS name that stands for them";

bool asks_a_provider(const agent::PoolConfig& pool) {
  return std::any_of(pool.retry_join.begin(), pool.retry_join.end(),
                     [](const std::string& member) { return member.find("provider=") != std::string::npos; });
}

/// An entry goes when the feature comes.
constexpr Missing kMissing[] = {
    {"retry_join", kNoProviders, kNameThem,
     [](const agent::Config& config, const Merge&) { return asks_a_provider(config.lan); }},
    {"retry_join_wan", kNoProviders, kNameThem,
     [](const agent::Config& config, const Merge&) { return asks_a_provider(config.wan); }},
    {"connect.ca_provider", "only the built-in CA is supported: the root key would be kept in the Raft log",
     "set it to \"consul\" if that is acceptable",
     [](const agent::Config& config, const Merge&) {
       return config.server && config.connect_enabled && !config.ca_provider.empty() &&
              config.ca_provider != "consul";
     }},
    {"connect.enable_mesh_gateway_wan_federation",
     "mesh gateways do not carry server traffic: servers would contact other datacenters directly",
     "leave it out and use retry_join_wan"},
    {"primary_gateways",
     "mesh gateways do not carry server traffic: the primary datacenter would not be joined",
     "leave it out and use retry_join_wan"},
};

}  // namespace

Status refuse_what_is_missing(const agent::Config& config, const Merge& merge) {
  std::string text;
  for (const Missing& row : kMissing) {
    const bool asked = row.asked != nullptr ? row.asked(config, merge) : merge.asks_in_vain(row.key);
    if (!asked) continue;
    const std::string* const place = merge.place_of(row.key);
    text += (text.empty() ? "" : "\n") +
            explained(std::string(row.key) + ": " + std::string(row.otherwise),
                      place == nullptr ? std::vector<std::string>{} : std::vector{*place}, row.cure);
  }
  return text.empty() ? Status() : Status(Code::kFailedPrecondition, std::move(text));
}

}  // namespace discovery::config
