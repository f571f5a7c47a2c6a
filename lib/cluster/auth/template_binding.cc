#include "lib/cluster/auth/template_binding.h"

#include "lib/foundation/hcl/interpolation.h"
#include "lib/model/acl/policy_templates.h"

namespace discovery::auth {

Status bind_template(const model::BindingRule& rule,
                     const std::vector<std::pair<std::string, std::string>>& variables,
                     model::AclToken& token) {
  model::TemplatedPolicy policy{.template_name = rule.bind_name};
  if (rule.bind_vars) {
    const std::vector<std::pair<std::string_view, std::string_view>> views(variables.begin(),
                                                                           variables.end());
    Result<hcl::Interpolation> parsed = hcl::Interpolation::parse(rule.bind_vars->name);
    const Result<std::string> name = parsed.ok() ? parsed->evaluate({.variables = views}) : parsed.status();
    if (!name.ok()) return invalid_argument("invalid BindVars: " + name.status().message());
    policy.variables = model::TemplateVariables{*name};
  }
  if (Status status = validate(policy); !status.ok()) return status;
  token.templated_policies.push_back(std::move(policy));
  return {};
}

}  // namespace discovery::auth
