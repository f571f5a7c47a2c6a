#pragma once

/// \file
/// What a policy says: Consul's rule language
/// (https://developer.hashicorp.com/consul/docs/security/acl/acl-rules). Pure.

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

namespace discovery::acl {

/// What access is asked for to, in the order of their names.
enum class Resource : std::uint8_t {
  kAcl,
  kAgent,
  kEvent,
  kIntention,
  kKey,
  kKeyring,
  kMesh,
  kNode,
  kOperator,
  kPeering,
  kQuery,
  kService,
  kSession,
};
inline constexpr std::size_t kResources = 13;

/// As it stands in rules and in refusals: "acl", "agent" ...
std::string_view to_string(Resource resource);
/// Whether access to it depends on a name.
bool has_names(Resource resource);

/// What a rule grants, and what is asked for. Each grants what stands before it, but for the first two.
enum class Access : std::uint8_t { kNone, kDeny, kRead, kList, kWrite };

/// "deny", "read", "list", "write"; "unknown" for none.
std::string_view to_string(Access access);
/// Without regard to case; kNone for anything else.
Access to_access(std::string_view text);

/// Which of two rules for the same name counts: the first of deny, write, list, read.
constexpr Access stronger(Access a, Access b) {
  if (a == Access::kDeny || b == Access::kDeny) return Access::kDeny;
  return a > b ? a : b;
}

/// What one policy says of one name, or of all that begin with it.
struct Rule {
  Resource resource = Resource::kKey;
  bool is_prefix = false;
  std::string name{};
  Access access = Access::kNone;
  Access intentions = Access::kNone;  ///< of services only: to intentions that lead there
};
using Rules = std::vector<Rule>;

/// Reads the rules of a policy, in HCL or JSON. kInvalidArgument with Consul's text.
Result<Rules> parse_rules(std::string_view text);

/// Checks a policy that is about to be written, and returns warnings about parts that have no effect. Also
/// refuses syntax errors that parse_rules() passes over, as Consul does, in a stored policy.
Result<std::vector<std::string>> check_rules(std::string_view text);

}  // namespace discovery::acl
