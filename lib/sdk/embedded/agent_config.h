#pragma once

/// \file
/// Turns AgentOptions into the configuration of an agent in this process. Errors name the option.

#include <discovery/agent_options.h>
#include <discovery/env.h>

#include "lib/agent/local/config.h"

namespace discovery::api {

/// Reads the configuration files, applies the options and validates the result. Blocks: reads files.
Result<agent::Config> make_config(const AgentOptions& options, LogSink& log);

/// Applies only the token and the TLS options. Blocks: reads files.
Status apply_credentials(const AgentOptions& options, agent::Config& config);

}  // namespace discovery::api
