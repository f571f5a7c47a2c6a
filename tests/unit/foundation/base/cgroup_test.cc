#include "lib/foundation/base/cgroup.h"

#include <limits>
#include <map>

#include <catch2/catch.hpp>

namespace discovery::base {
namespace {

constexpr const char* kUnifiedMount = "30 24 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";

std::optional<unsigned> cpu_limit_of(const std::string& cgroups, const std::string& mounts,
                                     std::map<std::string, std::string> files) {
  files["/proc/self/cgroup"] = cgroups;
  files["/proc/self/mountinfo"] = mounts;
  return cgroup_cpu_limit([&](const std::string& path) { return files[path]; });
}

std::optional<unsigned> cpu_limit_of(const std::string& cpu_max) {
  return cpu_limit_of("0::/\n", kUnifiedMount, {{"/cg/cpu.max", cpu_max}});
}

TEST_CASE("a cgroup's CPU quota is rounded up to whole processors") {
  CHECK(cpu_limit_of("10000 100000\n") == 1U);
  CHECK(cpu_limit_of("200000 100000\n") == 2U);
  CHECK(cpu_limit_of("200001 100000\n") == 3U);
  CHECK(cpu_limit_of("200000 50000\n") == 4U);
  CHECK(cpu_limit_of("18446744073709551615 2\n") == std::numeric_limits<unsigned>::max());
}

TEST_CASE("missing and malformed cgroup files are no limit") {
  for (const char* text :
       {"max 100000\n", "", "5", "5 0", "0 5", "-1 5", "5x 5", "5 5 5", "99999999999999999999 1"}) {
    CAPTURE(text);
    CHECK_FALSE(cpu_limit_of(text));
  }
  for (const char* cgroups : {"", "0:", "0::", "0::a", "1:memory:/"}) {
    CHECK_FALSE(cpu_limit_of(cgroups, kUnifiedMount, {{"/cg/cpu.max", "1 1"}}));
  }
  CHECK_FALSE(cpu_limit_of("0::/", "/ /cg - cgroup2 none rw", {{"/cg/cpu.max", "1 1"}}));
}

TEST_CASE("the lowest quota of nested cgroups applies") {
  const auto nested = [](const char* outer, const char* inner) {
    return cpu_limit_of(
        "0::/pods/a/cri:b\n", kUnifiedMount,
        {{"/cg/pods/cpu.max", outer}, {"/cg/pods/a/cri:b/cpu.max", inner}, {"/cg/pods/z/cpu.max", "1 1"}});
  };
  CHECK(nested("2 1", "4 1") == 2U);
  CHECK(nested("4 1", "3 1") == 3U);
  CHECK(nested("4 1", "max 1") == 4U);
}

TEST_CASE("cgroup v1 applies if it has the CPU controller") {
  const std::string mounts = std::string(kUnifiedMount) +
                             "31 24 0:27 / /set rw - cgroup cgroup rw,cpuset\n"
                             "32 24 0:28 / /v1 rw - cgroup cgroup rw,cpuacct,cpu\n";
  const std::map<std::string, std::string> files{{"/cg/cpu.max", "1 1"},
                                                 {"/v1/a/cpu.cfs_quota_us", "250000\n"},
                                                 {"/v1/a/cpu.cfs_period_us", "100000\n"},
                                                 {"/v1/a/b/cpu.cfs_quota_us", "-1\n"},
                                                 {"/v1/a/b/cpu.cfs_period_us", "100000\n"}};
  CHECK(cpu_limit_of("0::/\n3:cpuset:/\n2:cpuacct,cpu:/a/b\n", mounts, files) == 3U);
  CHECK(cpu_limit_of("3:cpuset:/a/b\n0::/\n", mounts, files) == 1U);
}

TEST_CASE("a container sees a part of the cgroup hierarchy") {
  const std::string part = "40 24 0:26 /docker/a /cg ro - cgroup2 cgroup2 rw\n";
  const std::map<std::string, std::string> files{
      {"/cg/cpu.max", "4 1"}, {"/cg/b/cpu.max", "3 1"}, {"/host/docker/cpu.max", "2 1"}, {"/cpu.max", "1 1"}};
  CHECK(cpu_limit_of("0::/docker/a", part, files) == 4U);
  CHECK(cpu_limit_of("0::/docker/a/b", part, files) == 3U);
  CHECK(cpu_limit_of("0::/docker/a/b", kUnifiedMount + part, files) == 3U);
  CHECK(cpu_limit_of("0::/docker/a", part + "41 24 0:26 / /host ro - cgroup2 none rw\n", files) == 2U);
  CHECK_FALSE(cpu_limit_of("0::/docker/ab", part, files));
  CHECK_FALSE(cpu_limit_of("0::/../b", kUnifiedMount, files));
}

TEST_CASE("the paths of cgroup mounts are unescaped") {
  CHECK(cpu_limit_of(R"(0::/a\x2db)", R"(1 0 0:1 /a\134x2db /c\040g rw - cgroup2 none rw)",
                     {{"/c g/cpu.max", "2 1"}}) == 2U);
}

}  // namespace
}  // namespace discovery::base
