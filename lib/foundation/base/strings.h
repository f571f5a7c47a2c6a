#pragma once

/// \file
/// Small helpers for text. All of them are pure and thread-safe.

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace discovery::base {

/// One code point of a text and how many bytes it takes. What is not UTF-8 (RFC 3629) is `!valid`, one byte
/// long, with the value U+FFFD, as in Go.
struct Rune {
  std::uint32_t value = 0xFFFD;
  std::size_t length = 1;
  bool valid = false;
};

/// The first code point of `text`, which must not be empty.
Rune decode_rune(std::string_view text);

/// Appends a code point; what is none (surrogates, too large) becomes U+FFFD.
void append_utf8(std::string& out, std::uint32_t code_point);

/// `a == b` for names of a few bytes, where the call of memcmp takes longer than the comparison.
inline bool equal_names(std::string_view a, std::string_view b) noexcept {
  const std::size_t size = a.size();
  if (size != b.size()) return false;
  if (size < 4)
    return size == 0 || (a[0] == b[0] && a[size / 2] == b[size / 2] && a[size - 1] == b[size - 1]);
  const auto same_at = [&](std::size_t at) { return std::memcmp(a.data() + at, b.data() + at, 4) == 0; };
  for (std::size_t at = 0; at < size - 4; at += 4) {
    if (!same_at(at)) return false;
  }
  return same_at(size - 4);
}

/// Copies `text` to `to`, and gives the end of it there. For texts that mostly have a few bytes, where the
/// call of memcpy takes longer than two words that may overlap.
[[gnu::always_inline]] inline char* copy_short(std::string_view text, char* to) noexcept {
  const std::size_t size = text.size();
  const auto copy_ends = [from = text.data(), to, size](auto word) {
    std::memcpy(to, from, sizeof word);
    std::memcpy(to + size - sizeof word, from + size - sizeof word, sizeof word);
  };
  if (size > 16) {
    std::memcpy(to, text.data(), size);
  } else if (size >= 8) {
    copy_ends(std::uint64_t{});
  } else if (size >= 4) {
    copy_ends(std::uint32_t{});
  } else if (size > 0) {
    to[0] = text[0];
    to[size / 2] = text[size / 2];
    to[size - 1] = text[size - 1];
  }
  return to + size;
}

/// Equal without regard to the case of ASCII letters.
bool equal_ignoring_case(std::string_view a, std::string_view b);

constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }

/// ASCII letters to lower case.
constexpr char to_lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }
std::string to_lower(std::string_view text);

/// Without spaces, tabs, carriage returns and newlines at both ends.
std::string_view trim(std::string_view text);

/// The parts between separators: one more than there are separators. Views into `text`.
std::vector<std::string_view> split(std::string_view text, char separator);

/// In double quotes, with Go's escapes (strconv.Quote, the verb %q): error messages quote like that.
std::string go_quote(std::string_view text);

/// The one of `names` that is most like `name`, if any is alike at all; else empty. For names of keys and
/// flags. Pure; quadratic in the lengths.
std::string_view nearest(std::string_view name, std::span<const std::string_view> names);

/// Several errors as one message, as Consul lists them: "2 errors occurred:\n\t* ...\n\t* ...\n\n". Pure.
std::string join_errors(std::span<const std::string> errors);

/// The hash of a name in two parts, such as a node and a service ID.
struct StringPairHash {
  std::size_t operator()(const std::pair<std::string_view, std::string_view>& name) const noexcept {
    const std::hash<std::string_view> hash;
    return hash(name.first) * 31 + hash(name.second);
  }
};

}  // namespace discovery::base
