#pragma once

#include <string>

#include <discovery/status.h>

#include "lib/foundation/env/posix.h"

namespace discovery {

/// Connects a non-blocking Unix socket of `type` (SOCK_DGRAM or SOCK_STREAM). A leading '@' selects the
/// abstract namespace. Errors name the path. Threads: any. Blocks: never.
Result<env::UniqueFd> connect_unix_socket(const std::string& path, int type);

}  // namespace discovery
