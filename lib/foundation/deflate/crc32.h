#pragma once

#include <cstdint>
#include <string_view>

namespace discovery::base {

/// CRC-32 as of gzip (RFC 1952), of bytes that follow others whose sum is `before`. Pure and thread-safe.
std::uint32_t crc32(std::string_view bytes, std::uint32_t before = 0) noexcept;

}  // namespace discovery::base
