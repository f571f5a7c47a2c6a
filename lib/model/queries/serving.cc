// How servers handle queries.

#include "lib/foundation/filter/filter.h"
#include "lib/model/queries/all.h"
#include "lib/model/query.h"

namespace discovery::model {

Serving serving_of(const Query& query) {
  return queries::with_traits(query, [](auto traits, const auto& one) { return traits.serving(one); });
}

bool exceeds_filter_limit(const Status& failure) { return filter::is_limit_error(failure.message()); }

}  // namespace discovery::model
