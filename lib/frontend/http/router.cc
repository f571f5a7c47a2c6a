#include "lib/frontend/http/router.h"

#include <algorithm>
#include <array>

#include "lib/frontend/http/v1/endpoints.h"

namespace discovery::http {
namespace {

constexpr std::size_t kMaxDepth = 8;

}  // namespace

Router::Router(std::span<const Route> routes) {
  for (const Route& route : routes) {
    matches_[route.pattern] = {.route = &route};
    longest_pattern_ = std::max(longest_pattern_, route.pattern.size());
    const auto slashes =
        static_cast<std::size_t>(std::count(route.pattern.begin(), route.pattern.end(), '/'));
    deepest_pattern_ = std::clamp(slashes, deepest_pattern_, kMaxDepth);
  }
  for (const Route& route : routes) {
    if (!route.pattern.ends_with('/') || !route.redirects) continue;
    matches_.try_emplace(route.pattern.substr(0, route.pattern.size() - 1), Match{.add_slash = true});
  }
}

Router::Match Router::find(std::string_view path) const {
  if (path.size() <= longest_pattern_) {
    if (const auto found = matches_.find(path); found != matches_.end()) return found->second;
  }
  std::array<std::size_t, kMaxDepth> ends;
  std::size_t depth = 0;
  for (std::size_t at = 0; at < path.size() && at < longest_pattern_ && depth < deepest_pattern_; ++at) {
    if (path[at] == '/') ends[depth++] = at + 1;
  }
  while (depth > 0) {
    const auto found = matches_.find(path.substr(0, ends[--depth]));
    if (found != matches_.end()) return found->second;
  }
  return {};
}

// --- routes ------------------------------------------------------------------------------------------------

namespace {

constexpr std::uint8_t bit(Method method) {
  return static_cast<std::uint8_t>(1U << static_cast<unsigned>(method));
}

constexpr std::uint8_t kGetBit = bit(Method::kGet);
constexpr std::uint8_t kPutBit = bit(Method::kPut);
constexpr std::uint8_t kPostBit = bit(Method::kPost);
constexpr std::uint8_t kDeleteBit = bit(Method::kDelete);

constexpr Methods kAny{};
constexpr Methods kGet{kGetBit, "GET"};
constexpr Methods kPut{kPutBit, "PUT"};
constexpr Methods kPost{kPostBit, "POST"};
constexpr Methods kDelete{kDeleteBit, "DELETE"};
constexpr Methods kGetPut{kGetBit | kPutBit, "GET,PUT"};
constexpr Methods kGetPost{kGetBit | kPostBit, "GET,POST"};
constexpr Methods kGetDelete{kGetBit | kDeleteBit, "GET,DELETE"};
constexpr Methods kGetPutDelete{kGetBit | kPutBit | kDeleteBit, "GET,PUT,DELETE"};
constexpr Methods kAllFour{kGetBit | kPostBit | kPutBit | kDeleteBit, "GET,POST,PUT,DELETE"};

/// \name What callers need, beside what a Backend or the agent asks of them
/// @{
using acl::Access;
using acl::Resource;
constexpr Needs kAgentReads{Resource::kAgent, Access::kRead, Access::kNone, Needs::Of::kAgent};
constexpr Needs kAgentChanges{Resource::kAgent, Access::kNone, Access::kWrite, Needs::Of::kAgent};
constexpr Needs kOperator{Resource::kOperator, Access::kRead, Access::kWrite};
constexpr Needs kKeyring{Resource::kKeyring, Access::kRead, Access::kWrite};
constexpr Needs kManagement{Resource::kAcl, Access::kWrite, Access::kWrite};
constexpr Needs kAclReads{Resource::kAcl, Access::kRead, Access::kRead};
constexpr Needs kPeerings{Resource::kPeering, Access::kNone, Access::kWrite};
constexpr Needs kLeaves{Resource::kService, Access::kWrite, Access::kNone, Needs::Of::kTail};
/// @}

constexpr Route kRoutes[] = {
    {"/v1/acl/auth-method", kPut, v1::acl_auth_method_create},
    {"/v1/acl/auth-method/", kGetPutDelete, v1::acl_auth_method},
    {"/v1/acl/auth-methods", kGet, v1::acl_auth_methods},
    {"/v1/acl/binding-rule", kPut, v1::acl_binding_rule_create},
    {"/v1/acl/binding-rule/", kGetPutDelete, v1::acl_binding_rule},
    {"/v1/acl/binding-rules", kGet, v1::acl_binding_rules},
    {"/v1/acl/bootstrap", kPut, v1::acl_bootstrap},
    {"/v1/acl/learn", kPost, v1::acl_learn, kManagement},
    {"/v1/acl/login", kPost, v1::acl_login},
    {"/v1/acl/logout", kPost, v1::acl_logout},
    {"/v1/acl/oidc/auth-url", kPost, v1::acl_oidc_auth_url},
    {"/v1/acl/oidc/callback", kPost, v1::acl_oidc_callback},
    {"/v1/acl/policies", kGet, v1::acl_policies},
    {"/v1/acl/policy", kPut, v1::acl_policy_create},
    {"/v1/acl/policy/", kGetPutDelete, v1::acl_policy},
    {"/v1/acl/policy/name/", kGet, v1::acl_policy_by_name},
    {"/v1/acl/replication", kGet, v1::acl_replication},
    {"/v1/acl/role", kPut, v1::acl_role_create},
    {"/v1/acl/role/", kGetPutDelete, v1::acl_role},
    {"/v1/acl/role/name/", kGet, v1::acl_role_by_name},
    {"/v1/acl/roles", kGet, v1::acl_roles},
    {"/v1/acl/templated-policies", kGet, v1::acl_templated_policies, kAclReads},
    {"/v1/acl/templated-policy/name/", kGet, v1::acl_templated_policy, kAclReads},
    {"/v1/acl/templated-policy/preview/", kPost, v1::acl_templated_policy_preview, kAclReads},
    {"/v1/acl/token", kPut, v1::acl_token_create},
    {"/v1/acl/token/", kGetPutDelete, v1::acl_token},
    {"/v1/acl/token/self", kGet, v1::acl_token_self},
    {"/v1/acl/tokens", kGet, v1::acl_tokens},
    {"/v1/internal/acl/authorize", kPost, v1::acl_authorize},

    {"/v1/agent/check/", kAny, v1::agent_check_history, {}, /*redirects=*/false},
    {"/v1/agent/check/deregister/", kPut, v1::agent_check_deregister},
    {"/v1/agent/check/fail/", kPut, v1::agent_check_fail},
    {"/v1/agent/check/pass/", kPut, v1::agent_check_pass},
    {"/v1/agent/check/register", kPut, v1::agent_check_register},
    {"/v1/agent/check/update/", kPut, v1::agent_check_update},
    {"/v1/agent/check/warn/", kPut, v1::agent_check_warn},
    {"/v1/agent/checks", kGet, v1::agent_checks},
    {"/v1/agent/connect/authorize", kPost, v1::agent_connect_authorize},
    {"/v1/agent/connect/ca/leaf/", kGet, v1::agent_connect_ca_leaf, kLeaves},
    {"/v1/agent/connect/ca/roots", kGet, v1::agent_connect_ca_roots},
    {"/v1/agent/force-leave/", kPut, v1::agent_force_leave, kOperator},
    {"/v1/agent/health/service/id/", kGet, v1::agent_health_by_id},
    {"/v1/agent/health/service/name/", kGet, v1::agent_health_by_name},
    {"/v1/agent/host", kGet, v1::agent_host, kOperator},
    {"/v1/agent/join/", kPut, v1::agent_join, kAgentChanges},
    {"/v1/agent/leave", kPut, v1::agent_leave, kAgentChanges},
    {"/v1/agent/maintenance", kPut, v1::agent_maintenance},
    {"/v1/agent/members", kGet, v1::agent_members},
    {"/v1/agent/metrics", kGet, v1::agent_metrics, kAgentReads},
    {"/v1/agent/metrics/stream", kGet, v1::agent_metrics_stream, kAgentReads},
    {"/v1/agent/monitor", kGet, v1::agent_monitor, kAgentReads},
    {"/v1/agent/reload", kPut, v1::agent_reload, kAgentChanges},
    {"/v1/agent/self", kGet, v1::agent_self, kAgentReads},
    {"/v1/agent/service/", kGet, v1::agent_service},
    {"/v1/agent/service/deregister/", kPut, v1::agent_service_deregister},
    {"/v1/agent/service/maintenance/", kPut, v1::agent_service_maintenance},
    {"/v1/agent/service/register", kPut, v1::agent_service_register},
    {"/v1/agent/services", kGet, v1::agent_services},
    {"/v1/agent/token/", kPut, v1::agent_token, kAgentChanges},
    {"/v1/agent/version", kGet, v1::agent_version},

    {"/v1/catalog/connect/", kGet, v1::catalog_connect},
    {"/v1/catalog/datacenters", kGet, v1::catalog_datacenters},
    {"/v1/catalog/deregister", kPut, v1::catalog_deregister},
    {"/v1/catalog/gateway-services/", kGet, v1::catalog_gateway_services},
    {"/v1/catalog/node-services/", kGet, v1::catalog_node_services},
    {"/v1/catalog/node/", kGet, v1::catalog_node},
    {"/v1/catalog/nodes", kGet, v1::catalog_nodes},
    {"/v1/catalog/register", kPut, v1::catalog_register},
    {"/v1/catalog/service/", kGet, v1::catalog_service},
    {"/v1/catalog/services", kGet, v1::catalog_services},

    {"/v1/config", kPut, v1::config_apply},
    {"/v1/config/", kGetDelete, v1::config_entries},
    {"/v1/connect/ca/configuration", kGetPut, v1::connect_ca_configuration},
    {"/v1/connect/ca/roots", kGet, v1::connect_ca_roots},
    {"/v1/connect/intentions", kGetPost, v1::connect_intentions},
    {"/v1/connect/intentions/", kGetPutDelete, v1::connect_intention},
    {"/v1/connect/intentions/check", kGet, v1::connect_intentions_check},
    {"/v1/connect/intentions/exact", kGetPutDelete, v1::connect_intentions_exact},
    {"/v1/connect/intentions/match", kGet, v1::connect_intentions_match},
    {"/v1/coordinate/datacenters", kGet, v1::coordinate_datacenters},
    {"/v1/coordinate/node/", kGet, v1::coordinate_node},
    {"/v1/coordinate/nodes", kGet, v1::coordinate_nodes},
    {"/v1/coordinate/update", kPut, v1::coordinate_update},
    {"/v1/discovery-chain/", kGetPost, v1::discovery_chain},
    {"/v1/event/fire/", kPut, v1::event_fire},
    {"/v1/event/list", kGet, v1::event_list},

    {"/v1/health/checks/", kGet, v1::health_checks},
    {"/v1/health/connect/", kGet, v1::health_connect},
    {"/v1/health/ingress/", kGet, v1::health_ingress},
    {"/v1/health/node/", kGet, v1::health_node},
    {"/v1/health/service/", kGet, v1::health_service},
    {"/v1/health/state/", kGet, v1::health_state},

    {"/v1/internal/service-virtual-ip", kPut, v1::service_virtual_ip},
    {"/v1/internal/federation-state/", kGet, v1::federation_state},
    {"/v1/internal/federation-states", kGet, v1::federation_states},
    {"/v1/internal/federation-states/mesh-gateways", kGet, v1::federation_gateways},
    {"/v1/internal/ui/catalog-overview", kGet, v1::ui_catalog_overview, kOperator},
    {"/v1/internal/ui/exported-services", kGet, v1::ui_exported_services},
    {"/v1/internal/ui/gateway-intentions/", kGet, v1::ui_gateway_intentions},
    {"/v1/internal/ui/gateway-services-nodes/", kGet, v1::ui_gateway_services},
    {"/v1/internal/ui/live", kGet, v1::ui_live},
    {"/v1/internal/ui/live/", kGet, v1::ui_live_change},
    {"/v1/internal/ui/metrics-proxy/", kGet, v1::ui_metrics_proxy},
    {"/v1/internal/ui/node/", kGet, v1::ui_node},
    {"/v1/internal/ui/nodes", kGet, v1::ui_nodes},
    {"/v1/internal/ui/service-topology/", kGet, v1::ui_service_topology},
    {"/v1/internal/ui/services", kGet, v1::ui_services},

    {"/v1/kv/", kGetPutDelete, v1::kv},

    {"/v1/operator/autopilot/configuration", kGetPut, v1::autopilot_configuration},
    {"/v1/operator/autopilot/health", kGet, v1::autopilot_health, kOperator},
    {"/v1/operator/autopilot/state", kGet, v1::autopilot_state, kOperator},
    {"/v1/operator/keyring", kAllFour, v1::operator_keyring, kKeyring},
    {"/v1/operator/raft/configuration", kGet, v1::raft_configuration, kOperator},
    {"/v1/operator/raft/peer", kDelete, v1::raft_remove_peer, kOperator},
    {"/v1/operator/raft/transfer-leader", kPost, v1::raft_transfer_leader, kOperator},
    {"/v1/query", kGetPost, v1::query},
    {"/v1/operator/usage", kGet, v1::operator_usage},
    {"/v1/peering/", kGetDelete, v1::peering, kPeerings},
    {"/v1/peering/establish", kPost, v1::peering_establish, kPeerings},
    {"/v1/peering/token", kPost, v1::peering_token},
    {"/v1/peerings", kGet, v1::peerings},
    {"/v1/query/", kAny, v1::query_specific},
    {"/v1/session/create", kPut, v1::session_create},
    {"/v1/session/destroy/", kPut, v1::session_destroy},
    {"/v1/session/info/", kGet, v1::session_info},
    {"/v1/session/list", kGet, v1::session_list},
    {"/v1/session/node/", kGet, v1::session_node},
    {"/v1/session/renew/", kPut, v1::session_renew},
    {"/v1/snapshot", kGetPut, v1::snapshot, kManagement},
    {"/v1/status/leader", kGet, v1::status_leader},
    {"/v1/status/peers", kGet, v1::status_peers},
    {"/v1/txn", kPut, v1::txn},

    {"/debug/pprof/", kAny, v1::debug_pprof, kOperator},
};

}  // namespace

std::span<const Route> routes() { return kRoutes; }

}  // namespace discovery::http
