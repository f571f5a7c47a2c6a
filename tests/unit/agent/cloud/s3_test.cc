#include <catch2/catch.hpp>

#include "lib/agent/cloud/s3_client.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::cloud {
namespace {

TEST_CASE("a bucket is in the host name only where that can work", "[cloud]") {
  const auto url = [](const char* service, const char* bucket, bool force_path_style = false) {
    return s3_bucket_url(*health::parse_url(service), bucket, force_path_style).to_string();
  };
  CHECK(url("https://s3.test:9000", "b") == "https://b.s3.test:9000/");
  CHECK(url("https://s3.test/base/", "b", true) == "https://s3.test/base/b");
  CHECK(url("https://s3.test", "a.b") == "https://s3.test/a.b");
  CHECK(url("http://localhost", "b") == "http://localhost/b");
  CHECK(url("http://[::1]:9000", "b") == "http://[::1]:9000/b");
  CHECK(aws_host("s3", "cn-north-1", false, false) == "s3.cn-north-1.amazonaws.com.cn");
  CHECK(aws_host("s3", "us-gov-west-1", true, true) == "s3-fips.dualstack.us-gov-west-1.amazonaws.com");
}

TEST_CASE("S3 credentials are renewed during a long transfer, which has no request limit", "[cloud]") {
  env::Simulation world{1};
  const Variables variables([](std::string_view name) {
    return name == "AWS_CONTAINER_CREDENTIALS_FULL_URI" ? "http://127.0.0.1/role" : nullptr;
  });
  const S3Settings settings{.bucket = "b", .endpoint = "http://s3.test"};
  S3Client client(settings, variables, world.add_env("agent"));
  const S3Client::Next finished = [] { return Status(); };
  for (const std::string id : {"first", "second"}) {
    const Step lookup = client.put("a b", "content", finished);
    REQUIRE(lookup.request.target.url.to_string() == "http://127.0.0.1/role");
    const Step put = lookup.next(http1::ClientResponse{
        .status = 200, .body = R"({"SecretAccessKey": "s", "AccessKeyId": ")" + id + "\"}"});
    CHECK(put.request.target.url.to_string() == "http://b.s3.test/a%20b");
    CHECK(put.request.body == "content");
    CHECK_THAT(put.request.target.headers.back().second,
               Catch::Contains("Credential=" + id + "/") && Catch::Contains("/us-east-1/s3/"));
    int deletes = 0;
    for (int i = 0; i < 2 * kMaxRequests; ++i)
      deletes += client.remove("k", finished).request.target.method == "DELETE" ? 1 : 0;
    CHECK(deletes == 2 * kMaxRequests);
    world.run_for(std::chrono::minutes(5));
  }
}

}  // namespace
}  // namespace discovery::cloud
