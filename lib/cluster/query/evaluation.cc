#include "lib/cluster/query/evaluation.h"

#include <algorithm>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "lib/cluster/state/kv.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/filter/filter.h"
#include "lib/foundation/filter/schema.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/mesh/intention.h"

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

namespace {

/// Services are filtered by their instances. Null for other questions.
const model::ListServices* filtered_services(const Question& question) {
  return question.filter.empty() ? nullptr : std::get_if<model::ListServices>(&question.query);
}

/// All that needs the snapshot.
Result<Evaluated> read(const Question& question, const Snapshot& snapshot) {
  const model::ListServices* const services = filtered_services(question);
  const auto* const prepared = std::get_if<model::ExecutePreparedQuery>(&question.query);
  const auto* const keys = question.reader ? std::get_if<model::ListKeys>(&question.query) : nullptr;
  bool hides_keys = false;
  std::optional<state::Evaluation> evaluation =
      services != nullptr   ? state::read_all_instances(*services, snapshot)
      : prepared != nullptr ? state::execute_prepared_query(*prepared, question.near, snapshot)
      : keys != nullptr     ? state::read_key_names(*keys, snapshot,  // before names are cut and become one
                                                    [&](std::string_view key) {
                                                  const bool shown = question.reader->allows(
                                                          acl::Resource::kKey, acl::Access::kRead, key);
                                                  hides_keys |= !shown;
                                                  return shown;
                                                })
                            : state::evaluate(question.query, snapshot);
  if (!evaluation) return Status(Code::kInternal, "this query is not about the state");
  if (!question.near.empty()) {
    sort_by_distance(evaluation->value, question.near, snapshot);
    evaluation->touched.add(state::Topic::kCoordinates);
  }
  Evaluated result;
  result.value = std::move(evaluation->value);
  result.index = std::move(evaluation->index);
  result.index_then = result.index.resolve(snapshot);
  result.touched = std::move(evaluation->touched);
  result.filtered = hides_keys;
  return result;
}

}  // namespace

Result<Evaluated> evaluate(const Question& question, const state::Store& store,
                           const std::atomic<bool>& stop) {
  try {
    // A filter may take its time: the snapshot, which keeps the store from freeing anything, has gone by
    // then.
    Result<Evaluated> result = read(question, store.snapshot());
    if (!result.ok()) return result;
    if (question.reader && hide(question.query, result->value, *question.reader)) result->filtered = true;
    if (Status status = filter_rows(result->value, question.filter, stop); !status.ok()) return status;
    if (filtered_services(question) != nullptr)
      result->value = state::tags_by_service(std::get<model::ServiceNodes>(result->value));
    return result;
  } catch (const std::bad_alloc&) {
    return Status(Code::kResourceExhausted, "There is no memory for this answer");
  }
}

state::Touched interests(const Question& question) {
  // Which subjects a query names does not depend on the state, with few exceptions: so an empty state is
  // asked.
  const state::Store nothing;
  state::Touched touched;
  if (auto evaluation = state::evaluate(question.query, nothing.snapshot()))
    touched = std::move(evaluation->touched);
  const bool depends_on_found = std::visit(
      [](const auto& query) {
        if constexpr (requires { query.role; }) {
          return query.role == model::ServiceRole::kConnect || query.role == model::ServiceRole::kIngress;
        } else {
          using Query = std::remove_cvref_t<decltype(query)>;
          return std::is_same_v<Query, model::GetNodeServices> ||
                 std::is_same_v<Query, model::ExecutePreparedQuery>;
        }
      },
      question.query);
  if (depends_on_found) {  // who speaks for it in the mesh, has that ID, or is asked for, whoever that is
    touched.add(state::Topic::kNodes);
    touched.add(state::Topic::kServices);
    touched.add(state::Topic::kChecks);
    touched.add(state::Topic::kGateway);
  }
  // Entries lead to others, and say something of instances.
  const bool is_merged = std::visit(
      [](const auto& query) {
        if constexpr (requires { query.merged; }) return query.merged;
        return false;
      },
      question.query);
  if (is_merged || std::holds_alternative<model::CompileChain>(question.query))
    touched.add(state::Topic::kConfig);
  if (!question.near.empty() || std::holds_alternative<model::ExecutePreparedQuery>(question.query))
    touched.add(state::Topic::kCoordinates);
  return touched;
}

namespace {

const model::Node& filtered_record(const model::NodePtr& node) { return *node; }
const model::ServiceInstance& filtered_record(const model::ServicePtr& service) { return *service; }
const model::HealthCheck& filtered_record(const model::CheckPtr& check) { return *check; }
const model::ServiceNode& filtered_record(const model::ServiceNode& row) { return row; }
const model::CheckServiceNode& filtered_record(const model::CheckServiceNode& row) { return row; }
const model::NodeDetail& filtered_record(const model::NodeDetail& row) { return row; }
const model::Intention& filtered_record(const model::IntentionPtr& intention) { return *intention; }

/// What a filter sees of service-defaults, the only configuration entries that are filtered.
struct ServiceDefaults {
  std::string kind, name, protocol, mode, mutual_tls_mode, external_sni, balance;
  model::MeshGateway mesh_gateway;
  model::TransparentProxy transparent_proxy;
  std::int64_t max_connections = 0, connect_timeout = 0, request_timeout = 0;
  model::Labels meta;
};
template <class Archive, codec::Described<ServiceDefaults> R>
void describe(Archive& archive, R& entry) {
  archive.field("Kind", entry.kind);
  archive.field("Name", entry.name);
  archive.field("Protocol", entry.protocol);
  archive.field("Mode", entry.mode);
  archive.field("TransparentProxy", entry.transparent_proxy);
  archive.field("MutualTLSMode", entry.mutual_tls_mode);
  archive.field("MeshGateway", entry.mesh_gateway);
  archive.field("ExternalSNI", entry.external_sni);
  archive.field("MaxInboundConnections", entry.max_connections);
  archive.field("LocalConnectTimeoutMs", entry.connect_timeout);
  archive.field("LocalRequestTimeoutMs", entry.request_timeout);
  archive.field("BalanceInboundConnections", entry.balance);
  archive.field("Meta", entry.meta);
}
ServiceDefaults filtered_record(const model::ConfigEntryPtr& entry) {
  ServiceDefaults row;
  (void)codec::from_json(codec::to_json(entry->root()), row, {.ignore_unknown_fields = true});
  return row;
}

template <class Row>
Status filter_list(std::vector<Row>& rows, std::string_view expression, const std::atomic<bool>& stop) {
  using Record = std::remove_cvref_t<decltype(filtered_record(rows.front()))>;
  Result<filter::Filter> filter = filter::Filter::compile(expression, filter::schema_of<Record>());
  if (!filter.ok()) return filter.status();
  Status failure;
  std::erase_if(rows, [&](const Row& row) {
    if (stop.load(std::memory_order_relaxed)) return true;
    Result<bool> match = filter->matches(filtered_record(row));
    if (!match.ok()) failure = match.status();
    return match.ok() && !*match;
  });
  if (stop.load(std::memory_order_relaxed)) return {Code::kCancelled, "nobody waits for the answer any more"};
  return failure;
}

std::string_view node_name(const model::NodePtr& node) { return node->name; }
std::string_view node_name(const model::ServiceNode& row) { return row.node->name; }
std::string_view node_name(const model::CheckServiceNode& row) { return row.node->name; }
std::string_view node_name(const model::CheckPtr& check) { return check->node; }
std::string_view node_name(const model::NodeDetail& row) { return row.node->name; }

template <class Row>
void sort_list(std::vector<Row>& rows, const model::Coordinate& from, const state::Snapshot& snapshot) {
  std::vector<std::pair<Duration, std::size_t>> order;
  order.reserve(rows.size());
  for (std::size_t at = 0; at < rows.size(); ++at) {
    const model::CoordinatePtr to = state::find_coordinate(snapshot, node_name(rows[at]));
    order.emplace_back(to ? model::estimate_rtt(from, to->coordinate) : Duration::max(), at);
  }
  std::sort(order.begin(), order.end());
  std::vector<Row> sorted;
  sorted.reserve(rows.size());
  for (const auto& [distance, at] : order) sorted.push_back(std::move(rows[at]));
  rows = std::move(sorted);
}

}  // namespace

Status filter_rows(model::Value& value, std::string_view expression, const std::atomic<bool>& stop) {
  if (expression.empty()) return {};
  return std::visit(
      [&](auto& rows) -> Status {
        if constexpr (std::is_same_v<std::decay_t<decltype(rows)>, model::NodeServices>) {
          return filter_list(rows.services, expression, stop);
        } else if constexpr (requires { filtered_record(rows.front()); }) {
          return filter_list(rows, expression, stop);
        } else {
          return {};
        }
      },
      value);
}

void sort_by_distance(model::Value& value, std::string_view near, const state::Snapshot& snapshot) {
  const model::CoordinatePtr from = state::find_coordinate(snapshot, near);
  if (!from) return;
  std::visit(
      [&](auto& rows) {
        if constexpr (requires { node_name(rows.front()); }) sort_list(rows, from->coordinate, snapshot);
      },
      value);
}

}  // namespace discovery::query
