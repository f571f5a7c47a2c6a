#include "lib/model/query.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/foundation/filter/filter.h"
#include "lib/model/catalog/prepared_query.h"

namespace discovery::model {
namespace {

/// Builds the spelling. Every part says its length or is of a fixed one, so no two different queries share a
/// spelling.
class Speller {
 public:
  explicit Speller(std::string& out) : out_(out) {}

  void text(std::string_view part) {
    number(part.size());
    out_ += part;
  }
  void number(std::uint64_t value) {
    out_ += std::to_string(value);
    out_ += ':';
  }
  void labels(const Labels& labels) {
    number(labels.size());
    for (const auto& [key, value] : labels) {
      text(key);
      text(value);
    }
  }
  /// All of the tags must match, in any case: their order, case and repetition mean nothing.
  void tags(const std::vector<std::string>& tags) {
    std::vector<std::string> canonical;
    canonical.reserve(tags.size());
    for (const auto& tag : tags) canonical.push_back(base::to_lower(tag));
    std::sort(canonical.begin(), canonical.end());
    canonical.erase(std::unique(canonical.begin(), canonical.end()), canonical.end());
    number(canonical.size());
    for (const auto& tag : canonical) text(tag);
  }

  void operator()(const GetKey& query) { text(query.key); }
  void operator()(const ListKeysWithValues& query) { text(query.prefix); }
  void operator()(const ListKeys& query) {
    text(query.prefix);
    text(query.separator);
  }
  void operator()(const ListNodes& query) { labels(query.node_meta); }
  void operator()(const ListServices& query) { labels(query.node_meta); }
  void operator()(const ListServiceInstances& query) {
    text(base::to_lower(query.service));
    text(query.peer);
    tags(query.tags);
    labels(query.node_meta);
    number(static_cast<std::uint64_t>(query.role));
    number(query.merged ? 1 : 0);
  }
  void operator()(const ListServiceHealth& query) {
    text(base::to_lower(query.service));
    text(query.peer);
    tags(query.tags);
    labels(query.node_meta);
    number(query.passing_only ? 1 : 0);
    number(static_cast<std::uint64_t>(query.role));
    number(query.merged ? 1 : 0);
  }
  void operator()(const GetNodeServices& query) {
    text(query.node);
    number(query.merged ? 1 : 0);
  }
  void operator()(const FindNodeByAddress& query) { text(query.address); }
  void operator()(const FindServiceByAddress& query) { text(query.address); }
  void operator()(const ListNodeChecks& query) { text(query.node); }
  void operator()(const ListServiceChecks& query) {
    text(base::to_lower(query.service));
    labels(query.node_meta);
  }
  void operator()(const ListChecksInState& query) {
    text(query.state);
    labels(query.node_meta);
  }
  void operator()(const ListDatacenters&) {}
  void operator()(const GetLeader&) {}
  void operator()(const ListPeers&) {}
  void operator()(const ListCoordinates& query) {
    text(query.node);
    number(query.segment ? 1 : 0);
    text(query.segment.value_or(""));
  }
  void operator()(const ReadTxn& query) {
    number(query.operations.size());
    for (const TxnOperation& operation : query.operations) {
      number(operation.index());
      std::visit([this](const auto& kind) { spell(kind); }, operation);
    }
  }

  void operator()(const GetSession& query) { text(query.id); }
  void operator()(const ListSessions&) {}
  void operator()(const ListNodeSessions& query) { text(base::to_lower(query.node)); }
  void operator()(const GetAuthority& query) { number(query.with_configuration ? 1 : 0); }
  void operator()(const ListNodeDetails& query) { text(base::to_lower(query.node)); }
  void operator()(const ListLockedKeys&) {}
  void operator()(const CountRecords&) {}
  void operator()(const GetConfigEntry& query) {
    text(query.kind);
    text(base::to_lower(query.name));
  }
  void operator()(const ListConfigEntries& query) { text(query.kind); }
  void operator()(const CompileChain& query) {
    text(query.service);
    text(query.datacenter);
    text(query.protocol);
    text(query.mesh_gateway);
    number(static_cast<std::uint64_t>(query.connect_timeout.count()));
  }
  void operator()(const ListIntentions& query) {
    text(query.id);
    text(query.source);
    text(query.destination);
    text(query.source_peer);
    text(base::to_lower(query.gateway));
  }
  void operator()(const MatchIntentions& query) {
    number(query.by_source ? 1 : 0);
    number(query.names.size());
    for (const std::string& name : query.names) text(name);
  }
  void operator()(const ListGatewayServices& query) { text(base::to_lower(query.gateway)); }
  void operator()(const ListGatewayInstances& query) { text(base::to_lower(query.gateway)); }
  void operator()(const GetTopology& query) {
    text(query.service);
    text(query.kind);
    text(query.datacenter);
    number(query.default_allow ? 1 : 0);
  }
  void operator()(const ListUpstreams& query) {
    text(query.service);
    number(static_cast<std::uint64_t>(query.among));
    number(query.default_allow ? 1 : 0);
  }
  void operator()(const GetVirtualAddress& query) { text(base::to_lower(query.service)); }
  void operator()(const ListExportedServices& query) { text(query.peer); }
  void operator()(const GetPreparedQuery& query) { text(query.id); }
  void operator()(const ListPreparedQueries&) {}
  void operator()(const ExecutePreparedQuery& query) {
    text(query.id_or_name);
    number(query.limit);
    number(query.connect ? 1 : 0);
    text(query.agent);
    text(query.client);
    text(query.given ? codec::to_msgpack(*query.given) : std::string());
  }
  void operator()(const ExplainPreparedQuery& query) {
    text(query.id_or_name);
    text(query.agent);
  }
  void operator()(const GetAutopilotConfig&) {}
  void operator()(const ListFederationStates& query) { text(query.datacenter); }
  void operator()(const ListPeerings& query) { text(query.name); }
  void operator()(const GetAclRecord& query) {
    number(static_cast<std::uint64_t>(query.kind));
    text(query.id);
    text(query.name);
    text(query.secret);
    number(query.expanded ? 1 : 0);
  }
  void operator()(const ListAclRecords& query) {
    number(static_cast<std::uint64_t>(query.kind));
    text(query.policy_id);
    text(query.role_id);
    text(query.auth_method);
    text(query.service);
    number(query.global_only ? 1 : 0);
    number(query.ids.size());
    for (const std::string& id : query.ids) text(id);
  }
  void operator()(const GetIdentity&) {}

 private:
  /// What reading looks at.
  void spell(const KvOperation& operation) {
    number(static_cast<std::uint64_t>(operation.verb));
    text(operation.unknown_verb);
    text(operation.key);
    number(operation.flags);
    number(operation.index);
    text(operation.session);
  }
  void spell(const NodeOperation& operation) {
    text(operation.verb);
    text(operation.node.id);
    text(operation.node.name);
  }
  void spell(const ServiceOperation& operation) {
    text(operation.verb);
    text(operation.node);
    text(operation.service.id);
  }
  void spell(const CheckOperation& operation) {
    text(operation.verb);
    text(operation.check.node);
    text(operation.check.check_id);
  }
  void spell(const SessionOperation& operation) {
    text(operation.verb);
    text(operation.session.id);
  }

  std::string& out_;
};

}  // namespace

std::string canonical(const Query& query, const Read& read) {
  std::string out;
  out.reserve(96);
  Speller speller(out);
  speller.number(query.index());
  std::visit(speller, query);
  speller.text(read.near);
  speller.text(read.filter);
  speller.number(read.viewer ? read.viewer->visibility : 0);
  return out;
}

bool exceeds_filter_limit(const Status& failure) { return filter::is_limit_error(failure.message()); }

}  // namespace discovery::model
