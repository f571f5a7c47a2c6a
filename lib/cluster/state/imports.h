#pragma once

/// \file
/// The catalog that is imported from cluster peers. It has its own tables and index rows, so it affects no
/// local record, session, coordinate, gateway or usage count. Deterministic.

#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/cluster/state/tables.h"
#include "lib/model/catalog/records.h"

namespace discovery::state {

/// Whether an imported node has a service instance. Thread-safe.
bool has_imported_services(const Snapshot& snapshot, std::string_view peer, std::string_view node);
/// An imported node, or null. Thread-safe.
model::NodePtr find_imported_node(const Snapshot& snapshot, std::string_view peer, std::string_view node);

namespace imports {

/// The orders in which a table lists its records. The comments give the key parts that follow the peer.
enum class By : char {
  kNode = 'n',         ///< node; for instances and checks also their ID
  kId = 'i',           ///< node ID
  kService = 's',      ///< instances: service, node, ID; checks: node, service ID, ID; addresses: service
  kDestination = 'd',  ///< mesh destination, node, service ID
};

/// A key from the peer and further names, ignoring case. Names may hold any byte. The key of fewer names is
/// the prefix of exactly those keys that start with these names.
std::string key(By order, std::initializer_list<std::string_view> names);

/// A peer's counterpart of a local index row. It is also the subject under Topic::kImported; the empty
/// subject stands for every change.
std::string row(std::string_view peer, std::string_view local_row);

/// One record, or null. `state` is a Snapshot or a Transaction.
template <class Table, class State>
auto find(const State& state, By order, std::initializer_list<std::string_view> names) {
  const auto* leaf = state.template table<Table>().find(key(order, names));
  return leaf == nullptr ? nullptr : leaf->value();
}

/// \name The functions of catalog.h for records with a peer. Threads: the writer's.
/// @{
Status ensure_node(Transaction& tx, model::Node node);
void ensure_service(Transaction& tx, const model::Node& node, model::ServiceInstance service);
Status ensure_check(Transaction& tx, const model::Node& node, model::HealthCheck check);
void delete_node(Transaction& tx, const model::Node& node);
void delete_service(Transaction& tx, std::string_view node, const model::ServiceInstance& service);
void delete_check(Transaction& tx, std::string_view peer, std::string_view node, std::string_view check_id);
void put_back(Transaction& tx, model::Node node);
void put_back(Transaction& tx, const model::Node& node, std::shared_ptr<model::ServiceInstance> service);
void put_back(Transaction& tx, const model::Node& node, std::shared_ptr<model::HealthCheck> check);
/// @}

}  // namespace imports
}  // namespace discovery::state
