#include "lib/foundation/deflate/crc32.h"

#include <libdeflate.h>

namespace discovery::base {

std::uint32_t crc32(std::string_view bytes, std::uint32_t before) noexcept {
  return bytes.empty() ? before : ::libdeflate_crc32(before, bytes.data(), bytes.size());
}

}  // namespace discovery::base
