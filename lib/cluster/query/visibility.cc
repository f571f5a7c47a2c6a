// The ACL filter: removes from an answer what the caller may not read.

#include <algorithm>
#include <memory>
#include <variant>

#include "lib/cluster/query/evaluation.h"
#include "lib/model/acl/acl.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"

namespace discovery::query {
namespace {

using acl::Access;
using acl::Resource;

/// Which rows somebody sees.
class Reader {
 public:
  explicit Reader(const acl::Identity& who) : who_(who) {}

  bool node(std::string_view name) const { return who_.allows(Resource::kNode, Access::kRead, name); }
  /// What belongs to no service is seen with its node.
  bool service(std::string_view name) const {
    return name.empty() || who_.allows(Resource::kService, Access::kRead, name);
  }

  bool sees(const model::KvEntryRef& entry) const {
    return who_.allows(Resource::kKey, Access::kRead, entry->key());
  }
  bool sees(const model::NodePtr& row) const { return node(row->name); }
  bool sees(const std::pair<model::Text, model::Tags>& row) const { return service(row.first); }
  bool sees(const model::ServiceNode& row) const {
    return node(row.node->name) && service(row.service->name);
  }
  bool sees(const model::CheckServiceNode& row) const {
    return node(row.node->name) && service(row.service->name);
  }
  bool sees(const model::CheckPtr& row) const { return node(row->node) && service(row->service_name); }
  bool sees(const model::CoordinatePtr& row) const { return node(row->node); }
  bool sees(const model::SessionPtr& row) const {
    return who_.allows(Resource::kSession, Access::kRead, row->node);
  }
  bool sees(const model::NodeDetail& row) const { return node(row.node->name); }
  bool sees(const model::ConfigEntryPtr& row) const { return may_read(who_, *row->kind, row->name).ok(); }
  /// Both ends are to know why something does or does not work.
  bool sees(const model::IntentionPtr& row) const {
    const auto reads = [this](const std::string& name) {
      return !name.empty() && who_.allows(Resource::kIntention, Access::kRead, name);
    };
    return (row->source_peer.empty() && reads(row->source)) || reads(row->destination);
  }
  bool sees(const model::GatewayServicePtr& row) const { return service(row->service); }
  bool sees(const model::ServedService& row) const {
    return service(row.row->gateway) && service(row.row->service);
  }
  bool sees(const model::PreparedQueryPtr& row) const {
    if (changes_acls()) return true;
    return is_named(*row) && who_.allows(Resource::kQuery, Access::kRead, row->name);
  }
  bool sees(const model::TxnRow& row) const {
    struct Sees {
      const Reader& reader;
      bool operator()(const model::TxnKey& key) const { return reader.sees(key.entry); }
      bool operator()(const model::NodePtr& node) const { return reader.sees(node); }
      bool operator()(const model::ServicePtr& service) const { return reader.service(service->name); }
      bool operator()(const model::CheckPtr& check) const { return reader.sees(check); }
    };
    return std::visit(Sees{*this}, row);
  }

  bool changes_acls() const { return who_.rights->allows(Resource::kAcl, Access::kWrite); }
  /// Others live as long as their sessions, and only who may do everything sees them.
  static bool is_named(const model::PreparedQuery& query) {
    return !query.name.empty() || query.is_template();
  }

 private:
  const acl::Identity& who_;
};

template <class Row>
requires requires(const Reader& reader, const Row& row) { reader.sees(row); }
bool keep_visible(std::vector<Row>& rows, const Reader& reader) {
  return std::erase_if(rows, [&](const Row& row) { return !reader.sees(row); }) != 0;
}

/// Of a list of names, by how they are read.
bool keep_names(model::Names& names, const Reader& reader) {
  return std::erase_if(names, [&](const std::string& name) { return !reader.service(name); }) != 0;
}

bool keep_visible(model::NodeServices& value, const Reader& reader) {
  if (!value.node) return false;
  if (!reader.sees(value.node)) {
    value = {};
    return true;
  }
  return std::erase_if(value.services, [&](const auto& service) { return !reader.service(service->name); }) !=
         0;
}

bool keep_visible(model::NodeDetails& rows, const Reader& reader) {
  bool left_out = std::erase_if(rows, [&](const auto& row) { return !reader.sees(row); }) != 0;
  for (model::NodeDetail& row : rows) {
    const auto services =
        std::erase_if(row.services, [&](const auto& service) { return !reader.service(service->name); });
    const auto checks =
        std::erase_if(row.checks, [&](const auto& check) { return !reader.service(check->service_name); });
    left_out |= services + checks != 0;
  }
  return left_out;
}

/// Another's token is hidden also from who may see the query. Queries without a name are not missed, and
/// shown to who knows their ID.
bool keep_visible(model::PreparedQueries& queries, bool by_id, const Reader& reader) {
  if (reader.changes_acls()) return false;
  bool left_out = false;
  std::erase_if(queries, [&](const model::PreparedQueryPtr& query) {
    const bool hidden = !reader.sees(query) && !(by_id && !Reader::is_named(*query));
    left_out |= hidden && Reader::is_named(*query);
    return hidden;
  });
  for (model::PreparedQueryPtr& query : queries) {
    if (query->token.empty()) continue;
    auto copy = std::make_shared<model::PreparedQuery>(*query);
    copy->token = model::kHiddenSecret;
    query = std::move(copy);
  }
  return left_out;
}

/// Those that are left stay as far as they were.
bool keep_visible(model::QueryExecutions& executions, const Reader& reader) {
  bool left_out = false;
  for (model::QueryExecutionPtr& execution : executions) {
    const model::CheckServiceNodes& nodes = execution->nodes;
    if (std::all_of(nodes.begin(), nodes.end(), [&](const auto& row) { return reader.sees(row); })) continue;
    left_out = true;
    auto copy = std::make_shared<model::QueryExecution>(*execution);
    auto first = nodes.begin();
    for (std::size_t& tied : copy->ties) {
      const auto end = first + static_cast<std::ptrdiff_t>(tied);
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

bool keep_visible(model::Neighbours& neighbours, const Reader& reader) {
  const auto names =
      std::erase_if(neighbours.by_name, [&](const auto& entry) { return !reader.service(entry.first); });
  return keep_visible(neighbours.instances, reader) || names != 0;
}

bool keep_visible(model::Topologies& topologies, const Reader& reader) {
  bool left_out = false;
  for (model::TopologyPtr& topology : topologies) {
    auto copy = std::make_shared<model::Topology>(*topology);
    const bool upstreams = keep_visible(copy->upstreams, reader);
    const bool downstreams = keep_visible(copy->downstreams, reader);
    if (!upstreams && !downstreams) continue;
    left_out = copy->filtered = true;
    topology = std::move(copy);
  }
  return left_out;
}

bool keep_visible(model::TxnResults& results, const Reader& reader) {
  return keep_visible(results.rows, reader);
}

/// All are for who may read ACLs, but secrets for who may change them.
bool keep_visible(model::AclRecords& records, const Reader& reader) {
  if (reader.changes_acls()) return false;
  for (model::AclRecord& record : records) {
    auto* token = std::get_if<model::AclTokenPtr>(&record);
    if (token == nullptr) continue;
    auto copy = std::make_shared<model::AclToken>(**token);
    copy->secret = model::kHiddenSecret;
    *token = std::move(copy);
  }
  return false;
}

bool keep_visible(model::GatewayInstances& rows, const Reader& reader) {
  bool left_out = std::erase_if(rows, [&](const auto& row) { return !reader.sees(row); }) != 0;
  for (model::ServedService& row : rows) left_out |= keep_visible(row.instances, reader);
  return left_out;
}

/// The filter rule of each query. There is no default: a query without a rule does not compile.
class FilterRule {
 public:
  FilterRule(model::Value& value, const acl::Identity& who) : value_(value), reader_(who) {}

  bool operator()(
      const model::OneOf<model::GetKey, model::ListKeysWithValues, model::ListLockedKeys> auto&) const {
    return rows<model::KvEntries>();
  }
  bool operator()(const model::OneOf<model::ListNodes, model::FindNodeByAddress> auto&) const {
    return rows<model::Nodes>();
  }
  bool operator()(const model::OneOf<model::ListServiceInstances, model::FindServiceByAddress> auto&) const {
    return rows<model::ServiceNodes>();
  }
  bool operator()(const model::ListServiceHealth&) const { return rows<model::CheckServiceNodes>(); }
  bool operator()(const model::GetNodeServices&) const { return rows<model::NodeServices>(); }
  bool operator()(const model::ListNodeDetails&) const { return rows<model::NodeDetails>(); }
  bool operator()(const model::OneOf<model::ListNodeChecks, model::ListServiceChecks,
                                     model::ListChecksInState> auto&) const {
    return rows<model::Checks>();
  }
  bool operator()(const model::ListCoordinates&) const { return rows<model::Coordinates>(); }
  bool operator()(const model::ReadTxn&) const { return rows<model::TxnResults>(); }
  bool operator()(
      const model::OneOf<model::GetSession, model::ListSessions, model::ListNodeSessions> auto&) const {
    return rows<model::Sessions>();
  }
  bool operator()(const model::OneOf<model::GetConfigEntry, model::ListConfigEntries> auto&) const {
    return rows<model::ConfigEntries>();
  }
  bool operator()(const model::ListIntentions&) const { return rows<model::Intentions>(); }
  bool operator()(const model::ListGatewayServices&) const { return rows<model::GatewayServices>(); }
  bool operator()(const model::ListGatewayInstances&) const { return rows<model::GatewayInstances>(); }
  bool operator()(const model::GetTopology&) const { return rows<model::Topologies>(); }
  bool operator()(const model::ExecutePreparedQuery&) const { return rows<model::QueryExecutions>(); }
  bool operator()(const model::ListAclRecords&) const { return rows<model::AclRecords>(); }
  /// A caller who knows a token's secret may read that token.
  bool operator()(const model::GetAclRecord& query) const {
    return query.secret.empty() && rows<model::AclRecords>();
  }
  /// With a filter expression the value still holds instances.
  bool operator()(const model::ListServices&) const {
    return std::holds_alternative<model::ServiceNodes>(value_) ? rows<model::ServiceNodes>()
                                                               : rows<model::ServiceTags>();
  }
  bool operator()(const model::OneOf<model::ListExportedServices, model::ListUpstreams> auto&) const {
    return keep_names(std::get<model::Names>(value_), reader_);
  }
  bool operator()(const model::GetPreparedQuery&) const {
    return keep_visible(std::get<model::PreparedQueries>(value_), true, reader_);
  }
  bool operator()(const model::OneOf<model::ListPreparedQueries, model::ExplainPreparedQuery> auto&) const {
    return keep_visible(std::get<model::PreparedQueries>(value_), false, reader_);
  }
  /// evaluate() filters keys before it cuts them at the separator.
  bool operator()(const model::ListKeys&) const { return false; }
  /// Public, or about the caller.
  bool operator()(const model::OneOf<model::ListDatacenters, model::GetLeader, model::ListPeers,
                                     model::GetIdentity> auto&) const {
    return false;
  }
  /// The permission to ask covers the whole answer.
  bool operator()(
      const model::OneOf<model::GetAuthority, model::CountRecords, model::CompileChain,
                         model::MatchIntentions, model::GetVirtualAddress, model::GetAutopilotConfig,
                         model::ListFederationStates, model::ListPeerings> auto&) const {
    return false;
  }

 private:
  template <class Rows>
  bool rows() const {
    return keep_visible(std::get<Rows>(value_), reader_);
  }

  model::Value& value_;
  const Reader reader_;
};

}  // namespace

bool hide(const model::Query& query, model::Value& value, const acl::Identity& reader) {
  return std::visit(FilterRule(value, reader), query);
}

}  // namespace discovery::query
