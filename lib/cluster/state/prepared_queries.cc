#include "lib/cluster/state/prepared_queries.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/state/sessions.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/uuid.h"
#include "lib/model/catalog/prepared_query.h"

namespace discovery::state {
namespace {

using model::PreparedQuery;
using model::PreparedQueryPtr;
using model::SessionKey;

/// What the rows of a query begin with. It has one for its ID, and one for each of these that it has.
constexpr std::string_view kById = "id/";
constexpr std::string_view kByName = "name/";
constexpr std::string_view kByPrefix = "prefix/";  ///< of the names that a template takes
constexpr std::string_view kBySession = "session/";

std::string row(std::string_view kind, std::string_view name) { return std::string(kind) + lower(name); }
std::string id_row(const SessionKey& id) { return std::string(kById) + session_row(id); }

template <class Tables>
PreparedQueryPtr at(const Tables& tables, std::string_view key) {
  const auto* leaf = tables.template table<PreparedQueryTable>().find(key);
  return leaf == nullptr ? nullptr : leaf->value();
}

/// Calls `visit` with each row of a query.
template <class Visit>
void for_each_row(const PreparedQuery& query, Visit&& visit) {
  const auto id = SessionKey::parse(query.id);
  if (!id) return;
  visit(id_row(*id));
  if (!query.name.empty()) visit(row(kByName, query.name));
  if (query.is_template()) visit(row(kByPrefix, query.name));
  if (const auto session = SessionKey::parse(query.session))
    visit(std::string(kBySession) + session_row(*session) + '/' + session_row(*id));
}

void touch(Transaction& tx) {
  tx.bump(kQueriesRow);
  tx.touched().add(Topic::kQueries);
}

void erase(Transaction& tx, const PreparedQuery& query) {
  for_each_row(query, [&tx](const std::string& key) { tx.erase<PreparedQueryTable>(key); });
  touch(tx);
}

/// Nobody may take over another's name, nor a name that is another's ID.
Status check_name(const Transaction& tx, const PreparedQuery& query, const PreparedQueryPtr& before) {
  const auto is_other = [&before](const PreparedQueryPtr& found) {
    return found && (!before || before->id != found->id);
  };
  if (!query.name.empty()) {
    if (is_other(at(tx, row(kByName, query.name))))
      return refused("name '" + query.name + "' aliases an existing query name");
  } else if (query.is_template() && is_other(at(tx, row(kByPrefix, "")))) {
    return refused("a query template with an empty name already exists");
  }
  const auto as_id = base::is_uuid(query.name) ? SessionKey::parse(query.name) : std::nullopt;
  if (as_id && at(tx, id_row(*as_id)))
    return refused("name '" + query.name + "' aliases an existing query ID");
  return {};
}

/// As resolve_prepared_query(), for who is told by check_question() what is wrong.
PreparedQueryPtr resolve_or_null(const Snapshot& snapshot, std::string_view id_or_name) {
  Result<PreparedQueryPtr> found = resolve_prepared_query(snapshot, id_or_name);
  return found.ok() ? *std::move(found) : nullptr;
}

model::ListServiceHealth instances_of(const model::ServiceQuery& wanted, bool connect) {
  model::ListServiceHealth instances;
  instances.service = wanted.service;
  instances.peer = wanted.peer;
  if (wanted.node_meta) instances.node_meta = *wanted.node_meta;
  if (connect || wanted.connect) instances.role = model::ServiceRole::kConnect;
  return instances;
}

/// The node that the nearest are wanted of; empty: of none.
std::string near_node(std::string_view near, const model::ExecutePreparedQuery& query,
                      const Snapshot& snapshot, Touched& touched) {
  if (near == "_agent") return query.agent;
  if (near != "_ip") return std::string(near);
  std::string found;
  touched.add(Topic::kNodes);
  snapshot.table<NodeTable>().scan("", [&](const NodeTable::Leaf& leaf) {
    if (query.client.empty() || leaf.value()->address != query.client) return true;
    found = leaf.value()->name.str();
    return false;
  });
  return found;
}

/// Sorts the nodes by their distance from the near one, and notes which are equally far.
void sort_by_distance(model::QueryExecution& found, const Snapshot& snapshot) {
  const model::CoordinatePtr from =
      found.near.empty() || !found.peer.empty() ? nullptr : find_coordinate(snapshot, found.near);
  found.ties.assign(1, found.nodes.size());
  if (!from) return;
  std::vector<std::pair<Duration, std::size_t>> order;
  order.reserve(found.nodes.size());
  for (const model::CheckServiceNode& node : found.nodes) {
    const model::CoordinatePtr to = find_coordinate(snapshot, node.node->name);
    order.emplace_back(to ? model::estimate_rtt(from->coordinate, to->coordinate) : Duration::max(),
                       order.size());
  }
  std::sort(order.begin(), order.end());
  model::CheckServiceNodes sorted;
  found.ties.clear();
  for (std::size_t place = 0; place < order.size(); ++place) {
    if (place == 0 || order[place].first != order[place - 1].first) found.ties.push_back(0);
    ++found.ties.back();
    sorted.push_back(found.nodes[order[place].second]);
  }
  found.nodes = std::move(sorted);
}

/// The instances in one cluster that a query accepts. Adds what they depend on to `result`.
model::CheckServiceNodes accepted_instances(const model::ServiceQuery& wanted,
                                            const model::ListServiceHealth& candidates,
                                            const Snapshot& snapshot, Evaluation& result) {
  Evaluation health = *evaluate(candidates, snapshot);
  for (const Subject& subject : health.touched) result.touched.add(subject.topic, subject.name);
  if (!candidates.peer.empty())
    result.index.fixed = std::max(result.index.fixed, health.index.resolve(snapshot));
  auto nodes = std::get<model::CheckServiceNodes>(std::move(health.value));
  erase_if(nodes, [&wanted](const model::CheckServiceNode& node) {
    return !(node.is_protected || model::is_healthy(wanted, node.checks)) ||
           !model::matches_tags(wanted, *node.service) ||
           (wanted.service_meta && !node.service->meta.contains_all(*wanted.service_meta));
  });
  // Healthy instances elsewhere are a better guess than failing ones here.
  const model::QueryFailoverOptions& failover = wanted.failover;
  const bool can_fail_over = failover.nearest_n > 0 ||
                             (failover.datacenters && !failover.datacenters->empty()) ||
                             (failover.targets && !failover.targets->empty());
  const auto is_healthy = [&wanted](const auto& node) { return model::is_healthy(wanted, node.checks); };
  if (can_fail_over && std::none_of(nodes.begin(), nodes.end(), is_healthy)) nodes.clear();
  return nodes;
}

/// Tries the peers among the failover targets. Other datacenters are not known here, and so skipped.
void fail_over(const model::ServiceQuery& wanted, model::ListServiceHealth candidates,
               const Snapshot& snapshot, model::QueryExecution& found, Evaluation& result) {
  const model::QueryFailoverOptions& failover = wanted.failover;
  if (!failover.targets || (failover.datacenters && !failover.datacenters->empty())) return;
  for (const model::QueryFailoverTarget& target : *failover.targets) {
    if (!target.datacenter.empty() || target.peer.empty()) continue;
    ++found.failovers;
    found.peer = candidates.peer = target.peer;
    found.nodes = accepted_instances(wanted, candidates, snapshot, result);
    if (!found.nodes.empty()) return;
  }
}

}  // namespace

Status write_prepared_query(Transaction& tx, const model::PreparedQueryCommand& command) {
  const PreparedQuery& wanted = *command.query;
  const auto id = SessionKey::parse(wanted.id);
  if (!id) return refused("Missing Query ID");
  const PreparedQueryPtr before = at(tx, id_row(*id));
  if (command.deletes) {
    if (before) erase(tx, *before);
    return {};
  }
  if (Status status = check_name(tx, wanted, before); !status.ok()) return status;
  if (!wanted.session.empty()) {
    if (Status status = require_session(tx, wanted.session); !status.ok()) return status;
  }
  if (wanted.is_template()) {
    if (Status status = model::check_template(wanted); !status.ok()) return status;
  }
  if (before) erase(tx, *before);
  auto query = std::make_shared<PreparedQuery>(wanted);
  query->index = {before ? before->index.create : tx.index(), tx.index()};
  put_back(tx, query);
  touch(tx);
  return {};
}

void end_prepared_queries(Transaction& tx, const SessionKey& session) {
  std::vector<PreparedQueryPtr> ended;
  tx.table<PreparedQueryTable>().scan(
      std::string(kBySession) + session_row(session) + '/',
      [&ended](const PreparedQueryTable::Leaf& leaf) { ended.push_back(leaf.value()); });
  for (const PreparedQueryPtr& query : ended) erase(tx, *query);
}

void put_back(Transaction& tx, const PreparedQueryPtr& query) {
  for_each_row(*query, [&](const std::string& key) { tx.put<PreparedQueryTable>(key, query); });
}

Result<PreparedQueryPtr> find_prepared_query(const Snapshot& snapshot, std::string_view id) {
  if (const auto key = SessionKey::parse(id)) return at(snapshot, id_row(*key));
  return invalid_argument("failed prepared query lookup: " + std::string(base::check_uuid_key(id).message()));
}

model::PreparedQueries prepared_queries_of(const Snapshot& snapshot) {
  model::PreparedQueries queries;
  snapshot.table<PreparedQueryTable>().scan(
      kById, [&queries](const PreparedQueryTable::Leaf& leaf) { queries.push_back(leaf.value()); });
  return queries;
}

Result<PreparedQueryPtr> resolve_prepared_query(const Snapshot& snapshot, std::string_view id_or_name) {
  if (id_or_name.empty()) return invalid_argument("Missing Query ID");
  if (base::is_uuid(id_or_name)) {
    const auto id = SessionKey::parse(id_or_name);
    PreparedQueryPtr found = id ? at(snapshot, id_row(*id)) : nullptr;
    if (found && found->is_template())
      return invalid_argument("prepared query templates can only be resolved up by name, not by ID");
    if (found) return found;
  }
  PreparedQueryPtr found = at(snapshot, row(kByName, id_or_name));
  const std::string prefixes = row(kByPrefix, id_or_name);
  for (std::size_t size = prefixes.size(); !found && size >= kByPrefix.size(); --size)
    found = at(snapshot, std::string_view(prefixes).substr(0, size));
  if (!found || !found->is_template()) return found;
  Result<PreparedQuery> filled = model::fill_in(*found, id_or_name, {});
  if (!filled.ok()) return filled.status();
  return std::make_shared<const PreparedQuery>(*std::move(filled));
}

Evaluation read(const model::GetPreparedQuery& query, const Snapshot& snapshot) {
  Evaluation result{model::PreparedQueries{}, {0, IndexRule::kQueries}, {}};
  Result<PreparedQueryPtr> found = find_prepared_query(snapshot, query.id);
  if (found.ok() && *found) std::get<model::PreparedQueries>(result.value).push_back(*std::move(found));
  result.touched.add(Topic::kQueries);
  return result;
}

Evaluation read(const model::ListPreparedQueries&, const Snapshot& snapshot) {
  Evaluation result{prepared_queries_of(snapshot), {0, IndexRule::kQueries}, {}};
  result.touched.add(Topic::kQueries);
  return result;
}

Evaluation read(const model::ExplainPreparedQuery& query, const Snapshot& snapshot) {
  Evaluation result{model::PreparedQueries{}, {0, IndexRule::kQueries}, {}};
  if (PreparedQueryPtr found = resolve_or_null(snapshot, query.id_or_name))
    std::get<model::PreparedQueries>(result.value).push_back(std::move(found));
  result.touched.add(Topic::kQueries);
  return result;
}

std::optional<model::ListServiceHealth> instances_of(const model::ExecutePreparedQuery& query,
                                                     const Snapshot& snapshot) {
  const PreparedQueryPtr prepared = query.given ? query.given : resolve_or_null(snapshot, query.id_or_name);
  if (!prepared) return std::nullopt;
  return instances_of(prepared->service, query.connect);
}

Evaluation execute_prepared_query(const model::ExecutePreparedQuery& query, std::string_view near,
                                  const Snapshot& snapshot) {
  constexpr std::uint16_t kRows = IndexRule::kQueries | IndexRule::kNodes | IndexRule::kServices |
                                  IndexRule::kChecks | IndexRule::kGateways;
  Evaluation result{model::QueryExecutions{}, {0, kRows}, {}};
  const PreparedQueryPtr prepared = query.given ? query.given : resolve_or_null(snapshot, query.id_or_name);
  if (!prepared) {
    result.touched.add(Topic::kQueries);
    return result;
  }
  const model::ServiceQuery& wanted = prepared->service;
  auto found = std::make_shared<model::QueryExecution>();
  found->service = wanted.service;
  found->dns = prepared->dns;
  found->peer = wanted.peer;
  const model::ListServiceHealth candidates = instances_of(wanted, query.connect);
  found->nodes = accepted_instances(wanted, candidates, snapshot, result);
  if (found->nodes.empty() && !query.given) fail_over(wanted, candidates, snapshot, *found, result);
  found->by_client = (near.empty() ? wanted.near : near) == "_ip";
  found->near = near_node(near.empty() ? wanted.near : near, query, snapshot, result.touched);
  sort_by_distance(*found, snapshot);
  if (query.limit != 0 && found->nodes.size() > query.limit) {
    model::CheckServiceNodes first;
    first.append(found->nodes, 0, query.limit);
    found->nodes = std::move(first);
  }
  if (!query.given) found->executed = prepared;
  if (!found->near.empty()) {
    result.index.rows |= IndexRule::kCoordinates;
    result.touched.add(Topic::kCoordinates);
  }
  result.touched.add(Topic::kQueries);
  std::get<model::QueryExecutions>(result.value).push_back(std::move(found));
  return result;
}

}  // namespace discovery::state
