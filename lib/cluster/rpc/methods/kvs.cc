// The KVS RPC service.

#include <string>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"

namespace discovery::rpc {

template <>
struct QueryFields<model::GetKey> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("Key", query.key);
  }
};

template <>
struct QueryFields<model::ListKeysWithValues> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("Key", query.prefix);
  }
};

template <>
struct QueryFields<model::ListKeys> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("Prefix", query.prefix);
    archive.field("Seperator", query.separator);  // sic
  }
};

namespace {

using KeyRows = Rows<"Entries", model::KvEntries, KeyForm>;

constexpr QueryMethod kKvsQueries[] = {
    question<model::GetKey, KeyRows>("KVS.Get"),
    question<model::ListKeysWithValues, KeyRows>("KVS.List"),
    question<model::ListLockedKeys, KeyRows>("KVS.ListLocked"),  // ours
    question<model::ListKeys, Rows<"Keys", model::Names, std::string>>("KVS.ListKeys"),
};

constexpr ChangeMethod kKvsCommands[] = {
    change<model::KvOperation, kKvs, Won>("KVS.Apply", kRaftApplyFailed),
};

}  // namespace

constinit const MethodTable kKvsMethods{.queries = kKvsQueries, .commands = kKvsCommands};

}  // namespace discovery::rpc
