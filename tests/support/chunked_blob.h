#pragma once

#include <cstddef>
#include <string_view>

#include "lib/foundation/base/blob.h"

namespace discovery::base {

/// A view of `bytes` that is read in chunks of `size`. With `fails`, an I/O error replaces its end.
inline Blob chunked_blob(std::string_view bytes, std::size_t size, bool fails = false) {
  const auto next = [rest = bytes, size, fails]() mutable -> Result<std::string_view> {
    if (rest.empty() && fails) return Status(Code::kUnavailable, "input/output error");
    const std::string_view chunk = rest.substr(0, size);
    rest.remove_prefix(chunk.size());
    return chunk;
  };
  return {bytes.size(), [next] { return ByteWindow(next); }};
}

}  // namespace discovery::base
