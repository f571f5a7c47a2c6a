#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/hcl/hcl.h"
#include "lib/frontend/envoy/diagnostics.h"

namespace discovery::envoy {

/// A key in lower case and without underscores, so that its spellings compare equal.
std::string fold_key(std::string_view key);

/// The `config` map of a proxy or an upstream, weakly typed as in Consul: strings, numbers and booleans
/// convert to each other, and a list of maps (an HCL block) counts as a map. A value that does not convert is
/// a failure, unless a number is wanted.
class Settings {
 public:
  static constexpr std::int64_t kMaxPort = 65535;

  /// `owner` names the map in messages.
  Settings(Diagnostics& diagnostics, std::string owner, std::string_view json = {});

  /// Adds the members of a map, which replace those with the same key. Null adds nothing.
  void overlay(const hcl::Value* map);

  std::string text(std::string_view key) const;
  /// A list of strings, or one.
  std::vector<std::string> texts(std::string_view key) const;
  bool flag(std::string_view key) const;
  /// A malformed or out-of-range number counts as unset, with a warning.
  std::optional<std::int64_t> number(std::string_view key, std::int64_t max = UINT32_MAX) const;
  std::optional<Duration> milliseconds(std::string_view key) const;
  /// From text such as "10s", or from nanoseconds.
  std::optional<Duration> duration(std::string_view key) const;
  /// The `protocol` key, or else `fallback`. Unknown ones are "tcp".
  std::string protocol(std::string_view fallback) const;
  Settings block(std::string_view key) const;
  /// The keys as they were written.
  std::vector<std::string> keys() const;
  bool has(std::string_view key) const { return find(key) != nullptr; }
  /// Names a key in messages.
  std::string describe(std::string_view key) const;

 private:
  const hcl::Value* find(std::string_view key) const;

  Diagnostics* diagnostics_;
  std::string owner_;
  std::map<std::string, hcl::Member> members_;  ///< by folded key
};

}  // namespace discovery::envoy
