#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "lib/model/query.h"

namespace discovery::model {

/// How many are in which state; states that are none of the three count nowhere.
struct HealthCounts {
  std::size_t passing = 0;
  std::size_t warning = 0;
  std::size_t critical = 0;

  void add(std::string_view status);
  std::size_t total() const noexcept { return passing + warning + critical; }
};

/// The health of a whole catalog, summed up: a node or an instance is as well as the worst of its checks.
struct Overview {
  HealthCounts nodes{};
  std::map<std::string, HealthCounts> services{};  ///< their instances
  std::map<std::string, HealthCounts> checks{};    ///< by their names
};

/// Pure.
Overview summarize(const NodeDetails& nodes);

}  // namespace discovery::model
