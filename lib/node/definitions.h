#pragma once

#include <vector>

#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::node {

/// The API form of a definition as agent::Config has it: the body of PUT /v1/agent/service/register or
/// .../check/register (https://developer.hashicorp.com/consul/api-docs/agent/service#register-service), with
/// only what is set. "enable_tag_override" becomes "EnableTagOverride"; keys that users choose (metadata,
/// headers, proxy configuration) stay as they are. Pure.
hcl::Value to_api_form(const hcl::Value& definition);

/// The services and checks that configuration files define, as the agent takes them.
struct Definitions {
  std::vector<model::ServiceSpec> services;
  std::vector<model::CheckSpec> checks;
};

/// Reads the definitions of a configuration and tries all of them out, so that registering them afterwards,
/// in this order, cannot fail half way. Pure. Errors: kInvalidArgument with Consul's text for the first that
/// is wrong, and the place of its definition: "Failed to register service "web": Invalid Service Meta: ...
/// (web.hcl:3)".
Result<Definitions> read_definitions(const agent::Config& config);

}  // namespace discovery::node
