#include "lib/agent/cloud/sigv4.h"

#include <catch2/catch.hpp>

namespace discovery::cloud {
namespace {

std::string suite_signature(const char* method, const std::string& path,
                            std::vector<std::pair<std::string, std::string>> headers = {},
                            std::string_view body = {}) {
  health::WebTarget target{*health::parse_url("https://example.amazonaws.com"), method, std::move(headers)};
  target.url.target = path;
  sign_request(target, body, {"AKIDEXAMPLE", "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"}, "us-east-1",
               "service",
               std::chrono::system_clock::time_point(std::chrono::milliseconds(1'440'938'160'250)));
  return target.headers.back().second;
}

TEST_CASE("signatures match AWS's Signature Version 4 test suite", "[cloud]") {
  // get-vanilla, post-vanilla, get-space, post-header-value-case, post-x-www-form-urlencoded
  CHECK(suite_signature("GET", "/") ==
        "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, "
        "SignedHeaders=host;x-amz-date, "
        "Signature=5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31");
  CHECK_THAT(suite_signature("POST", "/"),
             Catch::EndsWith("5da7c1a2acd57cee7505fc6676e4e544621c30862966e37dddb68e92efbe5d6b"));
  CHECK_THAT(suite_signature("GET", "/example space/"),
             Catch::EndsWith("652487583200325589f1fba4c7e578f72c47cb61beeca81406b39ddec1366741"));
  CHECK_THAT(suite_signature("POST", "/", {{"My-Header1", "VALUE1"}}),
             Catch::EndsWith("cdbc9802e29d2942e5e10b5bccfdd67c5f22c7c4e8ae67b53629efa58b974b7d"));
  CHECK_THAT(
      suite_signature("POST", "/", {{"Content-Type", "application/x-www-form-urlencoded"}}, "Param1=value1"),
      Catch::EndsWith("ff11897932ad3f4e8b18135d722051e5ac45fc38421b1da7b9d196a0fe09473a"));
}

}  // namespace
}  // namespace discovery::cloud
