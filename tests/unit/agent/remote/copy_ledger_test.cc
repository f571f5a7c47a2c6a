#include "lib/agent/remote/copy_ledger.h"

#include <optional>

#include <catch2/catch.hpp>

namespace discovery::remote {
namespace {

TEST_CASE("an absence at an agentless server disowns only the registrations that were sent before it") {
  CopyLedger ledger(true, [](const AgentAddress&) {});
  const AgentAddress first{0, "192.0.2.1"}, second{1, "192.0.2.2"};
  const Site site{.datacenter = "dc1"};
  const ObservedService present{.owner = Owner::kSelf, .site = site};
  const auto check_at = GENERATE(std::optional<Duration>(), std::optional(Duration(1)));

  ledger.note_sent(second, "web", {}, {}, check_at);
  CHECK(ledger.matches_own(second, "web", present));
  ledger.note_absent(first, "web", {.site = site});
  CHECK_FALSE(ledger.matches_own(second, "web", present));
  ledger.note_sent(second, "web", {}, {}, check_at);
  CHECK(ledger.matches_own(second, "web", present));
}

}  // namespace
}  // namespace discovery::remote
