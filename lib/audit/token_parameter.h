#pragma once

#include <string_view>

#include "lib/foundation/base/strings.h"

namespace discovery::audit {

/// Whether `text` ends with "token=", in any case and perhaps URL-escaped. A wrong separator in a URL leaves
/// that parameter inside another value. Pure.
inline bool ends_with_token_parameter(std::string_view text) {
  const auto ends_with = [text](std::string_view suffix) {
    return text.size() >= suffix.size() && base::to_lower(text.back()) == suffix.back() &&
           base::equal_ignoring_case(text.substr(text.size() - suffix.size()), suffix);
  };
  return ends_with("token=") || ends_with("token%3d");
}

}  // namespace discovery::audit
