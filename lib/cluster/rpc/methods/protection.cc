// The Protection RPC service, which Consul does not have.

#include "lib/model/catalog/protection.h"

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"

namespace discovery::rpc {

template <>
struct QueryFields<model::ListProtections> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("ServiceName", query.service);
  }
};

template <>
struct CommandFields<model::ProtectionCommand> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& command) {
    archive.field("Delete", command.deletes);
    archive.field("Policy", command.policy);
  }
};

namespace {

constexpr QueryMethod kProtectionQueries[] = {
    question<model::ListProtections, Rows<"Services", model::Protections, model::ProtectionForm>>(
        "Protection.List"),
};

constexpr ChangeMethod kProtectionCommands[] = {
    described_change<model::ProtectionCommand, Done>("Protection.Apply"),
};

}  // namespace

constinit const MethodTable kProtectionMethods{.queries = kProtectionQueries,
                                               .commands = kProtectionCommands};

}  // namespace discovery::rpc
