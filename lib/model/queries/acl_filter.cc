#include "lib/model/queries/acl_filter.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "lib/model/acl/acl.h"

namespace discovery::model::queries {

/// Filters a list of service names.
bool keep_services(Names& names, const Reader& reader) {
  return std::erase_if(names, [&](const std::string& name) { return !reader.service(name); }) != 0;
}

bool keep_visible(NodeServices& value, const Reader& reader) {
  if (!value.node) return false;
  if (!reader.sees(value.node)) {
    value = {};
    return true;
  }
  return std::erase_if(value.services, [&](const auto& service) {
           return !reader.service(service->name, service->peer);
         }) != 0;
}

bool keep_visible(NodeDetails& rows, const Reader& reader) {
  bool left_out = std::erase_if(rows, [&](const auto& row) { return !reader.sees(row); }) != 0;
  for (NodeDetail& row : rows) {
    const auto services = std::erase_if(
        row.services, [&](const auto& service) { return !reader.service(service->name, service->peer); });
    const auto checks = std::erase_if(
        row.checks, [&](const auto& check) { return !reader.service(check->service_name, check->peer); });
    left_out |= services + checks != 0;
  }
  return left_out;
}

/// Another's token is hidden also from who may see the query. Queries without a name are not missed, and
/// shown to who knows their ID.
bool keep_visible(PreparedQueries& queries, bool by_id, const Reader& reader) {
  if (reader.changes_acls()) return false;
  bool left_out = false;
  std::erase_if(queries, [&](const PreparedQueryPtr& query) {
    const bool hidden = !reader.sees(query) && !(by_id && !Reader::is_named(*query));
    left_out |= hidden && Reader::is_named(*query);
    return hidden;
  });
  for (PreparedQueryPtr& query : queries) {
    if (query->token.empty()) continue;
    auto copy = std::make_shared<PreparedQuery>(*query);
    copy->token = kHiddenSecret;
    query = std::move(copy);
  }
  return left_out;
}

/// Those that are left stay as far as they were.
bool keep_visible(QueryExecutions& executions, const Reader& reader) {
  bool left_out = false;
  for (QueryExecutionPtr& execution : executions) {
    const CheckServiceNodes& nodes = execution->nodes;
    if (std::all_of(nodes.begin(), nodes.end(), [&](const auto& row) { return reader.sees(row); })) continue;
    left_out = true;
    auto copy = std::make_shared<QueryExecution>(*execution);
    auto first = nodes.begin();
    for (std::size_t& tied : copy->ties) {
      const auto end = std::next(first, static_cast<std::ptrdiff_t>(tied));
      tied = static_cast<std::size_t>(
          std::count_if(first, end, [&](const auto& row) { return reader.sees(row); }));
      first = end;
    }
    std::erase(copy->ties, 0U);
    keep_visible(copy->nodes, reader);
    execution = std::move(copy);
  }
  return left_out;
}

bool keep_visible(Neighbours& neighbours, const Reader& reader) {
  const auto names =
      std::erase_if(neighbours.by_name, [&](const auto& entry) { return !reader.service(entry.first); });
  return keep_visible(neighbours.instances, reader) || names != 0;
}

bool keep_visible(Topologies& topologies, const Reader& reader) {
  bool left_out = false;
  for (TopologyPtr& topology : topologies) {
    auto copy = std::make_shared<Topology>(*topology);
    const bool upstreams = keep_visible(copy->upstreams, reader);
    const bool downstreams = keep_visible(copy->downstreams, reader);
    if (!upstreams && !downstreams) continue;
    left_out = copy->filtered = true;
    topology = std::move(copy);
  }
  return left_out;
}

bool keep_visible(TxnResults& results, const Reader& reader) { return keep_visible(results.rows, reader); }

/// All are for who may read ACLs, but secrets for who may change them.
bool keep_visible(AclRecords& records, const Reader& reader) {
  if (reader.changes_acls()) return false;
  for (AclRecord& record : records) {
    auto* token = std::get_if<AclTokenPtr>(&record);
    if (token == nullptr) continue;
    auto copy = std::make_shared<AclToken>(**token);
    copy->secret = kHiddenSecret;
    *token = std::move(copy);
  }
  return false;
}

bool keep_visible(GatewayInstances& rows, const Reader& reader) {
  bool left_out = std::erase_if(rows, [&](const auto& row) { return !reader.sees(row); }) != 0;
  for (ServedService& row : rows) left_out |= keep_visible(row.instances, reader);
  return left_out;
}

}  // namespace discovery::model::queries
