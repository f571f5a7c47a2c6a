#pragma once

#include <cstdint>
#include <string>

namespace discovery::diagnosis {
enum class Severity : std::uint8_t { kAdvice, kWarning, kCritical };
}  // namespace discovery::diagnosis

namespace discovery::model {

/// A problem of an agent or its cluster, or advice about a setting.
struct Finding {
  using Severity = diagnosis::Severity;

  std::string check{};  ///< the rule that found it, such as "certificate"
  Severity severity = Severity::kWarning;
  std::string node{};  ///< empty: the cluster as a whole
  std::string message{};
  std::string remedy{};

  friend bool operator==(const Finding&, const Finding&) = default;
};

}  // namespace discovery::model
