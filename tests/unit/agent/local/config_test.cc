#include "lib/agent/local/config.h"

#include <string>

#include <catch2/catch.hpp>

namespace discovery::agent {
namespace {

TEST_CASE("the snapshot limit is configurable and independent of ACLs") {
  Config config;
  CHECK(snapshot_limit(config) == std::uint64_t{8} << 30);
  config.acl.enabled = true;
  CHECK(snapshot_limit(config) == std::uint64_t{8} << 30);
  config.limits.snapshot_max_size = 5;
  CHECK(snapshot_limit(config) == 5);
}

TEST_CASE("names of datacenters") {
  for (const char* name : {"dc1", "a", "east_1-b", "0"}) CHECK(is_valid_datacenter(name));
  for (const char* name : {"", "DC1", "a.b", "a b", "\xC3\xA9"}) CHECK_FALSE(is_valid_datacenter(name));
}

TEST_CASE("versions of IP") {
  CHECK(ip_version("127.0.0.1") == 4);
  CHECK(ip_version("::1") == 6);
  CHECK(ip_version("::ffff:10.0.0.1") == 6);
  for (const char* text : {"", "1.2.3", "1.2.3.256", "host", "[::1]", "127.0.0.1:80", "fe80::1%eth0"}) {
    CHECK(ip_version(text) == 0);
  }
}

}  // namespace
}  // namespace discovery::agent
