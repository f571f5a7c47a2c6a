#include "lib/cluster/gossip/member_snapshot.h"

#include <catch2/catch.hpp>

namespace discovery::gossip {
namespace {

TEST_CASE("A snapshot in Serf's text is read, and written again", "[gossip][snapshot]") {
  const std::string text =
      "alive: n1 10.0.0.1:7946\n"
      "alive: a name 10.0.0.2:7946\n"
      "# a remark\n"
      "coordinate: {}\n"
      "alive: n3 [::1]:7946\n"
      "clock: 7\n"
      "not-alive: n1\n"
      "event-clock: 8\n"
      "query-clock: x\n"
      "query-clock: 9\n"
      "clock: 11\n"
      "alive: torn 10.0.0";
  MemberSnapshot snapshot = MemberSnapshot::parse(text, false);
  CHECK(snapshot.alive ==
        std::map<std::string, std::string>{{"a name", "10.0.0.2:7946"}, {"n3", "[::1]:7946"}});
  CHECK(snapshot.clock == 11);
  CHECK(snapshot.event_clock == 8);
  CHECK(snapshot.query_clock == 9);
  CHECK(MemberSnapshot::parse(snapshot.to_text(), false) == snapshot);
  const std::string left = snapshot.to_text().append(kLeaveLine);
  CHECK(MemberSnapshot::parse(left, false) == MemberSnapshot());
  CHECK(MemberSnapshot::parse(left, true) == snapshot);
}

}  // namespace
}  // namespace discovery::gossip
