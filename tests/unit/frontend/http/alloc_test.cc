#include <cstddef>
#include <string>

#include <catch2/catch.hpp>

#include "lib/frontend/http/v1/bodies.h"
#include "tests/support/count_allocations.h"
#include "tests/unit/frontend/http/fakes.h"

/// \file
/// Counts what a read of one key allocates: this is the path that all speed of the KV store goes through.

#ifdef DISCOVERY_COUNT_ALLOCATIONS

using namespace discovery;
using namespace discovery::http::testing;

namespace {

/// A backend that costs nothing: it has the answer, and remembers nothing.
class ReadyBackend final : public model::Backend {
 public:
  model::Answer ready = answer(entries({entry("config/app/key-0001", std::string(100, 'v'))}), 16);

  Async<model::Outcome> apply(model::Command, Call) override { unexpected(); }
  Async<model::SessionPtr> renew_session(std::string, Call) override { unexpected(); }
  Async<model::Answer> query(model::Query, model::Read) override { return ready; }
  std::unique_ptr<model::WatchHandle> watch(model::Query, model::Read, model::Sink&) override {
    unexpected();
  }
};

}  // namespace

TEST_CASE("reading one key allocates its name and its text, and nothing else") {
  ReadyBackend backend;
  FakeAgent agent;
  FakeEnv env;
  http::Api api(backend, agent, env, default_options());
  Kept kept;
  const http1::Header headers[] = {
      {"Host", "127.0.0.1:8500"}, {"User-Agent", "test"}, {"Accept-Encoding", "gzip"}};
  const auto ask = [&] {
    http1::Request request;
    request.method = "GET";
    request.target = "/v1/kv/config/app/key-0001";
    request.headers = headers;
    api.handle(request, http1::Responder(kept));
  };
  ask();
  REQUIRE(kept.status() == 200);

  constexpr std::size_t kRounds = 1000;
  const std::size_t before = count.allocations;
  for (std::size_t i = 0; i < kRounds; ++i) ask();
  CHECK(count.allocations == before + 2 * kRounds);
}

TEST_CASE("the values of a transaction share one allocation") {
  const std::string verb = GENERATE("set", "delete-tree", "check-session");
  const auto allocations_for = [&verb](std::size_t keys) {
    const std::string one =
        R"({"KV":{"Verb":")" + verb + R"(","Key":"k","Value":")" + std::string(136, 'A') + R"("}})";
    std::string body = "[" + one;
    for (std::size_t i = 1; i < keys; ++i) body += "," + one;
    body += "]";
    const std::size_t before = count.allocations;
    const auto operations = http::v1::read_operations(body, {});
    const std::size_t made = count.allocations - before;
    REQUIRE(operations.ok());
    CHECK(operations->size() == keys);
    return made;
  };
  CHECK(allocations_for(64) == allocations_for(1));
}

#endif
