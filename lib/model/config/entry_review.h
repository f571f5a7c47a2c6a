#pragma once

/// \file
/// What is suspicious about a valid config entry or proxy registration. Pure.

#include <set>
#include <string>
#include <vector>

#include "lib/model/config/config_entry.h"

namespace discovery::model {

struct Review {
  std::vector<std::string> warnings{};  ///< about settings that will not apply as written
  /// Names without which it has no effect. Wildcards and the services of peers are left out.
  std::set<std::string> services{}, peers{}, gateways{};
};

Review review(const ConfigEntry& entry);
/// `definition` is a body for /v1/agent/service/register.
Review review_registration(const hcl::Value& definition);

}  // namespace discovery::model
