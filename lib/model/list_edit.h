#pragma once

#include <cstddef>

#include "lib/model/query.h"

namespace discovery::model {

/// One step from a list to its successor. Edits are ordered by `at` and do not overlap.
struct ListEdit {
  std::size_t at = 0;        ///< a position in the earlier list
  std::size_t removed = 0;   ///< the number of rows that are removed there
  std::size_t inserted = 0;  ///< the number of rows that take their place

  bool operator==(const ListEdit&) const = default;
};

/// The results whose changes a watch stream sends as edits.
template <class T>
concept EditableList = OneOf<T, KvEntries, Names, Nodes, Checks, ServiceNodes, CheckServiceNodes, Sessions>;

}  // namespace discovery::model
