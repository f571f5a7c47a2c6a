#include "lib/foundation/base/user_text.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>

#include "lib/foundation/base/strings.h"

namespace discovery::base {
namespace {

constexpr std::uint32_t kByteOrderMark = 0xFEFF;

struct TextEncoding {
  std::string_view name;
  std::size_t unit_bytes;
  bool big_endian;

  /// REQUIRES: `bytes` holds a whole code unit.
  std::uint32_t first_unit(std::string_view bytes) const {
    std::uint32_t unit = 0;
    for (std::size_t i = 0; i < unit_bytes; ++i)
      unit = unit << 8 | static_cast<unsigned char>(bytes[big_endian ? i : unit_bytes - 1 - i]);
    return unit;
  }

  /// REQUIRES: `bytes` is not empty.
  Rune first_rune(std::string_view bytes) const {
    if (unit_bytes == 1) return decode_rune(bytes);
    if (bytes.size() < unit_bytes) return {};
    const std::uint32_t unit = first_unit(bytes);
    if (unit < 0xD800 || unit > 0xDFFF) return {unit, unit_bytes, unit <= 0x10FFFF};
    if (unit_bytes != 2 || unit > 0xDBFF || bytes.size() < 4) return {};
    const std::uint32_t low = first_unit(bytes.substr(2));
    if (low < 0xDC00 || low > 0xDFFF) return {};
    return {0x10000 + ((unit - 0xD800) << 10) + (low - 0xDC00), 4, true};
  }
};

/// Without a mark, a wide encoding shows by the zero bytes of a leading ASCII character.
TextEncoding detect_encoding(std::string_view bytes) {
  constexpr std::array<TextEncoding, 4> kWide{
      {{"UTF-32", 4, false}, {"UTF-32", 4, true}, {"UTF-16", 2, false}, {"UTF-16", 2, true}}};
  for (const TextEncoding& encoding : kWide) {
    if (bytes.size() < encoding.unit_bytes) continue;
    const std::uint32_t first = encoding.first_unit(bytes);
    if (first == kByteOrderMark || (first >= '\t' && first < 0x7F)) return encoding;
  }
  return {"UTF-8", 1, false};
}

Status undecodable(std::string_view decoded, const TextEncoding& encoding, const Rune& rune, char byte) {
  std::string cause = "invalid or truncated " + std::string(encoding.name);
  if (rune.valid) {
    cause = "NUL character: the file is binary or mixes encodings";
  } else if (encoding.unit_bytes == 1) {
    std::array<char, 8> hex{};
    std::snprintf(hex.data(), hex.size(), "0x%02X", static_cast<unsigned char>(byte));
    cause = "byte " + std::string(hex.data()) + " is not valid UTF-8 (Latin-1 or another legacy encoding?)";
  }
  return invalid_argument("line " + std::to_string(line_at(decoded, decoded.size())) + ": " + cause +
                          "; save the file as UTF-8");
}

bool is_token_padding(std::uint32_t c) {
  return c == ' ' || (c >= '\t' && c <= '\r') || c == 0x85 || c == 0xA0 || (c >= 0x2000 && c <= 0x200F) ||
         (c >= 0x2028 && c <= 0x202F) || c == 0x2060 || c == 0x3000 || c == kByteOrderMark;
}

}  // namespace

bool has_byte_order_mark(std::string_view bytes) {
  return bytes.starts_with("\xEF\xBB\xBF") || bytes.starts_with("\xFF\xFE") ||
         bytes.starts_with("\xFE\xFF") || bytes.starts_with(std::string_view("\0\0\xFE\xFF", 4));
}

Result<std::string> decode_user_text(std::string_view bytes) {
  const TextEncoding encoding = detect_encoding(bytes);
  std::string text;
  text.reserve(bytes.size() / encoding.unit_bytes);
  std::size_t returns = 0;  // consecutive CRs before this character, each written as LF
  while (!bytes.empty()) {
    const Rune rune = encoding.first_rune(bytes);
    if (!rune.valid || rune.value == 0) return undecodable(text, encoding, rune, bytes.front());
    bytes.remove_prefix(rune.length);
    if (rune.value == '\n' && returns > 0) {
      text.resize(text.size() - (returns - 1));  // CR CR LF is one line end that was converted twice
    } else if (rune.value < 0x80) {
      text += rune.value == '\r' ? '\n' : static_cast<char>(rune.value);
    } else if (rune.value != kByteOrderMark || (!text.empty() && text.back() != '\n')) {
      append_utf8(text, rune.value);
    }
    returns = rune.value == '\r' ? returns + 1 : 0;
  }
  while (text.ends_with('\x1A')) text.pop_back();
  return text;
}

Result<std::string> decode_user_file(std::string_view name, const Result<std::string>& bytes) {
  if (!bytes.ok()) return bytes.status();
  Result<std::string> text = decode_user_text(*bytes);
  if (!text.ok()) return invalid_argument(std::string(name) + ": " + text.status().message());
  return text;
}

Result<std::string> decode_token_file(std::string_view name, const Result<std::string>& bytes) {
  const Result<std::string> decoded = decode_user_file(name, bytes);
  if (!decoded.ok()) return decoded.status();
  const std::string_view text = *decoded;
  std::size_t begin = 0, end = 0;
  for (std::size_t at = 0; at < text.size();) {
    const Rune rune = decode_rune(text.substr(at));
    if (!is_token_padding(rune.value)) {
      if (end == 0) {
        begin = at;
      } else if (text.substr(end, at - end).find('\n') != std::string_view::npos) {
        return invalid_argument(std::string(name) + ": line " + std::to_string(line_at(text, at)) +
                                ": the file must hold only the token, on one line");
      }
      end = at + rune.length;
    }
    at += rune.length;
  }
  return std::string(text.substr(begin, end - begin));
}

Result<std::string> decode_pem_file(Result<std::string> bytes) {
  if (!bytes.ok()) return bytes;
  Result<std::string> text = decode_user_text(*bytes);
  if (text.ok()) return text;
  return bytes;
}

std::size_t line_at(std::string_view text, std::size_t offset) {
  const std::string_view before = text.substr(0, offset);
  return 1 + static_cast<std::size_t>(std::count(before.begin(), before.end(), '\n'));
}

}  // namespace discovery::base
