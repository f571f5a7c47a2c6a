#pragma once

/// \file
/// Writes tar archives (POSIX.1-1988, ustar): a header, the content and padding for each file, then two
/// blocks of zeros. All functions are pure and thread-safe.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace discovery::base {

inline constexpr std::size_t kTarBlock = 512;

/// The header of a regular file with mode 0600. `name` is truncated to 100 bytes, `directory` to 155.
std::string tar_header(std::string_view name, std::uint64_t size, std::int64_t unix_seconds,
                       std::string_view directory = {});

/// The zeros that follow a file of `size` bytes.
std::string tar_padding(std::uint64_t size);

}  // namespace discovery::base
