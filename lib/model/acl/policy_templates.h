#pragma once

/// \file
/// The built-in policy templates of Consul 1.17 and later. Pure.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lib/model/acl/acl.h"

namespace discovery::model {

inline constexpr std::string_view kServiceTemplate = "builtin/service";

/// Rules in which `{{.Name}}` stands for TemplateVariables::name.
struct PolicyTemplate {
  std::string_view name;
  std::string_view id;
  std::string_view description;
  std::string rules;

  /// The JSON schema of its variables; empty if it has none.
  std::string_view schema() const;
};

/// All templates, sorted by name.
std::span<const PolicyTemplate> policy_templates();
/// Null if there is none of that name.
const PolicyTemplate* find_policy_template(std::string_view name);

/// kInvalidArgument: the template is unknown, or its variable is missing or invalid.
Status validate(const TemplatedPolicy& policy);
/// Validates each, fills in template IDs and removes duplicates.
Status normalize(std::vector<TemplatedPolicy>& policies);
/// The policy that it stands for; null if it is invalid.
AclPolicyPtr render(const TemplatedPolicy& policy);

template <class Archive>
void describe(Archive& archive, const PolicyTemplate& source) {
  archive.field("TemplateName", source.name);
  archive.field("Schema", source.schema());
  archive.field("Template", source.rules);
  archive.field("Description", source.description);
}

}  // namespace discovery::model
