#pragma once

/// \file
/// Applies the ACL rules that queries declare in lib/model/queries. Thread-safe; does not block.

#include <string>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/acl/identity.h"
#include "lib/model/query.h"

namespace discovery::query {

/// The server settings that the rules depend on; see model::queries::AclCheck.
struct AclSettings {
  bool key_list_policy = false;
  bool conceal = false;
};

/// Whether the caller may run the query. kPermissionDenied, with Consul's text.
Status permit(const model::Query& query, const acl::Identity& caller, const state::Store& store,
              AclSettings settings);

/// The member of `query` that names something the caller cannot read, or null.
std::string* concealed_name(model::Query& query, const acl::Identity& caller, const state::Store& store);

}  // namespace discovery::query
