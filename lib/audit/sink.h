#pragma once

#include <discovery/status.h>

#include "lib/foundation/hcl/hcl.h"
#include "lib/foundation/logfile/log_file.h"

namespace discovery::audit {

/// Reads the value of the key `audit.sink`. kInvalidArgument names the setting at fault. Pure.
Result<LogFile::Options> read_sink(const hcl::Value& sinks);

}  // namespace discovery::audit
