#pragma once

#include <string>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/config/merge.h"
#include "lib/agent/local/config.h"

namespace discovery::config {

/// Refuses a configuration that asks for what is not there yet, where an agent that went on without it would
/// look safe and not be it. kFailedPrecondition: for each such key what would have happened, where it was
/// given and what to do instead. Other keys that nothing makes use of yet are warnings. Pure.
Status refuse_what_is_missing(const agent::Config& config, const Merge& merge);

/// Warns of `allow_reuse = false`. Consul accepts and ignores it too, so it must not stop a server. Pure.
void warn_of_jwt_reuse(const agent::Config& config, std::vector<std::string>& warnings);

}  // namespace discovery::config
