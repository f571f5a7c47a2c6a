#pragma once

/// \file
/// The declaration of a query: cache key, permission, ACL filter, concealment and cost. All are thread-safe
/// and do not block.

#include <concepts>
#include <string>
#include <type_traits>
#include <variant>

#include <discovery/status.h>

#include "lib/model/queries/acl_check.h"
#include "lib/model/queries/acl_filter.h"
#include "lib/model/queries/cache_key.h"
#include "lib/model/queries/cost.h"
#include "lib/model/query.h"

namespace discovery::model::queries {

/// Specialised for each query in the file of its subject. There are no defaults: a specialisation defines
/// each member of Declared, or inherits it from one of the named rules below.
template <class Q>
struct Traits;

template <class Q>
concept Declared = requires(Q& query, CacheKey& key, const AclCheck& check, Value& result,
                            const Reader& reader, const TableSizes& sizes) {
  // Appends every member that affects the result. Queries with equal keys share one evaluation.
  Traits<Q>::cache_key(query, key);
  // Whether the caller may run the query; kPermissionDenied if not.
  { Traits<Q>::permit(query, check) } -> std::same_as<Status>;
  // Removes what the caller may not read, and returns whether anything was removed.
  { Traits<Q>::filter(query, result, reader) } -> std::same_as<bool>;
  // The member that names something the caller cannot read, or null. With `acl.conceal` the server replaces
  // it by an unused name, so that neither the index nor the timing reveals the record.
  { Traits<Q>::concealed_name(query, check) } -> std::same_as<std::string*>;
  // Estimates the evaluation time, within a few microseconds.
  { Traits<Q>::cost(query, sizes) } -> std::same_as<Cost>;
};

/// Cache key: the query has no members.
struct NoArguments {
  template <class Q>
  static void cache_key(const Q&, CacheKey&) {
    static_assert(std::is_empty_v<Q>, "the members of a query belong in its cache key");
  }
};

/// Permission: none, because the result is public or is filtered.
struct AnyCaller {
  static Status permit(const auto&, const AclCheck&) { return {}; }
};

/// ACL filter: the rule that acl_filter.h has for a result of type `Rows`.
template <class Rows>
struct FilterRows {
  static bool filter(const auto&, Value& result, const Reader& reader) {
    return keep_visible(std::get<Rows>(result), reader);
  }
};

/// ACL filter: none, because the result is public or the permission covers all of it.
struct Unfiltered {
  static bool filter(const auto&, Value&, const Reader&) { return false; }
};

/// Concealment: the query is evaluated as it was sent.
struct NoConcealedName {
  static std::string* concealed_name(const auto&, const AclCheck&) { return nullptr; }
};

/// Cost: always evaluated on the event loop.
struct Cheap {
  static Cost cost(const auto&, const TableSizes&) { return {}; }
};

}  // namespace discovery::model::queries
