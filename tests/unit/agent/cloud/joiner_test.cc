#include "lib/agent/cloud/joiner.h"

#include <deque>

#include <catch2/catch.hpp>

#include "lib/net/http1/server.h"
#include "tests/unit/agent/cloud/dialogue.h"

namespace discovery::cloud {
namespace {

using namespace std::chrono_literals;

/// A Joiner, an API server and a pool on a simulated machine.
struct JoinerFixture : Dialogue, http1::Handler {
  JoinerFixture() {
    write("/k/config", kubeconfig_with("token: SECRET"));
    server.serve(*machine.listen({"127.0.0.1", 6443}, {}));
    REQUIRE(joiner->add("provider=k8s kubeconfig=/k/config").ok());
  }

  std::uint64_t body_limit(const http1::Request&) override { return 0; }
  /// Stays silent once `responses` has run out.
  void handle(http1::Request&, http1::Responder responder) override {
    requested_at.push_back(world.now());
    if (responses.empty()) return unanswered.push_back(std::move(responder));
    std::move(responder).send(std::move(responses.front()));
    responses.pop_front();
  }
  void serve_pods(const Addresses& ips) { responses.push_back(http1::text_response(200, pod_list(ips))); }
  void throttle(const char* seconds) {
    responses.emplace_back(http1::text_response(429, "")).headers.add("Retry-After", seconds);
  }

  void begin() {
    outcome.clear();
    const auto join = [this](const Addresses& addresses, Joiner::Done done) {
      batches.push_back(addresses);
      reachable ? done(addresses.size()) : done(Status(Code::kUnavailable, "refused"));
    };
    joiner->attempt(join, [this](const Result<std::size_t>& joined) {
      outcome = joined.ok() ? std::to_string(*joined) : joined.status().message();
    });
  }
  std::string await() {
    REQUIRE(world.run_until([this] { return !outcome.empty(); }, 10min));
    return outcome;
  }
  std::string attempt() {
    begin();
    return await();
  }

  http1::Server server{machine, {}, *this};
  std::unique_ptr<Joiner> joiner = std::make_unique<Joiner>(machine, "LAN");
  std::deque<http1::Response> responses;
  std::vector<http1::Responder> unanswered;
  std::vector<Duration> requested_at;
  std::vector<Addresses> batches;
  bool reachable = true;
  std::string outcome;
};

TEST_CASE_METHOD(JoinerFixture, "every attempt looks up again, and no match is a failure", "[cloud]") {
  serve_pods({});
  CHECK_THAT(attempt(), Catch::StartsWith("provider=k8s kubeconfig=/k/config: No servers to join"));
  CHECK_FALSE(joiner->lookup_failure().ok());
  serve_pods({"10.0.0.7"});
  CHECK(attempt() == "1");
  CHECK(batches == std::vector<Addresses>{{"10.0.0.7"}});
  CHECK(joiner->lookup_failure().ok());
}

TEST_CASE_METHOD(JoinerFixture, "Retry-After is obeyed within the lookup's deadline", "[cloud]") {
  throttle("7");
  serve_pods({"10.0.0.7"});
  CHECK(attempt() == "1");
  CHECK(requested_at.at(1) - requested_at.at(0) >= 7s);
  throttle("99999999999999");
  throttle("60");
  CHECK_THAT(attempt(), Catch::EndsWith("no result within 2m0s"));
}

TEST_CASE_METHOD(JoinerFixture, "a silent API times out and delays no other entry", "[cloud]") {
  REQUIRE(joiner->add("static").ok());
  begin();
  CHECK(batches == std::vector<Addresses>{{"static"}});
  CHECK(await() == "1");
  CHECK(requested_at.size() == 3);
  CHECK(joiner->lookup_failure().code() == Code::kDeadlineExceeded);
}

TEST_CASE_METHOD(JoinerFixture, "many addresses are joined in batches until some answer", "[cloud]") {
  Addresses ips(Joiner::kBatchSize + 1);
  for (std::size_t i = 0; i < ips.size(); ++i) ips[i] = "10.0.1." + std::to_string(i);
  serve_pods(ips);
  CHECK(attempt() == "128");
  reachable = false;
  serve_pods(ips);
  CHECK(attempt() == "refused");
  REQUIRE(batches.size() == 3);
  batches[1].push_back(batches[2].at(0));
  CHECK_THAT(batches[1], Catch::UnorderedEquals(ips));
}

TEST_CASE("a Joiner can be destroyed after any event", "[cloud]") {
  for (int events = 0;; ++events) {
    JoinerFixture fixture;
    fixture.throttle("1");
    fixture.serve_pods({"10.0.0.7"});
    fixture.begin();
    for (int i = 0; i < events; ++i) REQUIRE(fixture.world.step());
    if (!fixture.outcome.empty()) break;
    fixture.joiner.reset();
    fixture.world.run_for(5min);
    CHECK(fixture.batches.empty());
  }
}

}  // namespace
}  // namespace discovery::cloud
