#pragma once

/// \file
/// Bytes in other forms: base64 with padding and the standard alphabet (RFC 4648, section 4), as Go's
/// base64.StdEncoding, and the percent-encoding of URLs.

#include <cstddef>
#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::base {

/// Two lower-case hexadecimal digits for each byte.
std::string encode_hex(std::string_view bytes);

/// How many letters the base64 form of so many bytes has.
constexpr std::size_t encoded_base64_size(std::size_t bytes) { return (bytes + 2) / 3 * 4; }

/// Writes the base64 form of `bytes` to where there is room for it. Pure and thread-safe.
void write_base64(char* to, std::string_view bytes);

/// Appends the base64 form of `bytes`. Pure and thread-safe.
void append_base64(std::string& out, std::string_view bytes);

/// The base64 form of `bytes`. Pure and thread-safe.
std::string encode_base64(std::string_view bytes);

/// The bytes that `text` stands for. Carriage returns and newlines are skipped; the padding must be there.
/// Errors: kInvalidArgument with Go's text, "illegal base64 data at input byte 4". Pure and thread-safe.
Result<std::string> decode_base64(std::string_view text);

/// As decode_base64(), but appends to `out`. After an error, a part may have been appended.
Status append_decoded_base64(std::string& out, std::string_view text);

/// A part of a URL's path or query, percent-encoded (RFC 3986, section 2): as they are stay only letters,
/// digits, "-_.~" and what is in `also_plain`. Pure and thread-safe.
std::string percent_encode(std::string_view text, std::string_view also_plain = {});

/// The other way round; escapes that are none stay as they are. Pure and thread-safe.
std::string percent_decode(std::string_view text);

}  // namespace discovery::base
