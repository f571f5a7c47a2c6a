#pragma once

#include <string>

#include <discovery/balance.h>

namespace discovery::balance {

/// A policy that picks nothing, and reports `message` as kInvalidArgument in options_status().
BalancerPtr refused(std::string message);

/// Whether a policy that would wrap `inner` must return it instead, so that its error is not lost.
inline bool is_refused(const BalancerPtr& inner) { return inner != nullptr && !inner->options_status().ok(); }

}  // namespace discovery::balance
