#pragma once

#include <string_view>

#include <discovery/status.h>

namespace discovery::config {

/// The number of a syslog facility such as "LOCAL0", in any case. kInvalidArgument with Consul's message.
Result<int> syslog_facility(std::string_view name);

}  // namespace discovery::config
