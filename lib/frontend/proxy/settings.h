#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/foundation/hcl/hcl.h"

namespace discovery::proxy {

/// What the proxy cannot honour, one log line each.
using Warnings = std::set<std::string>;

/// Reads the `config` object of a proxy or an upstream. Keys match without regard to case and underscores. A
/// value that is missing, zero or invalid yields the fallback; an invalid one also adds a warning.
class Settings {
 public:
  /// `owner` starts each warning.
  Settings(const codec::Opaque& config, std::string owner, Warnings& warnings);

  std::string text(std::string_view key, std::string fallback = {});
  std::uint32_t number(std::string_view key, std::uint32_t fallback = 0, std::uint32_t max = INT32_MAX);
  Duration milliseconds(std::string_view key, Duration fallback);
  Settings object(std::string_view key);
  /// Marks a key as applied elsewhere.
  void skip(std::string_view key) { take(key); }
  /// Adds a warning for each key that was not read.
  void report_unread();

 private:
  hcl::Value take(std::string_view key);
  void report_invalid(std::string_view key, const hcl::Value& value, const std::string& expected);

  const std::string owner_;
  Warnings& warnings_;
  std::map<std::string, hcl::Member> unread_;  // by folded key
};

}  // namespace discovery::proxy
