#pragma once

#include <compare>
#include <cstddef>
#include <string>

namespace discovery::remote {

/// Identifies an agent: one address of one URL.
struct AgentAddress {
  std::size_t url = 0;    ///< its position among the URLs
  std::string address{};  ///< empty: whichever the URL leads to

  auto operator<=>(const AgentAddress&) const = default;
};

}  // namespace discovery::remote
