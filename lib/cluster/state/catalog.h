#pragma once

/// \file
/// How commands change the catalog, with Consul's rules for indexes: which rows move is what makes
/// X-Consul-Index the same (https://developer.hashicorp.com/consul/api-docs/features/blocking). The single
/// changes that commands are made of each make or remove one record, move the rows of the index table and
/// note what they touched. Records with a peer go to imports.h. All of it is deterministic.
/// Threads: the writer's.

#include <memory>
#include <string_view>
#include <unordered_map>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/cluster/state/tables.h"
#include "lib/model/catalog/records.h"
#include "lib/model/command.h"

namespace discovery::state {

/// Makes or changes a node, its service and its checks. On a failure the transaction must not be committed.
/// kFailedPrecondition with Consul's text: a check of an unknown service or of another node, a node name that
/// a live node with another ID holds.
Status register_entity(Transaction& transaction, model::RegisterCommand command);

/// Removes a node, an instance or a check; fine if there is none.
void deregister_entity(Transaction& transaction, const model::DeregisterCommand& command);

/// Sets the coordinates of the nodes that exist.
void update_coordinates(Transaction& transaction, const model::UpdateCoordinatesCommand& command);

/// Which service an instance speaks for in the mesh: its proxy's destination, its own if it is native, else
/// none.
std::string_view mesh_destination(const model::ServiceInstance& service);

/// The node of this name, or null.
model::NodePtr find_node(const Transaction& transaction, std::string_view name, std::string_view peer = {});

/// Whether writing `check` over `before` changes the catalog.
bool is_change(const model::HealthCheck& before, const model::HealthCheck& check);
/// kFailedPrecondition if `holder`, whose gossip check is `serf`, keeps its name from `node`. Both may be
/// null.
Status check_name_holder(const model::Node& node, bool renamed, const model::NodePtr& holder,
                         const model::CheckPtr& serf);

/// Makes or changes a node; one of a known ID is renamed. kFailedPrecondition: a live node with another ID
/// holds the name.
Status ensure_node(Transaction& transaction, model::Node node);
/// kFailedPrecondition: an instance that Consul's servers refuse only when they apply it, for its metadata.
/// To be asked before ensure_service().
Status admit_service(std::string_view node, const model::ServiceInstance& service);
/// Makes or changes an instance on a node that is there.
void ensure_service(Transaction& transaction, const model::Node& node, model::ServiceInstance service);
/// Makes or changes a check on a node that is there. kFailedPrecondition: its service is not, or it has no
/// ID.
Status ensure_check(Transaction& transaction, const model::Node& node, model::HealthCheck check);

/// Removes a node that is there, with its instances and checks.
void delete_node(Transaction& transaction, const model::Node& node);
/// Removes an instance that is there, with its checks.
void delete_service(Transaction& transaction, std::string_view node, const model::ServiceInstance& service);
/// Removes a check; fine if there is none.
void delete_check(Transaction& transaction, std::string_view node, std::string_view check_id,
                  std::string_view peer = {});

/// \name Records of an image
/// As they were, with their indexes. A node comes before its services, and these before its checks.
/// Services and checks share their texts already; see TextPool.
/// @{
void put_back(Transaction& transaction, model::Node node);
/// What the instances of each service have in common, by its name: gathered with them, and put back last.
using Summaries = std::unordered_map<model::Text, ServiceSummary>;
/// Of two with the same id the first one counts.
void put_back(Transaction& transaction, const model::Node& node,
              std::shared_ptr<model::ServiceInstance> service, Summaries& summaries);
void put_back(Transaction& transaction, std::shared_ptr<model::HealthCheck> check);
void put_back(Transaction& transaction, Summaries&& summaries);
/// @}

}  // namespace discovery::state
