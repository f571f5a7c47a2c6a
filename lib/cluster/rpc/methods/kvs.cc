// The KVS RPC service.

#include <string>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"

namespace discovery::rpc {

/// Consul and older servers ignore these fields; the client then cuts the page.
template <class Archive, class Page>
void describe_key_page(Archive& archive, Page& page) {
  archive.field("PageAfter", page.after, {.omit_empty = true});
  archive.field("PageLimit", page.limit, {.omit_empty = true});
}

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
    describe_key_page(archive, query.page);
  }
};

template <>
struct QueryFields<model::ListKeys> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    describe_key_page(archive, query.page);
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
