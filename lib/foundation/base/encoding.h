#pragma once

/// \file
/// Bytes in other forms: base64 with padding and the standard alphabet (RFC 4648, section 4), as Go's
/// base64.StdEncoding, the percent-encoding of URLs, and gzip.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::base {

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

/// A part of a URL's path or query, percent-encoded (RFC 3986, section 2): as they are stay only letters,
/// digits, "-_.~" and what is in `also_plain`. Pure and thread-safe.
std::string percent_encode(std::string_view text, std::string_view also_plain = {});

/// The other way round; escapes that are none stay as they are. Pure and thread-safe.
std::string percent_decode(std::string_view text);

// --- gzip --------------------------------------------------------------------------------------------------

enum class Packing : bool { kStored, kCompressed };

/// `bytes` as one member of gzip's format (RFC 1952), compressed at the fastest level. Members may follow
/// each other. Empty if there is no memory for the compressor. Pure and thread-safe.
std::string gzip(std::string_view bytes, Packing packing = Packing::kCompressed);

/// Gives what all members of `packed` hold to `take`, piece by piece, and before their sums are known to be
/// right. Errors: those of `take`; kDataLoss with Go's text; kResourceExhausted. Pure and thread-safe.
Status gunzip(std::string_view packed, const std::function<Status(std::string_view)>& take);

// --- UUIDs -------------------------------------------------------------------------------------------------

/// The text of 16 bytes as RFC 4122 writes a UUID, in lower case: "8-4-4-4-12" hexadecimal digits. No bit is
/// changed; random bytes give the kind of id that Consul makes. Pure and thread-safe.
std::string format_uuid(const std::array<std::uint8_t, 16>& bytes);

/// Whether `text` has the form of a UUID; letters may be upper case. Pure and thread-safe.
bool is_uuid(std::string_view text);

/// Whether records can be looked up by a text: 36 characters that are hexadecimal digits but for four hyphens
/// at most, wherever these are. kInvalidArgument in the words of Consul's index. Pure and thread-safe.
Status check_uuid_key(std::string_view text);

}  // namespace discovery::base
