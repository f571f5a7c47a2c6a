#include "lib/agent/local/exposed_checks.h"

#include <catch2/catch.hpp>

namespace discovery::agent {
namespace {

TEST_CASE("exposed checks change only their address, and share a range of ports", "[expose]") {
  std::map<std::string, std::string> targets;
  ExposedChecks checks(100, 101, [&](const model::CheckSpec& spec, std::int64_t) {
    CHECK(spec.method == "HEAD");
    targets[spec.id] = spec.http + spec.grpc;
  });
  const auto add = [&](const std::string& id, const std::string& target) {
    model::CheckSpec spec;
    spec.id = id;
    spec.service_id = "web";
    spec.method = "HEAD";
    spec.interval = std::chrono::seconds(1);
    (target.starts_with("http") ? spec.http : spec.grpc) = target;
    checks.add(spec);
  };
  add("http", "http://user:secret@localhost/health?to=a@b");
  add("grpc", "[::1]:50/name");
  add("third", "http://localhost:81");
  add("tls", "https://localhost/");

  std::vector<model::ExposePath> paths;
  CHECK(checks.expose({"tls"}, "fd00::1", paths).code() == Code::kInvalidArgument);
  CHECK(checks.expose({"http", "grpc", "ttl", "third"}, "fd00::1", paths).code() == Code::kResourceExhausted);
  CHECK(targets == decltype(targets){{"http", "http://user:secret@[fd00::1]:100/health?to=a@b"},
                                     {"grpc", "[fd00::1]:101/name"}});
  CHECK(paths == decltype(paths){{100, "/health", 80, "http", true},
                                 {101, "/grpc.health.v1.Health/Check", 50, "http2", true}});

  checks.restore({"grpc"});
  CHECK(targets["grpc"] == "[::1]:50/name");
  CHECK(checks.expose({"third"}, "10.0.0.1", paths).ok());
  CHECK(targets["third"] == "http://10.0.0.1:101/");
}

}  // namespace
}  // namespace discovery::agent
