#pragma once

#include <string>

#include "daemon/cli/api_client.h"
#include "daemon/cli/command.h"

namespace discovery::cli::secure {

/// Copies an agent's directory to where the packaged systemd unit reads it, and starts the unit. If that
/// agent is installed already, it is reloaded through `api`. Replaced files are kept, and are put back if
/// validation or the reload fails. Blocks.
Status install_agent(Context& context, const std::string& folder, const ApiClientConfig& api);

}  // namespace discovery::cli::secure
