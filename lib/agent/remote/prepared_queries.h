#pragma once

/// \file
/// Managing prepared queries over HTTP (https://developer.hashicorp.com/consul/api-docs/query).
/// Threads: the loop's. Blocks: never. Errors: as RemoteBackend.

#include <string_view>

#include "lib/agent/remote/link.h"
#include "lib/model/backend.h"

namespace discovery::remote {

/// Creates, updates or deletes a query. The outcome has its ID.
void apply_prepared_query(Link& link, const model::PreparedQueryCommand& command, const Call& call,
                          std::string_view datacenter, Async<model::Outcome>::Callback done);

/// Lists the queries. kInvalidArgument for a blocking query.
void list_prepared_queries(Link& link, const model::Read& read, std::string_view datacenter,
                           Async<model::Answer>::Callback done);

}  // namespace discovery::remote
