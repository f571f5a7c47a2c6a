#include <string>
#include <string_view>
#include <variant>

#include "lib/cluster/query/evaluation.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/store.h"

namespace discovery::query {
namespace {

using state::Snapshot;

/// What may be spent on the loop, and what a row costs, in nanoseconds; measured, and rounded up.
constexpr std::size_t kBudget = 200'000;
constexpr std::size_t kVisit = 50;         ///< to pass by, or to take one record
constexpr std::size_t kCopied = 4;         ///< bytes in one nanosecond
constexpr std::size_t kInstance = 400;     ///< an instance with its node
constexpr std::size_t kHealth = 1'200;     ///< and with its checks
constexpr std::size_t kFilter = 1'000;     ///< to ask a filter about a row
constexpr std::size_t kPattern = 200'000;  ///< if that has a regular expression, which may take any time
constexpr std::size_t kDistance = 400;     ///< to find out how far a row is, and to sort it in

/// The rows below a prefix, counted up to where the budget ends anyhow.
template <class Table>
std::size_t count(const Snapshot& snapshot, std::string_view prefix = {}) {
  return snapshot.table<Table>().count(prefix, kBudget / kVisit + 1);
}

/// How many rows a question has, and what each costs.
struct Cost {
  std::size_t rows = 0;
  std::size_t each = kVisit;
};

std::size_t instances(const Snapshot& snapshot, const std::string& service) {
  const auto* summary = snapshot.table<state::ServiceNameTable>().find(state::lower(service));
  return summary == nullptr ? 0 : summary->value()->instances;
}

template <class Query>
Cost cost_of_service(const Query& query, const Snapshot& snapshot, std::size_t each) {
  switch (query.role) {
    case model::ServiceRole::kPlain:
      return {instances(snapshot, query.service), each};
    case model::ServiceRole::kConnect:
      return {count<state::ConnectTable>(snapshot, state::table_key({query.service, ""})), each};
    case model::ServiceRole::kAny:
      return {count<state::ServiceTable>(snapshot), each};
    case model::ServiceRole::kIngress:
      break;
  }
  return {};
}

struct CostOf {
  const Snapshot& snapshot;

  /// Tombstones are walked too, for the index.
  Cost keys(std::string_view prefix) const {
    return {count<state::KvTable>(snapshot, prefix) + count<state::TombstoneTable>(snapshot, prefix)};
  }
  Cost operator()(const model::ListKeysWithValues& query) const { return keys(query.prefix); }
  /// Names are copied, and may be long.
  Cost operator()(const model::ListKeys& query) const {
    Cost cost = keys(query.prefix);
    std::size_t bytes = 0;
    snapshot.table<state::KvTable>().scan(query.prefix, [&](const model::KvEntry& entry) {
      bytes += entry.key().size();
      return cost.rows * kVisit + bytes / kCopied <= kBudget;
    });
    cost.rows += bytes / kCopied / kVisit;
    return cost;
  }
  Cost operator()(const model::ListNodes&) const { return {count<state::NodeTable>(snapshot)}; }
  Cost operator()(const model::ListServices& query) const {
    if (query.node_meta.empty()) return {count<state::ServiceNameTable>(snapshot), kInstance};
    return {count<state::NodeTable>(snapshot) + count<state::ServiceTable>(snapshot), kInstance};
  }
  Cost operator()(const model::ListServiceInstances& query) const {
    return cost_of_service(query, snapshot, kInstance);
  }
  Cost operator()(const model::ListServiceHealth& query) const {
    return cost_of_service(query, snapshot, kHealth);
  }
  Cost operator()(const model::ListServiceChecks& query) const {
    return {instances(snapshot, query.service), kHealth};
  }
  Cost operator()(const model::GetNodeServices& query) const {
    return {count<state::ServiceTable>(snapshot, state::table_key({query.node, ""}))};
  }
  Cost operator()(const model::ListNodeDetails& query) const {
    const std::string prefix = query.node.empty() ? "" : state::table_key({query.node, ""});
    return {count<state::ServiceTable>(snapshot, prefix) + count<state::CheckTable>(snapshot, prefix),
            kInstance};
  }
  Cost operator()(const model::ListLockedKeys&) const {
    return {count<state::HolderTable>(snapshot), kInstance};
  }
  /// A few nanoseconds a record.
  Cost operator()(const model::CountRecords&) const {
    return {(count<state::ServiceTable>(snapshot) + count<state::CheckTable>(snapshot) +
             count<state::KvTable>(snapshot) + count<state::SessionTable>(snapshot)) /
            4};
  }
  Cost operator()(const model::FindNodeByAddress&) const { return {count<state::NodeTable>(snapshot)}; }
  Cost operator()(const model::FindServiceByAddress&) const { return {count<state::ServiceTable>(snapshot)}; }
  Cost operator()(const model::ListNodeChecks& query) const {
    return {count<state::CheckTable>(snapshot, state::table_key({query.node, ""}))};
  }
  Cost operator()(const model::ListChecksInState& query) const {
    const std::size_t each = query.node_meta.empty() ? kVisit : kInstance;
    const std::string in_state = state::lower(query.state);
    if (in_state == "any" || in_state == model::kPassing) return {count<state::CheckTable>(snapshot), each};
    return {count<state::FailingCheckTable>(snapshot, state::table_key({in_state, ""})), each};
  }
  Cost operator()(const model::ListCoordinates&) const { return {count<state::CoordinateTable>(snapshot)}; }
  Cost operator()(const model::ListSessions&) const { return {count<state::SessionTable>(snapshot)}; }
  Cost operator()(const model::ListNodeSessions& query) const {
    return {count<state::SessionCheckTable>(snapshot, state::table_key({query.node, ""})), kInstance};
  }
  Cost operator()(const model::ReadTxn& query) const {
    Cost cost;
    for (const model::TxnOperation& operation : query.operations) {
      cost.rows += model::reads_tree(operation)
                       ? count<state::KvTable>(snapshot, std::get<model::KvOperation>(operation).key)
                       : 1;
      if (cost.rows * kVisit > kBudget) break;  // known well enough
    }
    return cost;
  }
  /// Of each neighbour's instances too; most services have few.
  Cost operator()(const model::GetTopology&) const {
    return {count<state::ServiceTable>(snapshot), kInstance};
  }
  Cost operator()(const model::ListUpstreams&) const {
    return {count<state::ServiceTable>(snapshot), kInstance};
  }
  Cost operator()(const model::ListGatewayInstances&) const {
    return {count<state::ServiceTable>(snapshot), kInstance};
  }
  Cost operator()(const model::ListPreparedQueries&) const {
    return {count<state::PreparedQueryTable>(snapshot)};
  }
  /// Where a node is looked for by its address, all of them may be.
  Cost operator()(const model::ExecutePreparedQuery& query) const {
    const auto instances = state::instances_of(query, snapshot);
    return instances ? cost_of_service(*instances, snapshot, kHealth + kDistance) : Cost();
  }
  template <class Other>
  Cost operator()(const Other&) const {
    return {};
  }
};

}  // namespace

bool takes_long(const model::Query& query, const Snapshot& snapshot) {
  const Cost cost = std::visit(CostOf{snapshot}, query);
  return cost.rows * cost.each > kBudget;
}

bool takes_long(const Question& question, const Snapshot& snapshot) {
  Cost cost = std::visit(CostOf{snapshot}, question.query);
  if (std::holds_alternative<model::ListServices>(question.query) && !question.filter.empty())
    cost.rows += count<state::ServiceTable>(snapshot);
  if (!question.filter.empty()) cost.each += kFilter;
  if (question.filter.view().find("matches") != std::string::npos) cost.each += kPattern;
  if (!question.near.empty()) cost.each += kDistance;
  return cost.rows * cost.each > kBudget;
}

}  // namespace discovery::query
