// The kernel's cgroup files in the order in which they are read, separated by '|'. A limit is never 0.

#include <cstdint>
#include <cstdlib>

#include "lib/foundation/base/cgroup.h"
#include "lib/foundation/base/strings.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto files = discovery::base::split({reinterpret_cast<const char*>(data), size}, '|');
  std::size_t next = 0;
  const auto read = [&](const std::string&) { return std::string(next < files.size() ? files[next++] : ""); };
  if (discovery::base::cgroup_cpu_limit(read) == 0U) std::abort();
  return 0;
}
