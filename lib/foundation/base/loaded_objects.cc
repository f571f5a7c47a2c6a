#include "lib/foundation/base/loaded_objects.h"

#include "lib/foundation/os/process.h"

namespace discovery::base {

std::vector<std::string> loaded_objects_named(std::string_view prefix) {
  std::vector<std::string> paths = os::loaded_libraries();
  std::erase_if(paths,
                [&](std::string_view path) { return !path.substr(path.rfind('/') + 1).starts_with(prefix); });
  return paths;
}

std::string loaded_object_at(const void* address) {
  const std::string path = os::library_at(address);
  return path.empty() ? "the executable" : path;
}

}  // namespace discovery::base
