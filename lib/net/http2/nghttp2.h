#pragma once

/// \file
/// Header fields, and their conversion to and from the types of nghttp2.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <nghttp2/nghttp2.h>

namespace discovery::http2 {

/// A field of a head or of trailers.
struct Field {
  std::string name;  ///< in lower case
  std::string value;
};

/// \name Texts as nghttp2 has them; it copies what it is given
/// @{
inline std::string_view text_of(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}
nghttp2_nv name_value(std::string_view name, std::string_view value);
std::vector<nghttp2_nv> name_values(const std::vector<Field>& fields);
/// @}

}  // namespace discovery::http2
