#pragma once

/// \file
/// Checks that look at nothing themselves: those whose service reports in time
/// (https://developer.hashicorp.com/consul/docs/services/usage/checks#ttl-checks), and those that follow
/// other checks. Pure.

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "lib/agent/health/probe.h"
#include "lib/model/catalog/records.h"

namespace discovery::health {

/// How much of a check's output is kept unless configured otherwise, in bytes.
inline constexpr std::size_t kDefaultMaxOutput = 4096;

/// The output as it is kept: at most `limit` bytes of it, and then a note on how much there was.
std::string cut_output(std::string_view output, std::size_t limit);

/// The output of a check whose time has run out, with what it last reported.
std::string expired_output(std::string_view last_output);

/// What an alias mirrors (https://developer.hashicorp.com/consul/docs/services/usage/checks#alias-checks).
struct AliasTarget {
  std::string_view node;        ///< where the checks are; empty: all are of the right node
  std::string_view service_id;  ///< empty: the node itself
  std::string_view alias_id;    ///< the alias's own id, which it does not mirror
  bool service_exists = false;
};

/// The state of an alias: the worst of the node's checks and of those of the service. Pure.
ProbeResult evaluate_alias(const AliasTarget& target, std::span<const model::CheckPtr> checks);

}  // namespace discovery::health
