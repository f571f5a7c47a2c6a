#pragma once

/// \file
/// What is suspicious about a valid config entry or proxy registration. Pure.

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lib/model/config/config_entry.h"

namespace discovery::model {

struct Review {
  std::vector<std::string> warnings{};  ///< about settings that will not apply as written
  /// Names without which it has no effect. Wildcards are left out.
  std::set<std::string> services{}, peers{}, datacenters{};
  /// More names, by their datacenter, their peer, their kind of config entry, and their API gateway.
  std::map<std::string, std::set<std::string>> remote_services{}, imported_services{}, entries{}, listeners{};
  /// The entry's own kind and name, if it sends traffic to that service.
  std::string own_kind{}, own_service{};
};

Review review(const ConfigEntry& entry);
/// `definition` is a body for /v1/agent/service/register.
Review review_registration(const hcl::Value& definition);

}  // namespace discovery::model
