#include "lib/cluster/query/frozen_health.h"

#include <algorithm>
#include <variant>

#include "lib/cluster/state/agentless.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/mesh/topology.h"
#include "lib/model/staleness.h"

namespace discovery::query {
namespace {

/// Whether a result, or a part of one, lists a check that is not critical and that the servers have to run.
struct ListsServerCheck {
  const state::Snapshot& state;
  bool includes_external;

  bool any(const auto& rows) const { return std::any_of(rows.begin(), rows.end(), *this); }

  bool operator()(const model::CheckPtr& check) const {
    if (check->status == model::kCritical) return false;
    const bool is_agentless = state::is_agentless(*check);
    if (!is_agentless && !includes_external) return false;
    const auto defined = state::find_definition(state, *check);
    return defined && (is_agentless || model::has_target(defined->spec));
  }
  bool operator()(const model::CheckServiceNode& row) const { return any(row.checks); }
  bool operator()(const model::NodeDetail& row) const { return any(row.checks); }
  bool operator()(const model::ServedService& row) const { return any(row.instances); }
  bool operator()(const model::QueryExecutionPtr& row) const { return any(row->nodes); }
  bool operator()(const model::TopologyPtr& row) const {
    return any(row->upstreams.instances) || any(row->downstreams.instances);
  }

  template <class... Lists>
  bool in(const model::Value& value, model::ResultTypes<Lists...> /*types*/) const {
    return ((std::holds_alternative<Lists>(value) && any(std::get<Lists>(value))) || ...);
  }
};

}  // namespace

bool FrozenHealth::covers(Scope scope, const model::Value& value) const {
  if (scope == Scope::kNone || !model::HealthResults::include(value)) return false;
  if (scope == Scope::kAll) return true;
  const state::Snapshot state = store_.snapshot();
  const model::NodePtr node = state::agentless_node(state);
  const bool includes_external = scope == Scope::kAgentlessAndExternal && state::claims_external_checks(node);
  return node && ListsServerCheck{state, includes_external}.in(value, model::HealthResults());
}

void FrozenHealth::add_age(model::Answer& answer) const {
  if (!covers(answer.value())) return;
  answer.meta.last_contact = std::max(answer.meta.last_contact, clock_.monotonic() - since_.load());
}

}  // namespace discovery::query
