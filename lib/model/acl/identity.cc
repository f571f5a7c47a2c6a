#include "lib/model/acl/identity.h"

#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"

namespace discovery::acl {

Status permission_denied() { return {Code::kPermissionDenied, "Permission denied"}; }

bool is_anonymous(std::string_view secret) {
  return secret.empty() || base::equal_ignoring_case(secret, "anonymous");
}

Status Identity::denied(Resource resource, Access wanted, std::string_view name) const {
  const bool anonymous = accessor == kAnonymous;
  std::string text = "Permission denied: ";
  text += anonymous ? "anonymous token" : "token with AccessorID '" + accessor + "'";
  text.append(" lacks permission '").append(to_string(resource)).append(":").append(to_string(wanted));
  text += "'";
  if (!name.empty()) text += " on " + base::go_quote(name);
  if (anonymous) text += ". The anonymous token is used implicitly when a request does not specify a token.";
  return base::failure(Code::kPermissionDenied,
                       accessor == kDownPolicyAccessor ? base::Reason::kAclDownPolicy : base::Reason::kNone,
                       text);
}

void Identity::note(Resource resource, Access used, std::string_view name) const {
  witness->note({accessor, resource, std::string(name), false, used});
}

bool Identity::allows_keys_below(Access wanted, std::string_view prefix) const {
  const bool allowed = rights->allows_keys_below(wanted, prefix);
  if (allowed && witness) witness->note({accessor, Resource::kKey, std::string(prefix), true, wanted});
  return allowed;
}

}  // namespace discovery::acl
