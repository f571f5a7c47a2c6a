// Rejects queries with invalid arguments before they are evaluated.

#include <algorithm>
#include <array>

#include "lib/cluster/state/acl.h"
#include "lib/cluster/state/kv_history.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/reads.h"

namespace discovery::state {
namespace {

/// Why something cannot be asked.
struct WhyNot {
  const Store& store;
  Status operator()(const model::GetPreparedQuery& asked) const {
    return find_prepared_query(store.snapshot(), asked.id).status();
  }
  Status operator()(const model::ExecutePreparedQuery& asked) const {
    return asked.given ? Status() : resolve_prepared_query(store.snapshot(), asked.id_or_name).status();
  }
  Status operator()(const model::ExplainPreparedQuery& asked) const {
    return resolve_prepared_query(store.snapshot(), asked.id_or_name).status();
  }
  Status operator()(const model::GetAclRecord& asked) const {
    return asked.id.empty() ? Status() : check_acl_id(asked.kind, asked.id);
  }
  Status operator()(const model::ListAclRecords& asked) const {
    const std::array unset{asked.policy_id.empty(), asked.role_id.empty(), asked.auth_method.empty(),
                           asked.service.empty()};
    if (std::count(unset.begin(), unset.end(), false) > 1)
      return invalid_argument("can only filter by one of policy, role, serviceName, or methodName at a time");
    for (const std::string& id : {asked.policy_id, asked.role_id}) {
      if (id.empty()) continue;
      if (Status status = check_acl_id(asked.kind, id); !status.ok()) return status;
    }
    return {};
  }
  Status operator()(const model::ListKeyVersions& asked) const {
    if (asked.key.empty() && !asked.prefix) return invalid_argument("Missing key name");
    return require_history(store.snapshot(), asked.key, asked.prefix);
  }
  template <class Other>
  Status operator()(const Other&) const {
    return {};
  }
};

}  // namespace

Status check_question(const model::Query& query, const Store& store) {
  return std::visit(WhyNot{store}, query);
}

}  // namespace discovery::state
