#pragma once

/// \file
/// Decodes text files as editors and shells save them. Not for values that are stored byte for byte. All
/// functions are pure and thread-safe.

#include <cstddef>
#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::base {

/// Whether `bytes` starts with the byte order mark of UTF-8, UTF-16 or UTF-32.
bool has_byte_order_mark(std::string_view bytes);

/// Converts UTF-8, UTF-16 or UTF-32 with any line ends to UTF-8 with LF. Drops byte order marks at the start
/// of a line, where concatenation leaves them, and a final Ctrl-Z. Legacy code pages are never guessed.
/// Errors: kInvalidArgument, "line N: cause".
Result<std::string> decode_user_text(std::string_view bytes);

/// decode_user_text() for the result of reading the file `name`. Errors: that of `bytes`, or
/// kInvalidArgument, "NAME: line N: cause".
Result<std::string> decode_user_file(std::string_view name, const Result<std::string>& bytes);

/// decode_user_file() for a file that holds one token; surrounding white space and zero-width characters are
/// dropped. A second line is an error. Errors never quote the token.
Result<std::string> decode_token_file(std::string_view name, const Result<std::string>& bytes);

/// decode_user_text() for PEM, which allows arbitrary bytes between its blocks: input that cannot be decoded
/// is returned unchanged for the PEM parser to judge. Errors: that of `bytes`.
Result<std::string> decode_pem_file(Result<std::string> bytes);

/// The line, counted from 1, that holds the byte at `offset`. Linear in `offset`.
std::size_t line_at(std::string_view text, std::size_t offset);

}  // namespace discovery::base
