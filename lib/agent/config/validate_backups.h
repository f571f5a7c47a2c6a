#pragma once

#include <string>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/local/config.h"

namespace discovery::config {

/// Checks the keys of scheduled backups, as a part of validate(). Errors name the key and quote no
/// credential.
Status check_backups(const agent::Config& config, std::vector<std::string>& warnings);

}  // namespace discovery::config
