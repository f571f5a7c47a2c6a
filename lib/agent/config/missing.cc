#include "lib/agent/config/missing.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/cloud/entry.h"
#include "lib/agent/config/explain.h"

namespace discovery::config {
namespace {

struct Missing {
  std::string_view key;
  std::string_view otherwise;  ///< what would have happened
  std::string_view remedy;
  /// Whether the configuration asks for it; null: if the key is given and not off.
  bool (*asked)(const agent::Config&, const Merge&) = nullptr;
};

bool forbids_jwt_reuse(const agent::Config& config) {
  const hcl::Value::Object* stanza = config.auto_config.authorizer.as_object();
  if (!config.auto_config.authorizes || stanza == nullptr) return false;
  return std::ranges::any_of(*stanza, [](const hcl::Member& member) {
    std::string key = member.key;
    std::erase(key, '_');
    const std::string value = hcl::to_json(member.value);
    return key == "allowreuse" && value != "true" && value != R"("true")" && value != "null";
  });
}

/// An entry goes when the feature comes.
constexpr Missing kMissing[] = {
    {"auto_config.server_addresses", "provider entries are supported only in retry_join and retry_join_wan",
     "use addresses, or a DNS name that resolves to the servers",
     [](const agent::Config& config, const Merge&) {
       const std::vector<std::string>& servers = config.auto_config.server_addresses;
       return config.auto_config.enabled &&
              std::any_of(servers.begin(), servers.end(), cloud::is_provider_entry);
     }},
    {"connect.ca_provider", "the provider \"aws-pca\" is not supported",
     "use \"vault\", or the built-in CA (\"consul\"), which keeps its root key in the Raft log",
     [](const agent::Config& config, const Merge&) {
       return config.server && config.connect_enabled && config.ca_provider == "aws-pca";
     }},
    {"connect.enable_mesh_gateway_wan_federation",
     "mesh gateways do not carry server traffic: servers would contact other datacenters directly",
     "remove the key and use retry_join_wan"},
    {"primary_gateways",
     "mesh gateways do not carry server traffic: the primary datacenter would not be joined",
     "remove the key and use retry_join_wan"},
};

}  // namespace

void warn_of_jwt_reuse(const agent::Config& config, std::vector<std::string>& warnings) {
  if (!forbids_jwt_reuse(config)) return;
  warnings.emplace_back(
      "auto_config.authorization.static.allow_reuse = false has no effect: a JWT is accepted until it "
      "expires; bind each to one node with claim_assertions, and give it a short lifetime");
}

Status refuse_what_is_missing(const agent::Config& config, const Merge& merge) {
  std::string text;
  const auto refuse = [&](std::string_view key, std::string_view reason, std::string_view remedy) {
    const std::string* const place = merge.place_of(key);
    text += (text.empty() ? "" : "\n") +
            with_places(with_remedy(std::string(key) + ": " + std::string(reason), remedy),
                        place == nullptr ? std::vector<std::string>{} : std::vector{*place});
  };
  const auto check_join = [&](std::string_view key, const agent::PoolConfig& pool) {
    if (const Status status = cloud::check_entries(pool.retry_join); !status.ok())
      refuse(key, status.message(), "correct the entry, or replace it with addresses or a DNS name");
  };
  check_join("retry_join", config.lan);
  check_join("retry_join_wan", config.wan);
  for (const Missing& row : kMissing) {
    const bool asked = row.asked != nullptr ? row.asked(config, merge) : merge.asks_in_vain(row.key);
    if (asked) refuse(row.key, row.otherwise, row.remedy);
  }
  return text.empty() ? Status() : Status(Code::kFailedPrecondition, std::move(text));
}

}  // namespace discovery::config
