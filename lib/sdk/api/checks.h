#pragma once

/// \file
/// Validation and conversion of the public check definitions. Pure.

#include <chrono>
#include <string>

#include <discovery/check.h>
#include <discovery/instance.h>

#include "lib/agent/health/call_check.h"

namespace discovery::api {

inline constexpr Duration kMinCheckInterval = std::chrono::milliseconds(1);

/// kInvalidArgument names what is wrong. HttpCheck::expected_body is compiled by whoever runs the check.
Status validate(const CheckSpec& check);

Health public_health(health::Health health);

/// REQUIRES: the probe is a CallCheck.
health::CallSpec to_call_spec(std::string id, const CheckSpec& check);

}  // namespace discovery::api
