#include "lib/cluster/rpc/blocking_call.h"

#include <chrono>
#include <memory>

#include <catch2/catch.hpp>

namespace discovery::rpc {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a blocking call rechecks an index that a restore may have undone", "[rpc]") {
  const auto result = [](Index index, model::Names rows = {"row"}) {
    return model::Answer{{.index = index}, std::make_shared<const model::SharedAnswer>(std::move(rows))};
  };
  model::Read read;
  read.min_index = 7;
  read.wait = 60s;
  BlockingCall call(read, 0s);

  SECTION("a change or a timeout is final") {
    CHECK_FALSE(call.follow_up(result(8), 10s));
    CHECK_FALSE(call.follow_up(result(7), 60s));
  }
  SECTION("an early reply without news is read again without an index") {
    CHECK(call.follow_up(result(7), 10s).value().min_index == 0);
    CHECK(call.follow_up(result(9, {}), 10s).value().min_index == 0);
  }
  SECTION("a retry waits for the rest of the time only if the index still holds") {
    CHECK(call.retry(10s).wait == 1s);
    CHECK_FALSE(call.follow_up(result(4), 11s));
    const model::Read rest = call.follow_up(result(7), 11s).value();
    CHECK(rest.min_index == 7);
    CHECK(rest.wait == 49s);
  }
  SECTION("a watch gets the result of a retry, whose rows may differ at the same index") {
    read.compares_rows = true;
    BlockingCall watch(read, 0s);
    CHECK(watch.retry(10s).wait == 1s);
    CHECK_FALSE(watch.follow_up(result(7), 11s));
  }
}

}  // namespace
}  // namespace discovery::rpc
