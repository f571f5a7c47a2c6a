// Unit tests of examples/greeter.cc, without a daemon and in virtual time.

#if __has_include(<catch2/catch.hpp>)
#include <catch2/catch.hpp>
#else
#include <catch2/catch_test_macros.hpp>
#endif

#include <discovery/testing/fixture.h>

#define GREETER_NO_MAIN
#include "examples/greeter.cc"  // NOLINT(bugprone-suspicious-include): the example is one file

namespace {

struct GreeterTest {
  std::string heartbeat() const {
    const auto key = fixture.agent().kv().get("greeter/heartbeat").get();
    REQUIRE(key.ok());
    return key->value->value_or(discovery::KvPair()).value;
  }

  discovery::testing::Fixture fixture;
  Greeter greeter{fixture.agent(), "alice", [](const std::string&) {}};
};

TEST_CASE_METHOD(GreeterTest, "it uses the last valid greeting") {
  REQUIRE(greeter.start(8080).ok());
  CHECK(greeter.greet() == "Hello from alice");
  REQUIRE(fixture.put("greeter/config/greeting", "Hi").ok());
  CHECK(greeter.greet() == "Hi from alice");
  REQUIRE(fixture.put("greeter/config/greeting", "").ok());
  CHECK(greeter.greet() == "Hi from alice");
}

TEST_CASE_METHOD(GreeterTest, "it calls only healthy peers") {
  REQUIRE(fixture.add_instance({.name = "greeter", .id = "bob"}).ok());
  REQUIRE(fixture.add_instance({.name = "greeter", .id = "carol"}).ok());
  REQUIRE(fixture.set_health("bob", discovery::Health::kCritical).ok());
  discovery::Resolver peers = greeter.peers();
  for (int call = 0; call < 2; ++call) CHECK(peers.pick().value()->id == "carol");
  REQUIRE(fixture.remove_instance("carol").ok());
  CHECK(greeter.is_alone());
}

TEST_CASE_METHOD(GreeterTest, "it writes heartbeats only while it leads") {
  REQUIRE(fixture.end_term("greeter/leader").ok());
  REQUIRE(greeter.start(8080).ok());
  fixture.run_for(1min);
  CHECK(heartbeat().empty());

  REQUIRE(fixture.grant_term("greeter/leader").ok());
  fixture.run_for(10s);
  CHECK(heartbeat() == "alice 10");

  REQUIRE(fixture.end_term("greeter/leader").ok());
  fixture.run_for(1min);
  CHECK(heartbeat() == "alice 10");
}

TEST_CASE_METHOD(GreeterTest, "draining ends its term and its registration") {
  auto registered = fixture.agent().registry().watch("greeter", {.passing_only = false});
  REQUIRE(greeter.start(8080).ok());
  REQUIRE(fixture.grant_term("greeter/leader").ok());
  CHECK(registered.latest().value->size() == 1);
  CHECK(greeter.drain().ok());
  CHECK(greeter.finished().get().ok());
  CHECK(fixture.run_until([&] { return registered.latest().value->empty(); }));
}

}  // namespace
