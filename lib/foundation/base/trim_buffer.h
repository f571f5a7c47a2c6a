#pragma once

#include <cstddef>
#include <string>

namespace discovery::base {

/// Frees the spare capacity of a connection's buffer after a message of `used` bytes has left it. Up to 4 MiB
/// stay allocated during a bulk transfer, and up to 256 KiB after a small message. Invalidates views of the
/// buffer.
inline void trim_buffer(std::string& buffer, std::size_t used) {
  constexpr std::size_t kSmall = std::size_t{64} << 10;
  const std::size_t kept = used < kSmall ? std::size_t{256} << 10 : std::size_t{4} << 20;
  if (buffer.size() < kSmall && buffer.capacity() > kept) buffer.shrink_to_fit();
}

}  // namespace discovery::base
