#include "lib/foundation/env/directories.h"

#include <algorithm>
#include <string_view>

#include "lib/foundation/env/posix_files.h"

namespace discovery::env {

Status PosixFiles::remove_leftovers(const std::string& directory) {
  const auto names = regular_files(directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (!std::string_view(name).ends_with(kTemporarySuffix)) continue;
    const std::string path = directory + "/" + name;
    if (Status removed = unlink_file(path); !removed.ok()) return removed;
  }
  return {};
}

Result<std::vector<std::string>> PosixFiles::list(const std::string& directory) {
  auto names = regular_files(directory);
  if (!names.ok()) return names;
  std::erase_if(*names,
                [](const std::string& name) { return std::string_view(name).ends_with(kTemporarySuffix); });
  std::sort(names->begin(), names->end());
  return names;
}

}  // namespace discovery::env
