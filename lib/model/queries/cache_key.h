#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/records.h"

namespace discovery::model::queries {

/// Appends the parts of a cache key to a string. Every part is delimited, so different queries get different
/// keys. Remote mode names its cache files after these keys: the encoding must not change.
class CacheKey {
 public:
  explicit CacheKey(std::string& out) : out_(out) {}

  void text(std::string_view part) {
    number(part.size());
    out_ += part;
  }
  void number(std::uint64_t value) {
    out_ += std::to_string(value);
    out_ += ':';
  }
  void flag(bool value) { number(value ? 1 : 0); }
  /// Adds nothing for the local cluster.
  void peer(std::string_view name) {
    if (name.empty()) return;
    out_ += '@';
    text(name);
  }
  void labels(const Labels& labels) {
    number(labels.size());
    for (const auto& [key, value] : labels) {
      text(key);
      text(value);
    }
  }
  /// All of the tags must match, in any case: their order, case and repetition mean nothing.
  void tags(const std::vector<std::string>& tags) {
    std::vector<std::string> canonical;
    canonical.reserve(tags.size());
    for (const auto& tag : tags) canonical.push_back(base::to_lower(tag));
    std::sort(canonical.begin(), canonical.end());
    canonical.erase(std::unique(canonical.begin(), canonical.end()), canonical.end());
    number(canonical.size());
    for (const auto& tag : canonical) text(tag);
  }

 private:
  std::string& out_;
};

}  // namespace discovery::model::queries
