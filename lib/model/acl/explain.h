#pragma once

/// \file
/// Why somebody may or may not do something, in the words of policies. Pure.

#include <compare>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lib/model/acl/rules.h"

namespace discovery::acl {

/// The rule that counts for a name among those of several policies; null if none speaks of it.
const Rule* deciding_rule(std::span<const Rule> rules, Resource resource, std::string_view name);

/// What a rule that decides about a resource says of it.
Access access_by(const Rule& rule, Resource resource);

/// The least that allows something.
Rule smallest_rule(Resource resource, Access wanted, std::string_view name);

/// A rule as it stands in a policy, on one line.
std::string to_string(const Rule& rule);

/// A right that the holder of a token has made use of, or was refused.
struct Use {
  std::string accessor{};
  Resource resource = Resource::kKey;
  std::string name{};
  bool is_prefix = false;  ///< of all names that begin so
  Access access = Access::kNone;

  friend auto operator<=>(const Use&, const Use&) = default;  // NOLINT(modernize-use-nullptr)
};
using Uses = std::vector<Use>;

/// By accessor ID, the rules of the smallest policy that allows all of a token's uses.
std::map<std::string, std::string> smallest_policies(Uses uses);

/// What a refusal in Consul's words says was lacking; nothing if it does not say.
std::optional<Use> read_refusal(std::string_view text);

}  // namespace discovery::acl
