#pragma once

/// \file
/// The declarations of all queries. Only the sources that dispatch on a query include this.

#include <type_traits>
#include <variant>

#include "lib/model/queries/acl.h"
#include "lib/model/queries/catalog.h"
#include "lib/model/queries/config.h"
#include "lib/model/queries/health.h"
#include "lib/model/queries/kv.h"
#include "lib/model/queries/mesh.h"
#include "lib/model/queries/operator.h"
#include "lib/model/queries/prepared_queries.h"
#include "lib/model/queries/sessions.h"

namespace discovery::model::queries {

/// Calls `visitor(Traits<Q>(), q)` for the alternative that `query` holds.
template <class AnyQuery, class Visitor>
auto with_traits(AnyQuery& query, const Visitor& visitor) {
  return std::visit(
      [&](auto& alternative) {
        using Q = std::remove_cvref_t<decltype(alternative)>;
        static_assert(Declared<Q>, "a query must declare every member that traits.h lists");
        return visitor(Traits<Q>(), alternative);
      },
      query);
}

}  // namespace discovery::model::queries
