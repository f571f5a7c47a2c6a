#pragma once

/// \file
/// Finds proxies that are registered with the local agent or in the catalog. Blocks: on the agent's HTTP API.

#include <string>
#include <string_view>
#include <vector>

#include "daemon/cli/api_client.h"
#include "daemon/cli/reply.h"
#include "lib/model/catalog/records.h"

namespace discovery::cli {

struct LocalProxy {
  model::ServiceInstance service{};  ///< `proxy` is never null
  std::string datacenter{};
};

/// The JSON body of a successful request.
Result<rapidjson::Document> get_json(ApiClient& client, const ApiRequest& request);

/// \name The only match
/// kNotFound or kInvalidArgument, with a message for the user.
/// @{
/// With a `node`, in the catalog.
Result<LocalProxy> proxy_by_id(ApiClient& client, const std::string& id, const std::string& node = {});
Result<LocalProxy> sidecar_for(ApiClient& client, const std::string& service_id);
/// With an empty `name`, any gateway of the kind.
Result<LocalProxy> gateway_of_kind(ApiClient& client, std::string_view kind, std::string_view name);
/// @}

}  // namespace discovery::cli
