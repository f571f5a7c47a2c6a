#include "lib/foundation/base/process.h"

#include <algorithm>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>

#include "lib/foundation/base/cgroup.h"
#include "lib/foundation/os/threads.h"

namespace discovery::base {
namespace {

std::string read_kernel_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

}  // namespace

unsigned usable_processors() {
  // Read once: thread pools keep their size, and a host's mount table can have thousands of lines.
  static const std::optional<unsigned> limit = cgroup_cpu_limit(read_kernel_file);
  const unsigned processors = os::allowed_processors();
  return std::min(processors, limit.value_or(processors));
}

}  // namespace discovery::base
