#pragma once

/// \file
/// Declarations of the ACL queries.

#include <cstdint>
#include <string>
#include <variant>

#include "lib/model/queries/traits.h"

namespace discovery::model::queries {

/// A caller who knows a token's secret may read that token.
template <>
struct Traits<GetAclRecord> : LeaderRead, NoConcealedName, Cheap {
  static void cache_key(const GetAclRecord& query, CacheKey& key) {
    key.number(static_cast<std::uint64_t>(query.kind));
    key.text(query.id);
    key.text(query.name);
    key.text(query.secret);
    key.flag(query.expanded);
  }
  static Status permit(const GetAclRecord& query, const AclCheck& check) {
    return query.secret.empty() ? check.read(Resource::kAcl) : Status();
  }
  static bool filter(const GetAclRecord& query, Value& result, const Reader& reader) {
    return query.secret.empty() && keep_visible(std::get<AclRecords>(result), reader);
  }
};

template <>
struct Traits<ListAclRecords> : LeaderRead, FilterRows<AclRecords>, NoConcealedName, Cheap {
  static void cache_key(const ListAclRecords& query, CacheKey& key) {
    key.number(static_cast<std::uint64_t>(query.kind));
    key.text(query.policy_id);
    key.text(query.role_id);
    key.text(query.auth_method);
    key.text(query.service);
    key.flag(query.global_only);
    key.number(query.ids.size());
    for (const std::string& id : query.ids) key.text(id);
  }
  static Status permit(const ListAclRecords&, const AclCheck& check) { return check.read(Resource::kAcl); }
};

/// It is public, because a caller whose token has expired needs it most.
template <>
struct Traits<ListLoginMethods> : NoArguments, AnyCaller, Unfiltered, NoConcealedName, Cheap {
  static Serving serving(const ListLoginMethods& /*query*/) { return {.is_public = true}; }
};

/// The result describes only the caller.
template <>
struct Traits<GetIdentity> : LeaderRead, NoArguments, AnyCaller, Unfiltered, NoConcealedName, Cheap {};

}  // namespace discovery::model::queries
