#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <discovery/instance.h>
#include <discovery/status.h>

namespace discovery::backends {

/// One `service` of a file in Consul's format.
struct Definition {
  std::string service{};  ///< its name; empty if that is what is wrong
  Result<Instance> instance;
  bool has_checks = false;
  std::string content{};  ///< of a broken one, as JSON, to recognize it after an edit
};

/// Reads the `service` and `services` keys, and skips an agent's other settings. `path` is for messages, and
/// selects JSON if it ends in ".json". `bytes` may be in any encoding that editors write. Instances without
/// an address get `default_address`. kInvalidArgument if the file as a whole cannot be read, or
/// if it `needs_services` and has neither key. Pure.
Result<std::vector<Definition>> read_definitions(const std::string& path, std::string_view bytes,
                                                 const std::string& default_address,
                                                 bool needs_services = false);

}  // namespace discovery::backends
