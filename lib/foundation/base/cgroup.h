#pragma once

#include <functional>
#include <optional>
#include <string>

namespace discovery::base {

/// Returns the contents of the file at an absolute path, or an empty string if it cannot be read.
using CgroupFileReader = std::function<std::string(const std::string& path)>;

/// The CPU quota of this process in processors, rounded up: the lowest among its cgroup and the ancestors
/// that are mounted, for cgroup v1 and v2 (see cgroups(7)). Missing and malformed files count as no quota.
/// Does no I/O except through `read`. Threads: any.
std::optional<unsigned> cgroup_cpu_limit(const CgroupFileReader& read);

}  // namespace discovery::base
