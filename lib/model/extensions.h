#pragma once

#include <string_view>

#include "lib/model/command.h"

namespace discovery::model {

/// The feature of later Consul releases that a command stores, and that servers of Consul 1.16 or of earlier
/// releases of this program would lose: "templated policies", "policy binding rules", "multi-port services"
/// or "session checks". Empty if it uses none. Pure.
std::string_view extension_used(const Command& command);

}  // namespace discovery::model
