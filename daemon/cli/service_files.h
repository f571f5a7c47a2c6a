#pragma once

#include <span>
#include <string>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/hcl/hcl.h"

namespace discovery::cli {

/// The services that configuration files define.
struct ServiceFiles {
  /// In the form of the HTTP API. Each includes the top-level checks whose service_id names it.
  std::vector<hcl::Value> services{};
  /// One line for each part of the files that `services` leaves out.
  std::vector<std::string> warnings{};
};

/// Reads files and directories as the agent does. Blocks on the disk. Errors: those of
/// config::load_agent_config(); kInvalidArgument if they define no service.
Result<ServiceFiles> read_service_files(std::span<const std::string> paths);

/// The ID under which a service in the form of the HTTP API is registered. Pure.
std::string service_id_of(const hcl::Value& service);

}  // namespace discovery::cli
