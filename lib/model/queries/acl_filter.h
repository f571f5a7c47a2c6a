#pragma once

/// \file
/// The ACL filter for each type of result.

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "lib/model/acl/identity.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"
#include "lib/model/query.h"

namespace discovery::model::queries {

using acl::Access;
using acl::Resource;

/// Decides which rows a caller may read.
class Reader {
 public:
  explicit Reader(const acl::Identity& caller) : caller_(caller) {}

  bool node(std::string_view name, std::string_view peer = {}) const {
    if (!peer.empty()) return imported(Resource::kNode, imported_nodes_);
    return caller_.allows(Resource::kNode, Access::kRead, name);
  }
  /// What belongs to no service is seen with its node.
  bool service(std::string_view name, std::string_view peer = {}) const {
    if (!peer.empty()) return name.empty() || imported(Resource::kService, imported_services_);
    return name.empty() || caller_.allows(Resource::kService, Access::kRead, name);
  }

  bool sees(const KvEntryRef& entry) const {
    return caller_.allows(Resource::kKey, Access::kRead, entry->key());
  }
  bool sees(const KeyVersion& row) const { return sees(row.entry); }
  bool sees(const KvHistoryUsage& row) const {
    return caller_.allows(Resource::kKey, Access::kRead, row.policy.prefix);
  }
  bool sees(const ProtectionStatus& row) const { return service(row.policy.service); }
  bool sees(const NodePtr& row) const { return node(row->name, row->peer); }
  bool sees(const std::pair<Text, Tags>& row) const { return service(row.first); }
  bool sees(const ServiceNode& row) const {
    return node(row.node->name, row.node->peer) && service(row.service->name, row.service->peer);
  }
  bool sees(const CheckServiceNode& row) const {
    return node(row.node->name, row.node->peer) && service(row.service->name, row.service->peer);
  }
  bool sees(const CheckPtr& row) const {
    return node(row->node, row->peer) && service(row->service_name, row->peer);
  }
  bool sees(const CoordinatePtr& row) const { return node(row->node); }
  bool sees(const SessionPtr& row) const {
    return caller_.allows(Resource::kSession, Access::kRead, row->node);
  }
  bool sees(const NodeDetail& row) const { return node(row.node->name, row.node->peer); }
  bool sees(const ConfigEntryPtr& row) const { return may_read(caller_, *row->kind, row->name).ok(); }
  /// Both ends are to know why something does or does not work.
  bool sees(const IntentionPtr& row) const {
    const auto reads = [this](const std::string& name) {
      return !name.empty() && caller_.allows(Resource::kIntention, Access::kRead, name);
    };
    return (row->source_peer.empty() && reads(row->source)) || reads(row->destination);
  }
  bool sees(const GatewayServicePtr& row) const { return service(row->service); }
  bool sees(const ServedService& row) const { return service(row.row->gateway) && service(row.row->service); }
  bool sees(const PreparedQueryPtr& row) const {
    if (changes_acls()) return true;
    return is_named(*row) && caller_.allows(Resource::kQuery, Access::kRead, row->name);
  }
  bool sees(const TxnRow& row) const {
    struct Sees {
      const Reader& reader;
      bool operator()(const TxnKey& key) const { return reader.sees(key.entry); }
      bool operator()(const NodePtr& node) const { return reader.sees(node); }
      bool operator()(const ServicePtr& service) const {
        return reader.service(service->name, service->peer);
      }
      bool operator()(const CheckPtr& check) const { return reader.sees(check); }
    };
    return std::visit(Sees{*this}, row);
  }

  bool changes_mesh() const { return caller_.allows(Resource::kMesh, Access::kWrite); }
  bool changes_acls() const { return caller_.rights->allows(Resource::kAcl, Access::kWrite); }
  /// Others live as long as their sessions, and only who may do everything sees them.
  static bool is_named(const PreparedQuery& query) { return !query.name.empty() || query.is_template(); }

 private:
  /// The decision scans all rules and holds for every name, so it is made once.
  bool imported(Resource resource, std::optional<bool>& decision) const {
    if (!decision) decision = caller_.rights->sees_imported(resource);
    return *decision;
  }

  const acl::Identity& caller_;
  mutable std::optional<bool> imported_nodes_;
  mutable std::optional<bool> imported_services_;
};

/// \name Remove what the caller may not read, and return whether anything was removed
/// @{
template <class Row>
requires requires(const Reader& reader, const Row& row) { reader.sees(row); }
bool keep_visible(std::vector<Row>& rows, const Reader& reader) {
  return std::erase_if(rows, [&](const Row& row) { return !reader.sees(row); }) != 0;
}
inline bool keep_visible(CheckServiceNodes& rows, const Reader& reader) {
  return erase_if(rows, [&](const CheckServiceNode& row) { return !reader.sees(row); }) != 0;
}

bool keep_services(Names& names, const Reader& reader);
bool keep_visible(NodeServices& value, const Reader& reader);
bool keep_visible(NodeDetails& rows, const Reader& reader);
bool keep_visible(PreparedQueries& queries, bool by_id, const Reader& reader);
bool keep_visible(QueryExecutions& executions, const Reader& reader);
bool keep_visible(Neighbours& neighbours, const Reader& reader);
bool keep_visible(Topologies& topologies, const Reader& reader);
bool keep_visible(TxnResults& results, const Reader& reader);
bool keep_visible(AclRecords& records, const Reader& reader);
bool keep_visible(GatewayInstances& rows, const Reader& reader);
/// @}

}  // namespace discovery::model::queries
