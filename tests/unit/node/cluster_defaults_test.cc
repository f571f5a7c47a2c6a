#include "lib/cluster/client/cluster_defaults.h"

#include <catch2/catch.hpp>

namespace discovery::client {
namespace {

TEST_CASE("a local default never grants more than the servers reveal", "[client]") {
  const std::optional<bool> acl_allow =
      GENERATE(std::optional<bool>(), std::optional(false), std::optional(true));
  const std::optional<bool> intention_allow =
      GENERATE(std::optional<bool>(), std::optional(false), std::optional(true));
  const bool local_allow = GENERATE(false, true);
  const std::string local_intentions = GENERATE("", "allow", "deny");
  CAPTURE(acl_allow.value_or(false), intention_allow.has_value(), local_allow, local_intentions);
  const CombinedDefaults result =
      combine_defaults({true, acl_allow, intention_allow}, {true, local_allow, local_intentions});
  CHECK(result.policies.acl_allow == (acl_allow == true && local_allow));
  if (!intention_allow.value_or(acl_allow == true) || local_intentions == "deny")
    CHECK_FALSE(result.policies.intention_allow);
  if (local_intentions == "allow" && intention_allow != true) CHECK_FALSE(result.warnings.empty());
}

}  // namespace
}  // namespace discovery::client
