#include "lib/foundation/base/loaded_objects.h"

#include <link.h>

#include <cstddef>
#include <cstdint>
#include <span>

namespace discovery::base {
namespace {

template <class Visit>
void for_each_loaded_object(Visit visit) {
  ::dl_iterate_phdr(
      [](dl_phdr_info* object, std::size_t /*size*/, void* context) {
        (*static_cast<Visit*>(context))(*object);
        return 0;
      },
      &visit);
}

}  // namespace

std::vector<std::string> loaded_objects_named(std::string_view prefix) {
  std::vector<std::string> paths;
  for_each_loaded_object([&](const dl_phdr_info& object) {
    const std::string_view path = object.dlpi_name;
    if (path.substr(path.rfind('/') + 1).starts_with(prefix)) paths.emplace_back(path);
  });
  return paths;
}

std::string loaded_object_at(const void* address) {
  std::string path;
  for_each_loaded_object([&](const dl_phdr_info& object) {
    const std::uintptr_t offset = reinterpret_cast<std::uintptr_t>(address) - object.dlpi_addr;
    for (const auto& segment : std::span(object.dlpi_phdr, object.dlpi_phnum)) {
      if (segment.p_type == PT_LOAD && offset - segment.p_vaddr < segment.p_memsz) path = object.dlpi_name;
    }
  });
  return path.empty() ? "the executable" : path;
}

}  // namespace discovery::base
