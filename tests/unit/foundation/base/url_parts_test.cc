#include "lib/foundation/base/url_parts.h"

#include <catch2/catch.hpp>

namespace discovery::base {
namespace {

TEST_CASE("a URL is split at the last @ before its target") {
  const UrlParts url = split_url("https://me:p@ss@[::1]:80/a@b?c#d");
  CHECK(url.scheme == "https");
  CHECK(url.user_info == "me:p@ss");
  CHECK(url.address == "[::1]:80");
  CHECK(url.target == "/a@b?c#d");

  CHECK(split_url("unix:///run/a.sock").after_scheme == "/run/a.sock");
  CHECK_FALSE(split_url("host:80/a").scheme);
  CHECK(split_url("host:80?a").address == "host:80");
}

TEST_CASE("colons in brackets belong to the host") {
  CHECK(split_address("[::1]:80").host == "::1");
  CHECK(split_address("[::1]:80").port == "80");
  CHECK_FALSE(split_address("[::1]").port);
  CHECK_FALSE(split_address("").port);
  CHECK(split_address("::1").has_extra_colons());
  for (const char* text : {"[", "[::1", "[::1]80", "[::1]]:80", "[::1]:80:80"}) {
    INFO(text);
    CHECK(split_address(text).has_stray_bracket());
  }
}

TEST_CASE("an address to connect to needs a valid port") {
  CHECK(*split_host_port(":65535") == std::pair<std::string, std::uint16_t>("127.0.0.1", 65535));
  for (const std::string text : {"a:", "a:0", "a:65536", "a:+1", "a:1 "})
    CHECK(split_host_port(text).status().message() == "address " + text + ": invalid port");
  CHECK(split_host_port("[::1]").status().message() == "address [::1]: missing port in address");
}

}  // namespace
}  // namespace discovery::base
