#pragma once

/// \file
/// The requests that change an agent's services and checks. Pure.

#include <string>
#include <string_view>

#include "lib/agent/remote/connections.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::remote {

Request register_request(const model::ServiceSpec& spec);
Request register_request(const model::CheckSpec& spec);
Request deregister_request(bool is_service, const std::string& id);
Request maintenance_request(const std::string& service, bool enable, const std::string& reason);
Request report_request(const std::string& check, std::string_view status, std::string_view output);

/// As failure_of(), but kNotFound where an older agent reports an unknown service or check with status 500.
Status agent_failure(const http1::ClientResponse& response, bool writes);
/// The result of one of the requests above.
Status change_result(const Ending& ending);

}  // namespace discovery::remote
