#pragma once

#include <string>
#include <string_view>

namespace discovery::base {

/// The hunks of a unified diff with three lines of context; empty if the texts are equal, and one sentence if
/// either has a zero byte. The work is bounded: beyond 256 changed lines, everything between the first and
/// the last change is shown as replaced. Pure.
std::string line_diff(std::string_view before, std::string_view after);

}  // namespace discovery::base
