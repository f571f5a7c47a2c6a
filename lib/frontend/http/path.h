#pragma once

/// \file
/// Request targets and paths, as Go's net/url and net/http treat them (https://pkg.go.dev/net/url,
/// https://pkg.go.dev/net/http#ServeMux): clients see their rules in redirects and refusals. All functions
/// are pure and thread-safe.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace discovery::http {

/// A request target in origin form, taken apart at its first '?' and still encoded.
struct Target {
  std::string_view path;
  std::string_view query;
};
Target split_target(std::string_view target) noexcept;

/// The value of a hexadecimal digit, or -1.
int hex_value(char digit) noexcept;

/// Appends `text` with its %XX escapes undone, and with `plus_is_space` each '+' as a space. False if an
/// escape is broken.
bool append_unescaped(std::string& out, std::string_view text, bool plus_is_space);

/// Appends `text` as Go's url.QueryEscape writes it.
void append_query_escaped(std::string& out, std::string_view text);

/// Appends a path as Go's URL.EscapedPath writes it.
void append_path_escaped(std::string& out, std::string_view path);

/// Whether all of `text` can be seen: letters, marks, digits, punctuation, symbols and plain spaces
/// (Unicode's general categories; Go's unicode.IsPrint). Code points that Unicode has not assigned count as
/// seen.
bool is_printable(std::string_view text);

/// Whether clean_path() would change nothing.
bool is_clean(std::string_view path) noexcept;

/// The shortest path that means the same: no empty, "." and ".." segments; a slash at the end stays.
std::string clean_path(std::string_view path);

// --- params ------------------------------------------------------------------------------------------------

/// The parameters of a query string, as Go's url.ParseQuery reads it (https://pkg.go.dev/net/url#ParseQuery).
/// Without escapes the views point into the query string, which must stay; no allocation is made for up to
/// kInline parameters then. Threads: not shared.
class Params {
 public:
  struct Param {
    std::string_view name;
    std::string_view value;
  };
  enum class Problem { kNone, kBadEscape, kTooMany };

  /// More are refused, so that no loop over them takes long.
  static constexpr std::size_t kMaxParams = 1024;
  static constexpr std::size_t kInline = 6;

  Params() = default;
  Params(const Params&) = delete;
  Params& operator=(const Params&) = delete;

  /// Reads `query`; call it once.
  Problem parse(std::string_view query);

  bool empty() const noexcept { return size_ == 0; }
  std::size_t size() const noexcept { return size_; }
  const Param* begin() const noexcept { return spill_.empty() ? inline_ : spill_.data(); }
  const Param* end() const noexcept { return begin() + size_; }

  /// Whether there is one of that name, with or without a value.
  bool has(std::string_view name) const noexcept { return find(name) != nullptr; }
  /// The first value of that name; empty if there is none.
  std::string_view get(std::string_view name) const noexcept {
    const Param* param = find(name);
    return param != nullptr ? param->value : std::string_view();
  }
  /// All of them in the order of their names, encoded again.
  std::string encode() const;

 private:
  /// A request is asked for some twenty, and mostly has none.
  const Param* find(std::string_view name) const noexcept { return empty() ? nullptr : search(name); }
  const Param* search(std::string_view name) const noexcept;
  void add(Param param);
  /// `text`, or its decoded form in decoded_.
  std::optional<std::string_view> decode(std::string_view text);

  std::size_t size_ = 0;
  Param inline_[kInline];
  std::vector<Param> spill_;  // all of them, once they do not fit in
  std::string decoded_;       // what had escapes; never grows beyond what was reserved, so that views stay
};

}  // namespace discovery::http
