// The Session RPC service.

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"

namespace discovery::rpc {

template <>
struct QueryFields<model::ListNodeSessions> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("Node", query.node, {.omit_empty = true});
  }
};

/// Agents say it twice.
template <>
struct QueryFields<model::GetSession> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("SessionID", query.id);
    archive.field("Session", query.id);
  }
};

namespace {

using SessionRows = Rows<"Sessions", model::Sessions, model::SessionPtr>;

constexpr QueryMethod kSessionQueries[] = {
    question<model::GetSession, SessionRows>("Session.Get"),
    question<model::ListSessions, SessionRows>("Session.List"),
    question<model::ListNodeSessions, SessionRows>("Session.NodeSessions"),
};

constexpr ChangeMethod kSessionCommands[] = {
    change<model::SessionCommand, kSession, Made>("Session.Apply", "apply failed: "),
};

}  // namespace

constinit const MethodTable kSessionMethods{.queries = kSessionQueries, .commands = kSessionCommands};

}  // namespace discovery::rpc
