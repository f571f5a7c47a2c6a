#include "lib/foundation/base/cgroup.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

#include "lib/foundation/base/strings.h"

namespace discovery::base {
namespace {

constexpr std::size_t kMaxCgroupPath = 4096;

/// The process's cgroup in the hierarchy that has the CPU controller.
struct CpuCgroup {
  bool v2 = false;
  std::string path;  ///< empty for the root
};

struct CgroupLocation {
  std::string mount_point;
  std::string below;  ///< the rest of the cgroup's path; empty, or starts with a slash
};

bool has_list_item(std::string_view list, char separator, std::string_view item) {
  const std::vector<std::string_view> items = split(list, separator);
  return std::find(items.begin(), items.end(), item) != items.end();
}

/// Lines are ID:CONTROLLERS:PATH. A controller that is bound to v1 is not available in v2.
std::optional<CpuCgroup> parse_cpu_cgroup(std::string_view text) {
  std::optional<CpuCgroup> found;
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> fields = split(line, ':');
    if (fields.size() < 3) continue;
    std::string_view path = line.substr(fields[0].size() + fields[1].size() + 2);
    if (!path.starts_with('/') || path.size() > kMaxCgroupPath) continue;
    if (path == "/") path = {};
    if (has_list_item(fields[1], ',', "cpu")) return CpuCgroup{false, std::string(path)};
    if (fields[0] == "0") found = CpuCgroup{true, std::string(path)};
  }
  return found;
}

/// mountinfo writes white space and backslashes as a backslash and three octal digits.
std::string unescape_mount_path(std::string_view text) {
  std::string path;
  while (!text.empty()) {
    unsigned char code = 0;
    const bool escaped = text.size() >= 4 && text[0] == '\\' &&
                         std::from_chars(text.data() + 1, text.data() + 4, code, 8).ptr == text.data() + 4;
    path += escaped ? static_cast<char>(code) : text[0];
    text.remove_prefix(escaped ? 4 : 1);
  }
  return path == "/" ? std::string() : path;
}

/// Lines are "ID PARENT DEVICE ROOT MOUNT_POINT OPTIONS [TAG...] - TYPE SOURCE OPTIONS". Picks the mount that
/// shows the most ancestors, unless a later one covers it.
std::optional<CgroupLocation> locate_cgroup(const CpuCgroup& cgroup, std::string_view mountinfo) {
  std::optional<CgroupLocation> best;
  for (const std::string_view line : split(mountinfo, '\n')) {
    const std::size_t type = line.find(cgroup.v2 ? " - cgroup2 " : " - cgroup ");
    if (type == std::string_view::npos) continue;
    if (!cgroup.v2 && !has_list_item(line.substr(line.rfind(' ') + 1), ',', "cpu")) continue;
    const std::vector<std::string_view> fields = split(line.substr(0, type), ' ');
    if (fields.size() < 6 || fields[4].size() > kMaxCgroupPath) continue;
    const std::string root = unescape_mount_path(fields[3]);
    if (cgroup.path != root && !cgroup.path.starts_with(root + '/')) continue;
    const CgroupLocation location{unescape_mount_path(fields[4]), cgroup.path.substr(root.size())};
    // The process is outside of its cgroup namespace.
    if (has_list_item(location.below, '/', "..")) continue;
    if (!best || location.below.size() > best->below.size() || location.mount_point == best->mount_point) {
      best = location;
    }
  }
  return best;
}

/// 0 for anything but a positive number, including "max" and "-1", which mean no quota.
std::uint64_t parse_cgroup_us(std::string_view text) {
  text = trim(text);
  std::uint64_t value = 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, value).ptr == end ? value : 0;
}

std::optional<unsigned> quota_in_processors(std::string_view quota, std::string_view period) {
  const std::uint64_t quota_us = parse_cgroup_us(quota);
  const std::uint64_t period_us = parse_cgroup_us(period);
  if (quota_us == 0 || period_us == 0) return std::nullopt;
  return static_cast<unsigned>(
      std::min<std::uint64_t>((quota_us - 1) / period_us + 1, std::numeric_limits<unsigned>::max()));
}

std::optional<unsigned> read_cgroup_quota(const std::string& folder, bool v2, const CgroupFileReader& read) {
  if (!v2)
    return quota_in_processors(read(folder + "/cpu.cfs_quota_us"), read(folder + "/cpu.cfs_period_us"));
  const std::string text = read(folder + "/cpu.max");
  const std::vector<std::string_view> fields = split(text, ' ');
  return fields.size() == 2 ? quota_in_processors(fields[0], fields[1]) : std::nullopt;
}

}  // namespace

std::optional<unsigned> cgroup_cpu_limit(const CgroupFileReader& read) {
  const std::optional<CpuCgroup> cgroup = parse_cpu_cgroup(read("/proc/self/cgroup"));
  if (!cgroup) return std::nullopt;
  const std::optional<CgroupLocation> location = locate_cgroup(*cgroup, read("/proc/self/mountinfo"));
  if (!location) return std::nullopt;

  std::optional<unsigned> lowest;
  for (std::string below = location->below;; below.resize(below.rfind('/'))) {
    if (const std::optional<unsigned> quota =
            read_cgroup_quota(location->mount_point + below, cgroup->v2, read)) {
      lowest = std::min(*quota, lowest.value_or(*quota));
    }
    if (below.empty()) return lowest;
  }
}

}  // namespace discovery::base
