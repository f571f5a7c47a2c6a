#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/local/config.h"
#include "lib/foundation/hcl/hcl.h"

namespace discovery::config {

/// Returns the flag that sets the key at `path`, for error messages.
using FlagName = std::string_view (*)(std::string_view path);

/// The inputs of an agent's configuration, from a command line or from a host program.
struct Sources {
  bool dev = false;
  std::vector<std::string> config_paths{};  ///< files and directories, in order
  std::string config_format{};              ///< "hcl", "json" or empty
  std::vector<std::string> fragments{};     ///< HCL texts
  /// The values of flags, under their configuration keys. Lists apply before the files, scalars after them.
  hcl::Value lists{hcl::Value::Object()};
  hcl::Value scalars{hcl::Value::Object()};
  FlagName flag_name = nullptr;
  agent::Config defaults{};
  /// Runs after all other sources and before validation.
  std::function<Status(agent::Config&)> apply_overrides{};
};

}  // namespace discovery::config
