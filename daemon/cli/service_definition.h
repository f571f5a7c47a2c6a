#pragma once

/// \file
/// Service definitions on their way from configuration files and flags to the agent, in their API form
/// (lib/node/definitions.h).

#include <string>
#include <string_view>

#include "lib/foundation/hcl/hcl.h"

namespace discovery::cli {

/// Completes a definition in API form with what was given beside its file: a plain value where the definition
/// has none, list elements behind its own, map entries over its own. Both must be objects. Pure.
void fill_in(hcl::Value& definition, const hcl::Value& given);

/// A member's text; empty if it is absent or no text. Pure.
std::string text_member(const hcl::Value& object, std::string_view key);

}  // namespace discovery::cli
