#pragma once

/// \file
/// What the permission rule of a query can consult.

#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/model/acl/identity.h"
#include "lib/model/query.h"

namespace discovery::model::queries {

/// Lookups in the current state, for rules that depend on a stored record.
class RecordLookup {
 public:
  /// Whether the query finds rows and the ACL filter removes all of them.
  virtual bool finds_only_hidden(const Query& query, const acl::Identity& caller) const = 0;
  virtual bool has_prepared_query(std::string_view id_or_name) const = 0;
  /// The only node whose ID starts with `prefix`, or null.
  virtual NodePtr node_by_id(std::string_view prefix) const = 0;

 protected:
  ~RecordLookup() = default;
};

/// The caller of a query and the server's ACL settings.
struct AclCheck {
  const acl::Identity& caller;
  const RecordLookup& state;
  bool key_list_policy = false;  ///< listing keys requires the `list` permission
  bool conceal = false;          ///< unreadable records must look absent

  /// Requires read permission.
  Status read(acl::Resource resource, std::string_view name = {}) const {
    return caller.require(resource, acl::Access::kRead, name);
  }
  /// Requires read permission on a local or imported service.
  Status read_service(std::string_view name, std::string_view peer) const {
    if (peer.empty()) return read(acl::Resource::kService, name);
    if (caller.rights->sees_imported(acl::Resource::kService)) return {};
    return caller.denied(acl::Resource::kService, acl::Access::kRead, name);
  }
  /// Denies the lookup of a record that exists and that the caller may not read.
  Status unless_hidden(const Query& query) const {
    return state.finds_only_hidden(query, caller) ? acl::permission_denied() : Status();
  }
  /// Returns `&name` if the caller cannot read that name in any letter case, else null.
  std::string* if_unreadable(acl::Resource resource, std::string& name, std::string_view peer = {}) const {
    if (!peer.empty() && peer != kAllClusters)
      return name.empty() || caller.rights->sees_imported(resource) ? nullptr : &name;
    return name.empty() || caller.rights->reads_some_spelling(resource, name) ? nullptr : &name;
  }
};

}  // namespace discovery::model::queries
