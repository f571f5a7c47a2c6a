#include "lib/node/telemetry/state_checks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/key_sets.h"

namespace discovery::node {
namespace {

Status name_offenders(std::string problem, const std::vector<std::string>& offenders) {
  constexpr std::size_t kMaxNamed = 3;
  if (offenders.empty()) return {};
  for (std::size_t at = 0; at < std::min(offenders.size(), kMaxNamed); ++at)
    problem.append(at == 0 ? ": " : ", ").append(offenders[at]);
  if (offenders.size() > kMaxNamed)
    problem += " and " + std::to_string(offenders.size() - kMaxNamed) + " more";
  return {Code::kFailedPrecondition, std::move(problem)};
}

std::vector<model::ConfigEntryPtr> entries_at_leader(const server::Server& server, std::string_view kind) {
  if (server.leader() == nullptr) return {};
  return state::config_entries_of(server.leader()->snapshot(), kind);
}

}  // namespace

Status check_envoy_extensions(const server::Server& server) {
  std::vector<std::string> offenders;
  for (const std::string_view kind : {model::kProxyDefaults, model::kServiceDefaults}) {
    for (const model::ConfigEntryPtr& entry : entries_at_leader(server, kind)) {
      for (const model::Part& extension : entry->root().records("EnvoyExtensions"))
        offenders.push_back(std::string(kind) + "/" + entry->name + " (" +
                            std::string(extension.text("Name")) + ")");
    }
  }
  return name_offenders("Envoy extensions are not applied", offenders);
}

Status check_key_servers(const server::Server& server) {
  std::vector<std::string> offenders;
  for (const model::ConfigEntryPtr& entry : entries_at_leader(server, model::kJwtProvider)) {
    if (model::lacks_trusted_ca(entry->root().record("JSONWebKeySet")))
      offenders.push_back("jwt-provider/" + entry->name);
  }
  return name_offenders("key servers without TrustedCA are not verified", offenders);
}

Status check_state_size(const server::Server& server) {
  return server.leader() != nullptr ? server.leader()->state_limit().health() : Status();
}

Status check_mesh_ca(const server::Server& server) {
  return server.leader() != nullptr ? server.leader()->ca_health() : Status();
}

Status HistoryOverflowCheck::operator()(const server::Server& server) {
  if (server.leader() == nullptr) {
    census_ = {};
    return {};
  }
  std::vector<std::string> offenders;
  for (const KvHistoryPolicy& policy : census_.advance(server.leader()->snapshot(), keys_per_call_))
    offenders.push_back(base::go_quote(policy.prefix.empty() ? "/" : policy.prefix) + " (MaxBytes " +
                        std::to_string(policy.max_bytes) + ")");
  return name_offenders("prefixes are too large for their history to undo a delete", offenders);
}

}  // namespace discovery::node
