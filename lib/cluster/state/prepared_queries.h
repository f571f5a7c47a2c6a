#pragma once

/// \file
/// How prepared queries are kept, found and executed (https://developer.hashicorp.com/consul/api-docs/query).
/// Deterministic.

#include <optional>
#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/store.h"
#include "lib/model/command.h"
#include "lib/model/kv/session.h"
#include "lib/model/query.h"

namespace discovery::state {

/// \name Writing. Threads: the writer's.
/// @{
/// Makes, changes or deletes a query; none is deleted where there is none. kFailedPrecondition with Consul's
/// text: its name is another's, its session has ended, or its template cannot be filled in.
Status write_prepared_query(Transaction& transaction, const model::PreparedQueryCommand& command);
/// Deletes the queries that end with a session.
void end_prepared_queries(Transaction& transaction, const model::SessionKey& session);
/// Puts back a query of an image, as it was.
void put_back(Transaction& transaction, const model::PreparedQueryPtr& query);
/// @}

/// \name Reading. Threads: any.
/// @{
/// The query of an ID, or null. kInvalidArgument with Consul's text if it is no ID.
Result<model::PreparedQueryPtr> find_prepared_query(const Snapshot& snapshot, std::string_view id);

/// All queries, by ID.
model::PreparedQueries prepared_queries_of(const Snapshot& snapshot);

/// The query that an ID or a name stands for, and if it is a template, filled in; null if there is none.
/// kInvalidArgument with Consul's text.
Result<model::PreparedQueryPtr> resolve_prepared_query(const Snapshot& snapshot, std::string_view id_or_name);

Evaluation read(const model::GetPreparedQuery& query, const Snapshot& snapshot);
Evaluation read(const model::ListPreparedQueries& query, const Snapshot& snapshot);
Evaluation read(const model::ExplainPreparedQuery& query, const Snapshot& snapshot);
/// With another node that is to be near than the query says, unless that is empty; "_agent" and "_ip" stand
/// for those who ask. Other datacenters are out of reach, and so is what is imported from other clusters.
Evaluation execute_prepared_query(const model::ExecutePreparedQuery& query, std::string_view near,
                                  const Snapshot& snapshot);
inline Evaluation read(const model::ExecutePreparedQuery& query, const Snapshot& snapshot) {
  return execute_prepared_query(query, {}, snapshot);
}
/// Which instances executing it would look at; nothing if there is no such query.
std::optional<model::ListServiceHealth> instances_of(const model::ExecutePreparedQuery& query,
                                                     const Snapshot& snapshot);
/// @}

}  // namespace discovery::state
