#include "lib/cluster/raft/reply_cache.h"

#include <catch2/catch.hpp>

namespace discovery::raft {

TEST_CASE("a reply cache admits a request once, also after forgetting its reply", "[raft]") {
  ReplyCache cache;
  const CommandRequest first{.session = 1, .sequence = 1}, copy{.resent = true, .session = 1, .sequence = 1};
  REQUIRE_FALSE(cache.admit(5, copy, true));  // it has overtaken the first transmission
  CHECK_FALSE(cache.admit(5, first, true).value().recorded);
  cache.record(5, copy, {CommandReply::Outcome::kApplied, "result", true});
  CHECK(cache.admit(5, copy, false).value().text == "result");
  SECTION("acknowledged") {
    REQUIRE_FALSE(cache.admit(5, {.session = 1, .sequence = 2, .floor = 2}, true));
    CHECK(cache.admit(5, first, true).value().text.empty());
  }
  SECTION("in a later term") {
    REQUIRE_FALSE(cache.admit(6, {.session = 1, .sequence = 2}, true));
    CHECK(cache.admit(5, copy, false).value().outcome == CommandReply::Outcome::kUnknown);
    CHECK_FALSE(cache.admit(5, first, false).value().recorded);
  }
}

TEST_CASE("a full reply cache admits only first transmissions of new sessions", "[raft]") {
  ReplyCache cache;
  const std::uint64_t extra = ReplyCache::kMaxSessions + 1;
  for (std::uint64_t session = 1; session <= extra; ++session)
    REQUIRE_FALSE(cache.admit(1, {.session = session}, true));
  CHECK(cache.admit(1, {.resent = true, .session = extra}, true));
  CHECK(cache.admit(1, {.resent = true, .session = 1}, true));
}

}  // namespace discovery::raft
