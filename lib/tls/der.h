#pragma once

/// \file
/// The distinguished encoding of ASN.1 (X.690), as far as names, keys and signatures need it.

#include <string>
#include <string_view>

namespace discovery::tls::der {

inline constexpr unsigned kInteger = 0x02, kBits = 0x03, kSequence = 0x30, kContext = 0x80;

inline std::string element(unsigned tag, std::string_view content) {
  constexpr std::size_t kShort = 0x80;
  constexpr unsigned kByte = 8;
  std::string out(1, static_cast<char>(tag));
  if (content.size() >= kShort) {
    std::string size;
    for (std::size_t left = content.size(); left > 0; left >>= kByte)
      size.insert(size.begin(), static_cast<char>(left & 0xFFU));
    out += static_cast<char>(kShort | size.size());
    out += size;
  } else {
    out += static_cast<char>(content.size());
  }
  return out.append(content);
}

}  // namespace discovery::tls::der
