#pragma once

/// \file
/// The route table of the HTTP API (https://developer.hashicorp.com/consul/api-docs). Each URL family has one
/// file with its handlers and its rows.

#include <cstdint>
#include <span>

#include "lib/frontend/http/router.h"

namespace discovery::http::v1 {

constexpr std::uint8_t method_bit(Method method) {
  return static_cast<std::uint8_t>(1U << static_cast<unsigned>(method));
}

inline constexpr std::uint8_t kGetBit = method_bit(Method::kGet);
inline constexpr std::uint8_t kPutBit = method_bit(Method::kPut);
inline constexpr std::uint8_t kPostBit = method_bit(Method::kPost);
inline constexpr std::uint8_t kDeleteBit = method_bit(Method::kDelete);

inline constexpr Methods kAny{};
inline constexpr Methods kGet{kGetBit, "GET"};
inline constexpr Methods kPut{kPutBit, "PUT"};
inline constexpr Methods kPost{kPostBit, "POST"};
inline constexpr Methods kDelete{kDeleteBit, "DELETE"};
inline constexpr Methods kGetPut{kGetBit | kPutBit, "GET,PUT"};
inline constexpr Methods kGetPost{kGetBit | kPostBit, "GET,POST"};
inline constexpr Methods kGetDelete{kGetBit | kDeleteBit, "GET,DELETE"};
inline constexpr Methods kPutDelete{kPutBit | kDeleteBit, "PUT,DELETE"};
inline constexpr Methods kGetPutDelete{kGetBit | kPutBit | kDeleteBit, "GET,PUT,DELETE"};
inline constexpr Methods kAllFour{kGetBit | kPostBit | kPutBit | kDeleteBit, "GET,POST,PUT,DELETE"};

/// \name What callers need, beside what a Backend or the agent asks of them
/// @{
inline constexpr Needs kAgentReads{acl::Resource::kAgent, acl::Access::kRead, acl::Access::kNone,
                                   Needs::Of::kAgent};
inline constexpr Needs kAgentChanges{acl::Resource::kAgent, acl::Access::kNone, acl::Access::kWrite,
                                     Needs::Of::kAgent};
inline constexpr Needs kOperator{acl::Resource::kOperator, acl::Access::kRead, acl::Access::kWrite};
inline constexpr Needs kKeyring{acl::Resource::kKeyring, acl::Access::kRead, acl::Access::kWrite};
inline constexpr Needs kManagement{acl::Resource::kAcl, acl::Access::kWrite, acl::Access::kWrite};
inline constexpr Needs kAclReads{acl::Resource::kAcl, acl::Access::kRead, acl::Access::kRead};
inline constexpr Needs kPeeringChanges{acl::Resource::kPeering, acl::Access::kNone, acl::Access::kWrite};
/// @}

/// \name The rows of each family, defined in the file of that name
/// @{
std::span<const Route> acl_routes();
std::span<const Route> agent_routes();
std::span<const Route> agent_control_routes();
std::span<const Route> agent_health_routes();
std::span<const Route> agent_telemetry_routes();
std::span<const Route> catalog_routes();
std::span<const Route> config_routes();
std::span<const Route> connect_routes();
std::span<const Route> coordinate_routes();
std::span<const Route> debug_routes();
std::span<const Route> discovery_chain_routes();
std::span<const Route> event_routes();
std::span<const Route> federation_routes();
std::span<const Route> health_routes();
std::span<const Route> intentions_routes();
std::span<const Route> kv_routes();
std::span<const Route> kv_history_routes();
std::span<const Route> operator_autopilot_routes();
std::span<const Route> operator_doctor_routes();
std::span<const Route> operator_keyring_routes();
std::span<const Route> operator_raft_routes();
std::span<const Route> operator_usage_routes();
std::span<const Route> peered_services_routes();
std::span<const Route> peering_routes();
std::span<const Route> protection_routes();
std::span<const Route> query_routes();
std::span<const Route> session_routes();
std::span<const Route> snapshot_routes();
std::span<const Route> status_routes();
std::span<const Route> txn_routes();
std::span<const Route> ui_routes();
std::span<const Route> ui_live_routes();
std::span<const Route> unsupported_routes();
std::span<const Route> virtual_ip_routes();
std::span<const Route> watch_routes();
/// @}

}  // namespace discovery::http::v1
