#pragma once

/// \file
/// The addresses in 240.0.0.0/4 that stand for services in the mesh: transparent proxies take connections to
/// them (https://developer.hashicorp.com/consul/docs/k8s/connect/transparent-proxy). Each service that has a
/// proxy, or that configuration entries speak of, has one, as long as either is there. Deterministic.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/cluster/state/store.h"
#include "lib/cluster/state/tables.h"

namespace discovery::state {

/// What says in the system metadata that all servers know these addresses.
inline constexpr std::string_view kVirtualAddressesKey = "virtual-ips";
/// The same of those that terminating gateways carry.
inline constexpr std::string_view kGatewayAddressesKey = "virtual-ips-term-gateway";

/// The text of an address that is counted from the first one.
std::string to_address(std::uint32_t number);

/// Gives a service an address unless it has one; nothing if the cluster has none.
std::optional<std::string> assign_address(Transaction& transaction, std::string_view service,
                                          std::string_view peer = {});
/// Takes a service's address back if nothing needs it any more. `gateway`: one that no longer leads to it.
void release_address(Transaction& transaction, std::string_view service, std::string_view gateway = {});
/// The same for an imported service. As in Consul, local configuration of that name also keeps the address.
void release_imported_address(Transaction& transaction, std::string_view service, std::string_view peer);
/// Gives an instance of a terminating gateway the addresses of the services behind it.
void add_gateway_addresses(Transaction& transaction, model::ServiceInstance& gateway);
/// Takes them away, so that others can be given.
void drop_gateway_addresses(model::ServiceInstance& gateway);

/// Gives a service further addresses, and takes them from others, whose names it returns. Nothing if the
/// service has no address of its own.
std::optional<std::vector<std::string>> set_manual_addresses(Transaction& transaction,
                                                             const std::string& service,
                                                             const std::vector<std::string>& addresses,
                                                             std::string_view peer = {});

/// What a service has, or null. `state` is a Snapshot or a Transaction.
template <class State>
const VirtualAddress* find_virtual_address(const State& state, std::string_view service) {
  const auto* leaf = state.template table<VirtualAddressTable>().find(lower(service));
  return leaf == nullptr ? nullptr : &leaf->value();
}

/// Stores the address of a local or imported service as it is.
void put_address(Transaction& transaction, VirtualAddress address);

/// \name Records of an image
/// Addresses that were given back, and the last one that was given out.
/// @{
void for_each_free_address(const Snapshot& snapshot,
                           const std::function<void(std::uint32_t number, bool is_last)>& take);
void put_back_free_address(Transaction& transaction, std::uint32_t number, bool is_last);
/// @}

}  // namespace discovery::state
