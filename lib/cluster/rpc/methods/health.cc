// The Health RPC service.

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"
#include "lib/model/catalog/records.h"

namespace discovery::rpc {

template <>
struct QueryFields<model::ListNodeChecks> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("Node", query.node, {.omit_empty = true});
    archive.field("PeerName", query.peer, {.omit_empty = true});
  }
};

template <>
struct QueryFields<model::ListServiceChecks> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("ServiceName", query.service);
    archive.field("NodeMetaFilters", query.node_meta, {.omit_empty = true});
    archive.field("PeerName", query.peer, {.omit_empty = true});
  }
};

template <>
struct QueryFields<model::ListChecksInState> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("State", query.state);
    archive.field("NodeMetaFilters", query.node_meta, {.omit_empty = true});
    archive.field("PeerName", query.peer, {.omit_empty = true});
  }
};

namespace {

bool asks_for_one(const model::Query& query) { return !asks_for_all(query); }
using CheckRows = Rows<"HealthChecks", model::Checks, model::CheckPtr>;

constexpr QueryMethod kHealthQueries[] = {
    question<model::ListChecksInState, CheckRows>("Health.ChecksInState"),
    question<model::ListNodeChecks, CheckRows>("Health.NodeChecks"),
    question<model::ListServiceChecks, CheckRows>("Health.ServiceChecks"),
    question<model::ListServiceHealth, HealthRows>("Health.ServiceNodes", asks_for_one),
};

}  // namespace

constinit const MethodTable kHealthMethods{.queries = kHealthQueries};

}  // namespace discovery::rpc
