#pragma once

#include <optional>
#include <vector>

#include "lib/frontend/http/view.h"
#include "lib/model/list_edit.h"

namespace discovery::http::live {

/// The way from one result to another.
struct Difference {
  std::vector<model::ListEdit> edits;
  model::Value inserted;  ///< the rows that the edits insert, in order
};

/// Compares two lists; rows are equal if `render` shows them alike. Empty if the results are not editable
/// lists, or if all rows of `after` are new. Takes linear time. Pure.
std::optional<Difference> find_difference(const model::Value& before, const model::Value& after,
                                          View::Render render);

/// The same for two health lists that share most of their records, quickly enough for an event loop. Empty
/// for any others. Pure.
std::optional<Difference> find_small_difference(const model::Value& before, const model::Value& after);

}  // namespace discovery::http::live
