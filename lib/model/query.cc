#include "lib/model/query.h"

#include <algorithm>
#include <string>

#include "lib/model/queries/all.h"

namespace discovery::model {

std::string canonical(const Query& query, const Read& read) {
  std::string out;
  out.reserve(96);
  queries::CacheKey key(out);
  key.number(query.index());
  queries::with_traits(query, [&](auto traits, const auto& one) { traits.cache_key(one, key); });
  key.text(read.near);
  key.text(read.filter);
  key.number(read.viewer ? read.viewer->visibility : 0);
  return out;
}

bool meets_health(const ListServiceHealth& query, const Checks& checks) {
  if (!query.passing_only && !query.without_critical) return true;
  return std::all_of(checks.begin(), checks.end(), [&](const CheckPtr& check) {
    return query.passing_only ? check->status == kPassing : check->status != kCritical;
  });
}

}  // namespace discovery::model
