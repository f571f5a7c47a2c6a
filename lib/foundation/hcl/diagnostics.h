#pragma once

/// \file
/// Explains mistakes in files that people write. The parsers' own errors keep Consul's wording, because the
/// HTTP API returns them. All functions are pure and thread-safe.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/hcl/hcl.h"

namespace discovery::hcl {

/// A value that was lost because its key was set again to a different one.
struct Override {
  std::string key;
  int lost_line = 0;
  int line = 0;

  /// A one-line warning about `file`. It quotes no value, since that may be a secret.
  std::string describe(std::string_view file) const;
};

/// The most overrides that are reported for one text.
inline constexpr std::size_t kMaxOverrides = 32;

/// Replaces `old`, the value of `key`, and reports it to `overrides` unless that is null.
void override_value(std::string_view key, Value& old, Value value, std::vector<Override>* overrides);

/// The parsers of hcl.h, which also report to `overrides` unless that is null.
Result<Value> parse_hcl(std::string_view text, std::vector<Override>* overrides);
Result<Value> parse_json(std::string_view text, std::vector<Override>* overrides);

enum class Syntax : std::uint8_t { kHcl, kJson };

/// The syntax in which parse_hcl() reads `text`.
Syntax syntax_of(std::string_view text);

/// How to fix the syntax error at byte `offset`; empty if it is not a recognized mistake.
std::string syntax_hint(std::string_view text, Syntax syntax, std::size_t offset);

struct Diagnosis {
  std::size_t line = 0;  ///< 0: the error has no position
  std::string hint{};    ///< see syntax_hint()
};

/// Locates and explains the `error` that a parser returned for `text`.
Diagnosis diagnose(std::string_view text, Syntax syntax, const Status& error);

}  // namespace discovery::hcl
