#pragma once

#include <discovery/status.h>

#include "lib/agent/config/merge.h"
#include "lib/agent/local/config.h"

namespace discovery::config {

/// Refuses a configuration that asks for what is not there yet, where an agent that went on without it would
/// look safe and not be it. kFailedPrecondition: for each such key what would have happened, where it was
/// given and what to do instead. Other keys that nothing makes use of yet are warnings. Pure.
Status refuse_what_is_missing(const agent::Config& config, const Merge& merge);

}  // namespace discovery::config
