// Validates the definitions that contain regular expressions.

#include <initializer_list>
#include <string>
#include <utility>

#include "lib/foundation/filter/pattern.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/event.h"

namespace discovery::model {

Status validate(const CheckSpec& spec) {
  const bool runs = spec.runs();
  const bool alias = spec.kind() == CheckKind::kAlias;
  if (spec.interval > Duration::zero() && spec.ttl > Duration::zero()) {
    return invalid_argument("Interval and TTL cannot both be specified");
  }
  if (runs && spec.interval <= Duration::zero()) {
    return invalid_argument("Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks");
  }
  if (runs && alias) return invalid_argument("Interval cannot be set for Alias checks");
  if (alias && spec.ttl > Duration::zero())
    return invalid_argument("TTL must be not be set for Alias checks");
  if (!runs && !alias && spec.ttl <= Duration::zero()) {
    return invalid_argument("TTL must be > 0 for TTL checks");
  }
  if (spec.output_max_size < 0) return invalid_argument("MaxOutputMaxSize must be positive");
  if (spec.failures_before_warning > spec.failures_before_critical) {
    return invalid_argument("FailuresBeforeWarning can't be higher than FailuresBeforeCritical");
  }
  return validate_expectations(spec);
}

Status validate_expectations(const CheckSpec& spec) {
  if (Status status = validate_expected_response(spec); !status.ok() || spec.expected_body.empty())
    return status;
  const auto pattern = filter::Pattern::compile(spec.expected_body);
  return pattern.ok() ? Status() : invalid_argument("ExpectedBody: " + pattern.status().message());
}

Status validate(const UserEvent& event) {
  if (event.name.empty()) return invalid_argument("User event missing name");
  if (!event.tag_filter.empty() && event.service_filter.empty()) {
    return invalid_argument("Cannot provide tag filter without service filter");
  }
  for (const auto& [what, filter] : {std::pair<const char*, const std::string&>("node", event.node_filter),
                                     {"service", event.service_filter},
                                     {"tag", event.tag_filter}}) {
    if (filter.empty()) continue;
    if (const auto pattern = filter::Pattern::compile(filter); !pattern.ok()) {
      return invalid_argument("Invalid " + std::string(what) +
                              " filter: " + std::string(pattern.status().message()));
    }
  }
  return {};
}

}  // namespace discovery::model
