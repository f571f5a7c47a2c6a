#pragma once

/// \file
/// What gateways lead to, by their configuration entries
/// (https://developer.hashicorp.com/consul/docs/connect/gateways).
///
/// A row for each service, and port, that an ingress or terminating gateway leads to. `*` has a row too,
/// which is the pattern for those of the services that it stands for. As on Consul's servers, rows are
/// written when something happens to the gateway or the service, so what they say depends on the order of
/// these events. Unlike there, `*` never takes the place of a service that the entry names. Deterministic.

#include <string>
#include <string_view>

#include "lib/cluster/state/store.h"
#include "lib/cluster/state/tables.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/query.h"

namespace discovery::state {

/// The rows of a gateway, or of all (""), by gateway, service and port.
model::GatewayServices rows_of_gateway(const Snapshot& snapshot, std::string_view gateway);
/// The rows that lead to a service, which may be `*`, by gateway and port.
model::GatewayServices rows_to_service(const Snapshot& snapshot, std::string_view service);
/// Whether a terminating gateway other than `except` leads to the service.
bool is_behind_gateway(const Transaction& tx, std::string_view service, std::string_view except);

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

}  // namespace discovery::state
