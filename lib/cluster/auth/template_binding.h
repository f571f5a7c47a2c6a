#pragma once

#include <string>
#include <utility>
#include <vector>

#include "lib/model/acl/acl.h"

namespace discovery::auth {

/// Adds to `token` what a binding rule of the type model::kBindsTemplate grants, given the variables of a
/// login. kInvalidArgument: the template is unknown, or BindVars yields no valid name. Pure.
Status bind_template(const model::BindingRule& rule,
                     const std::vector<std::pair<std::string, std::string>>& variables,
                     model::AclToken& token);

}  // namespace discovery::auth
