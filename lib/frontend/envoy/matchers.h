#pragma once

/// \file
/// Conditions on requests, which routes and intentions share.

#include <string>
#include <string_view>
#include <vector>

#include "lib/frontend/envoy/json.h"
#include "lib/model/config/shape.h"

namespace discovery::envoy {

/// A regular expression that matches exactly `text`.
std::string escape_regex(std::string_view text);
/// A StringMatcher. `kind` is "exact", "prefix", "suffix", "contains" or "regex".
Json string_matcher(std::string_view kind, std::string_view value, bool ignore_case = false);
/// A HeaderMatcher or QueryParameterMatcher. `kind` may also be "present".
Json named_matcher(std::string_view name, std::string_view kind, std::string_view value,
                   bool ignore_case = false);
/// The same from a header or query parameter of a service-router or an intention.
Json named_matcher(const model::Part& condition, bool apply_invert = true);
/// A HeaderMatcher; absent if there are no methods.
Json method_matcher(const std::vector<std::string_view>& methods);

/// A condition on the path. An empty `value` matches all.
struct PathCondition {
  std::string_view kind{};  ///< "exact", "prefix" or "regex"
  std::string_view value{};
};
/// From the `HTTP` block of a route or a permission.
PathCondition path_condition(const model::Part& http);
/// A RouteMatch.
Json route_match(PathCondition path = {}, bool ignore_case = false);

}  // namespace discovery::envoy
