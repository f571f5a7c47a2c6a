#pragma once

/// \file
/// Boolean algebra on RBAC permissions. Arguments are lists, which may be absent.

#include "lib/frontend/envoy/json.h"

namespace discovery::envoy {

inline Json always() { return {{"any", true}}; }
inline Json negated(const Json& permission) { return {{"not_rule", permission}}; }
inline Json all_rules(const Json& rules) {
  return rules.absent() ? always() : Json{{"and_rules", {{"rules", rules}}}};
}
inline Json any_rule(const Json& rules) {
  return rules.absent() ? negated(always()) : Json{{"or_rules", {{"rules", rules}}}};
}

}  // namespace discovery::envoy
