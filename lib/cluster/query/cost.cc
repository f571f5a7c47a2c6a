// Applies the cost estimates that queries declare in lib/model/queries to a snapshot.

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <variant>

#include "lib/cluster/query/evaluation.h"
#include "lib/cluster/state/import_reads.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/store.h"
#include "lib/model/queries/all.h"

namespace discovery::query {

namespace {

using model::queries::Cost;
using model::queries::Table;

class SnapshotSizes final : public model::queries::TableSizes {
 public:
  explicit SnapshotSizes(const state::Snapshot& snapshot) : snapshot_(snapshot) {}

  std::size_t rows_below(Table table, std::string_view prefix) const override {
    switch (table) {
      case Table::kKeys:
        return count<state::KvTable>(prefix);
      case Table::kTombstones:
        return count<state::TombstoneTable>(prefix);
      case Table::kLockedKeys:
        return count<state::HolderTable>(prefix);
      case Table::kKeyVersions:
        return count<state::VersionTable>(prefix);
      case Table::kNodes:
        return count<state::NodeTable>(prefix);
      case Table::kServiceNames:
        return count<state::ServiceNameTable>(prefix);
      case Table::kInstances:
        return count<state::ServiceTable>(prefix);
      case Table::kChecks:
        return count<state::CheckTable>(prefix);
      case Table::kFailingChecks:
        return count<state::FailingCheckTable>(prefix);
      case Table::kCoordinates:
        return count<state::CoordinateTable>(prefix);
      case Table::kSessions:
        return count<state::SessionTable>(prefix);
      case Table::kSessionChecks:
        return count<state::SessionCheckTable>(prefix);
      case Table::kPreparedQueries:
        return count<state::PreparedQueryTable>(prefix);
    }
    return 0;
  }
  std::size_t rows_of(Table table, std::string_view owner) const override {
    return rows_below(table, state::table_key({owner, ""}));
  }
  std::size_t instances(std::string_view service, model::ServiceRole role) const override {
    switch (role) {
      case model::ServiceRole::kPlain: {
        const auto* summary = snapshot_.table<state::ServiceNameTable>().find(state::lower(service));
        return summary == nullptr ? 0 : summary->value()->instances;
      }
      case model::ServiceRole::kConnect:
        return count<state::ConnectTable>(state::table_key({service, ""}));
      case model::ServiceRole::kAny:
        return rows(Table::kInstances);
      case model::ServiceRole::kIngress:
        break;
    }
    return 0;
  }
  std::size_t candidates(const model::ExecutePreparedQuery& query) const override {
    const auto health = state::instances_of(query, snapshot_);
    if (health && !health->peer.empty()) return imported(*health);
    return health ? instances(health->service, health->role) : 0;
  }
  std::size_t key_bytes(std::string_view prefix, std::size_t limit) const override {
    std::size_t bytes = 0;
    snapshot_.table<state::KvTable>().scan(prefix, [&](const model::KvEntry& entry) {
      bytes += entry.key().size();
      return bytes < limit;
    });
    return bytes;
  }

  std::size_t imported(const model::Query& query) const {
    return state::count_imported(query, snapshot_, Cost::kBudget / Cost::kHealth + 1);
  }

 private:
  template <class StateTable>
  std::size_t count(std::string_view prefix) const {
    return snapshot_.table<StateTable>().count(prefix, Cost::kBudget / Cost::kVisit + 1);
  }

  const state::Snapshot& snapshot_;
};

Cost cost_of(const model::Query& query, const SnapshotSizes& sizes) {
  const Cost local = model::queries::with_traits(
      query, [&](auto traits, const auto& one) { return traits.cost(one, sizes); });
  // Local records of the same names count too: an upper bound for one peer, and exact for all clusters.
  const std::size_t imported = sizes.imported(query);
  return imported == 0 ? local : Cost{local.rows + imported, std::max(local.each, Cost::kHealth)};
}

Cost with_shaping(Cost cost, const Question& question) {
  if (!question.filter.empty()) cost.each += Cost::kFilter;
  if (question.filter.view().find("matches") != std::string::npos) cost.each += Cost::kPattern;
  if (!question.near.empty()) cost.each += Cost::kDistance;
  return cost;
}

}  // namespace

bool takes_long(const model::Query& query, const state::Snapshot& snapshot) {
  return cost_of(query, SnapshotSizes(snapshot)).exceeds_budget();
}

bool takes_long(const Question& question, const state::Snapshot& snapshot) {
  const SnapshotSizes sizes(snapshot);
  Cost cost = cost_of(question.query, sizes);
  if (std::holds_alternative<model::ListServices>(question.query) && !question.filter.empty())
    cost.rows += sizes.rows(Table::kInstances);
  return with_shaping(cost, question).exceeds_budget();
}

bool takes_long(const Question& question, std::size_t instances) {
  return with_shaping({instances, Cost::kHealth}, question).exceeds_budget();
}

}  // namespace discovery::query
