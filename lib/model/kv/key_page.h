#pragma once

/// \file
/// Pages of key listings.

#include "lib/model/answer.h"
#include "lib/model/query.h"

namespace discovery::model {

inline bool is_paged(const KeyPage& page) { return !page.after.empty() || page.limit != 0; }

/// The page that a query asks for; null if it asks for none.
const KeyPage* page_of(const Query& query);

/// Reduces a sorted listing to the page that `query` asks for, because Consul and older servers return all of
/// it. Leaves a correct page, and the results of other queries, unchanged. Pure.
void cut_to_page(const Query& query, Value& value);

}  // namespace discovery::model
