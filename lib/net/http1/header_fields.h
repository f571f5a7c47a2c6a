#pragma once

#include <cstddef>
#include <string_view>

#include "lib/foundation/base/strings.h"
#include "lib/net/http1/message.h"

namespace discovery::http1 {

/// Calls `visit(name, value)` for each field, in order. The views point into `headers`.
template <class Visit>
void for_each_field(const HeaderBlock& headers, Visit visit) {
  for (std::string_view rest = headers.lines(); !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find("\r\n"));
    rest.remove_prefix(line.size() + 2);
    const std::size_t colon = line.find(':');
    visit(line.substr(0, colon), base::trim(line.substr(colon + 1)));
  }
}

}  // namespace discovery::http1
