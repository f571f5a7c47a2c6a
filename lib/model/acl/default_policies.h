#pragma once

namespace discovery::acl {

/// What applies where no ACL rule or intention matches. The initial values deny everything.
struct DefaultPolicies {
  bool acls_enabled = true;
  bool acl_allow = false;  ///< true if ACLs are disabled
  bool intention_allow = false;

  bool operator==(const DefaultPolicies&) const = default;
};

}  // namespace discovery::acl
