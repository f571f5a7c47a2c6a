#include "lib/cluster/gossip/remote_error.h"

#include <string>

#include <catch2/catch.hpp>

#include "lib/foundation/base/reason.h"

namespace discovery::gossip {
namespace {

TEST_CASE("A member's name does not change the reason of a refusal", "[gossip]") {
  const auto reason = [](const std::string& text) { return base::reason_of(parse_remote_error(text)); };
  CHECK(reason("No installed keys could decrypt the message") == base::Reason::kGossipKey);
  CHECK(reason("Member 'a' is a client agent: " + std::string(kRunsAloneText)) == base::Reason::kRunsAlone);
  for (const std::string_view name : {std::string_view("decrypt-1"), kRunsAloneText})
    CHECK(reason("Member '" + std::string(name) + "' part of wrong datacenter 'b'") == base::Reason::kNone);
}

}  // namespace
}  // namespace discovery::gossip
