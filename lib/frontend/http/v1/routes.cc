#include "lib/frontend/http/v1/routes.h"

#include <array>
#include <cstddef>
#include <span>

namespace discovery::http {

namespace {

constexpr std::array kRouteFamilies{
    v1::acl_routes,
    v1::agent_routes,
    v1::agent_control_routes,
    v1::agent_health_routes,
    v1::agent_telemetry_routes,
    v1::catalog_routes,
    v1::config_routes,
    v1::connect_routes,
    v1::coordinate_routes,
    v1::debug_routes,
    v1::discovery_chain_routes,
    v1::event_routes,
    v1::federation_routes,
    v1::health_routes,
    v1::intentions_routes,
    v1::kv_routes,
    v1::kv_history_routes,
    v1::operator_autopilot_routes,
    v1::operator_doctor_routes,
    v1::operator_keyring_routes,
    v1::operator_raft_routes,
    v1::operator_usage_routes,
    v1::peered_services_routes,
    v1::peering_routes,
    v1::protection_routes,
    v1::query_routes,
    v1::session_routes,
    v1::snapshot_routes,
    v1::status_routes,
    v1::txn_routes,
    v1::ui_routes,
    v1::ui_live_routes,
    v1::unsupported_routes,
    v1::virtual_ip_routes,
    v1::watch_routes,
};

/// The rows of all families. It has no destructor, because agents may still run during static destruction.
class RouteTable {
 public:
  RouteTable() {
    for (const auto family : kRouteFamilies) {
      for (const Route& route : family()) rows_.at(size_++) = route;
    }
  }

  std::span<const Route> rows() const { return {rows_.data(), size_}; }

 private:
  static constexpr std::size_t kMaxRoutes = 192;

  std::array<Route, kMaxRoutes> rows_{};
  std::size_t size_ = 0;
};

}  // namespace

std::span<const Route> routes() {
  static const RouteTable table;
  return table.rows();
}

}  // namespace discovery::http
