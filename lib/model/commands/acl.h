#pragma once

/// \file
/// Declaration of the ACL command.

#include <algorithm>
#include <string>
#include <string_view>
#include <variant>

#include "lib/model/acl/acl.h"
#include "lib/model/commands/traits.h"

namespace discovery::model::commands {

/// Whether a change goes to the primary depends on stored tokens, so the server's access control forwards it.
template <>
struct Traits<AclCommand>
    : ValidatedWithState, WrittenLocally, AcquiresNoLock, MaySkipLog, NeverStamped, RateLimited {
  static constexpr std::string_view kTimer = "acl.apply";
  static Status permit(const AclCommand& command, const WriteCheck& check) {
    switch (command.change->verb) {
      case AclVerb::kSet:
      case AclVerb::kDelete:
      case AclVerb::kClone:
        return check.write(Resource::kAcl);
      case AclVerb::kBootstrap:
      case AclVerb::kLogin:
      case AclVerb::kBeginLogin:
      case AclVerb::kLogout:
        return {};  // these need other credentials
    }
    return acl::permission_denied();
  }
  static Activity activity(const AclCommand& command) {
    const AclChange& change = *command.change;
    std::string kind(to_string(change.kind));
    std::replace(kind.begin(), kind.end(), ' ', '-');
    const bool of_token = change.kind == AclKind::kToken;
    const std::string first_id = change.ids.empty() ? "" : change.ids.front();
    switch (change.verb) {
      case AclVerb::kSet:
        return {.operation = "acl." + kind + ".set",
                .target = change.records.empty() ? "" : label(change.records.front()),
                .may_name_secret = of_token};
      case AclVerb::kDelete:
        return {.operation = "acl." + kind + ".delete", .target = first_id, .may_name_secret = of_token};
      case AclVerb::kClone:
        return {.operation = "acl.token.clone", .target = first_id, .may_name_secret = true};
      case AclVerb::kBootstrap:
        return {"acl.bootstrap"};
      case AclVerb::kLogin:
        return {"acl.login", first_id};
      case AclVerb::kBeginLogin:
        return {"acl.login.begin", first_id};
      case AclVerb::kLogout:
        break;
    }
    return {"acl.logout"};
  }
  static Feature feature(const AclCommand& command) {
    const Feature found = first_feature(command.change->records, template_feature);
    return found.level > 0 ? found : first_feature(command.change->records, oidc_feature);
  }

 private:
  static std::string label(const AclRecord& record) {
    if (const auto* policy = std::get_if<AclPolicyPtr>(&record)) return (*policy)->name;
    if (const auto* role = std::get_if<AclRolePtr>(&record)) return (*role)->name;
    return id_of(record);
  }
  static Feature template_feature(const AclRecord& record) {
    bool templated = false;
    if (const auto* token = std::get_if<AclTokenPtr>(&record))
      templated = !(*token)->templated_policies.empty();
    if (const auto* role = std::get_if<AclRolePtr>(&record)) templated = !(*role)->templated_policies.empty();
    if (const auto* rule = std::get_if<BindingRulePtr>(&record)) {
      if ((*rule)->bind_type == kBindsPolicy) return {2, "policy binding rules"};
      templated = (*rule)->bind_type == kBindsTemplate || (*rule)->bind_vars.has_value();
    }
    return templated ? Feature{2, "templated policies"} : Feature{};
  }
  static Feature oidc_feature(const AclRecord& record) {
    const auto* const method = std::get_if<AuthMethodPtr>(&record);
    return method != nullptr && (*method)->type == kOidc ? Feature{1, "OIDC auth methods"} : Feature{};
  }
};

}  // namespace discovery::model::commands
