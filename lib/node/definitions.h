#pragma once

#include <set>
#include <string>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/hcl/hcl.h"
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

// --- registrar ---------------------------------------------------------------------------------------------

/// Keeps an agent's services and checks as its configuration defines them, from one reload to the next.
/// Threads: the loop's. Blocks: never. The env and the agent outlive it.
class Registrar {
 public:
  Registrar(env::Env& env, model::LocalAgent& agent) : env_(env), agent_(agent) {}

  /// Registers what is defined, and takes off the agent what was defined before and is no more. A check that
  /// was there keeps its state. With `drop_others`, what was registered over the API goes too.
  /// REQUIRES: read_definitions() has made them; so nothing can fail, and what does is logged.
  void apply(Definitions definitions, bool drop_others);

 private:
  void register_all(Definitions definitions);
  void remove_missing(const std::set<std::string>& services, const std::set<std::string>& checks);

  env::Env& env_;
  model::LocalAgent& agent_;
  // Ids of what the configuration has defined.
  std::set<std::string> services_;
  std::set<std::string> checks_;
};

}  // namespace discovery::node
