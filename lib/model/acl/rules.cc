#include "lib/model/acl/rules.h"

#include <array>
#include <cstddef>

#include "lib/foundation/base/strings.h"

namespace discovery::acl {
namespace {

constexpr std::array<std::string_view, kResources> kNames = {
    "acl",  "agent",    "event",   "intention", "key",     "keyring", "mesh",
    "node", "operator", "peering", "query",     "service", "session"};

}  // namespace

std::string_view to_string(Resource resource) { return kNames.at(static_cast<std::size_t>(resource)); }

bool has_names(Resource resource) {
  switch (resource) {
    case Resource::kAcl:
    case Resource::kKeyring:
    case Resource::kMesh:
    case Resource::kOperator:
    case Resource::kPeering:
      return false;
    default:
      return true;
  }
}

std::string_view to_string(Access access) {
  constexpr std::array<std::string_view, 5> kAccesses = {"unknown", "deny", "read", "list", "write"};
  return kAccesses.at(static_cast<std::size_t>(access));
}

Access to_access(std::string_view text) {
  for (const Access access : {Access::kDeny, Access::kRead, Access::kList, Access::kWrite}) {
    if (base::equal_ignoring_case(text, to_string(access))) return access;
  }
  return Access::kNone;
}

}  // namespace discovery::acl
