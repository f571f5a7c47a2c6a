#pragma once

/// \file
/// What gateways lead to, by their configuration entries
/// (https://developer.hashicorp.com/consul/docs/connect/gateways).

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/cluster/state/store.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/query.h"

namespace discovery::state {

// --- services behind gateways ------------------------------------------------------------------------------
// A row for each service, and port, that an ingress or terminating gateway leads to. `*` has a row too, which
// is the pattern for those of the services that it stands for. As on Consul's servers, rows are written when
// something happens to the gateway or the service, so what they say depends on the order of these events.
// Unlike there, `*` never takes the place of a service that the entry names. Deterministic.

/// The rows of a gateway, or of all (""), by gateway, service and port.
model::GatewayServices rows_of_gateway(const Snapshot& snapshot, std::string_view gateway);
/// The rows that lead to a service, which may be `*`, by gateway and port.
model::GatewayServices rows_to_service(const Snapshot& snapshot, std::string_view service);

/// Whether any gateway leads anywhere: if not, no instance is of concern here.
inline bool has_gateway_rows(const Transaction& transaction) {
  return !transaction.table<GatewayTable>().empty();
}

/// An entry of any kind is about to be written, or deleted (`after` is null).
void link_entry(Transaction& transaction, const model::ConfigEntryPtr& before,
                const model::ConfigEntryPtr& after);
/// An instance is about to be written.
void link_instance(Transaction& transaction, const model::ServiceInstance& instance);
/// An instance has gone.
void unlink_instance(Transaction& transaction, const model::ServiceInstance& instance);

/// The rows of an image, when all else is there. Consul's images have none: then they are made anew.
void put_back_gateway_rows(Transaction& transaction, const model::GatewayServices& rows);

/// Whether a gateway's entry names a service; that may be `*`.
bool names_service(const model::ConfigEntry& gateway, std::string_view service);

/// What a service speaks, by its service-defaults and the proxy-defaults.
std::string protocol_of(const Snapshot& snapshot, const std::string& service);

// --- virtual addresses -------------------------------------------------------------------------------------
// The addresses in 240.0.0.0/4 that stand for services in the mesh: transparent proxies take connections to
// them (https://developer.hashicorp.com/consul/docs/k8s/connect/transparent-proxy). Each service that has a
// proxy, or that configuration entries speak of, has one, as long as either is there. Deterministic.

/// What says in the system metadata that all servers know these addresses.
inline constexpr std::string_view kVirtualAddressesKey = "virtual-ips";
/// The same of those that terminating gateways carry.
inline constexpr std::string_view kGatewayAddressesKey = "virtual-ips-term-gateway";

/// The text of an address that is counted from the first one.
std::string to_address(std::uint32_t number);

/// Gives a service an address unless it has one; nothing if the cluster has none.
std::optional<std::string> assign_address(Transaction& transaction, std::string_view service);
/// Takes a service's address back if nothing needs it any more. `gateway`: one that no longer leads to it.
void release_address(Transaction& transaction, std::string_view service, std::string_view gateway = {});
/// Gives an instance of a terminating gateway the addresses of the services behind it.
void add_gateway_addresses(Transaction& transaction, model::ServiceInstance& gateway);
/// Takes them away, so that others can be given.
void drop_gateway_addresses(model::ServiceInstance& gateway);

/// Gives a service further addresses, and takes them from others, whose names it returns. Nothing if the
/// service has no address of its own.
std::optional<std::vector<std::string>> set_manual_addresses(Transaction& transaction,
                                                             const std::string& service,
                                                             const std::vector<std::string>& addresses);

/// What a service has, or null. `state` is a Snapshot or a Transaction.
template <class State>
const VirtualAddress* find_virtual_address(const State& state, std::string_view service) {
  const auto* leaf = state.template table<VirtualAddressTable>().find(lower(service));
  return leaf == nullptr ? nullptr : &leaf->value();
}

/// \name Records of an image
/// Addresses that were given back, and the last one that was given out.
/// @{
void for_each_free_address(const Snapshot& snapshot,
                           const std::function<void(std::uint32_t number, bool is_last)>& take);
void put_back_free_address(Transaction& transaction, std::uint32_t number, bool is_last);
/// @}

}  // namespace discovery::state
