// The members of KVStore for key history.

#include <memory>
#include <utility>

#include <discovery/kv_store.h>

#include "lib/model/kv/history.h"
#include "lib/sdk/api/reads.h"
#include "lib/sdk/api/writes.h"

namespace discovery::inline v0 {
namespace {

std::optional<std::chrono::system_clock::time_point> known_time(model::LogTime time) {
  if (time == model::LogTime::zero()) return std::nullopt;
  return std::chrono::system_clock::time_point(time);
}

std::shared_ptr<const std::vector<KvVersion>> to_kv_versions(const model::Value& value) {
  auto versions = std::make_shared<std::vector<KvVersion>>();
  for (const model::KeyVersion& row : std::get<model::KeyVersions>(value)) {
    versions->push_back({std::string(row.entry->key()), std::string(row.entry->value()), row.entry->flags(),
                         row.deleted, row.index(), known_time(row.time), row.replaced_index,
                         known_time(row.replaced_time),
                         std::string(model::VersionAuthor::parse(row.author.view()).accessor)});
  }
  return versions;
}

model::KeyVersion to_key_version(const KvVersion& version) {
  return {model::KvEntry::make(version.key, version.value, {.modify_index = version.index}), version.deleted};
}

}  // namespace

Async<Unit> KVStore::enable_history(KvHistoryPolicy policy, const Call& call) const {
  return api::write_once(*core_, model::HistoryCommand{model::HistoryVerb::kEnable, std::move(policy)}, call);
}

Async<Unit> KVStore::disable_history(std::string prefix, const Call& call) const {
  return api::write_once(*core_, model::HistoryCommand{model::HistoryVerb::kDisable, {std::move(prefix)}},
                         call);
}

Async<View<std::vector<KvHistoryUsage>>> KVStore::history_policies(Read read) const {
  if (!read.filter.empty()) return invalid_argument("history policies cannot be filtered");
  return api::read_view<model::HistoryPolicies>(
      *core_, model::ListHistoryPolicies{}, api::to_model(std::move(read)), [](const model::Value& value) {
        return std::make_shared<const model::HistoryPolicies>(std::get<model::HistoryPolicies>(value));
      });
}

Async<View<std::vector<KvVersion>>> KVStore::history(KeyRange keys, Read read) const {
  if (!read.filter.empty()) return invalid_argument("key history cannot be filtered");
  return api::read_view<std::vector<KvVersion>>(*core_,
                                                model::ListKeyVersions{std::move(keys.key), keys.prefix},
                                                api::to_model(std::move(read)), to_kv_versions);
}

Async<Unit> KVStore::purge_history(KeyRange keys, const Call& call) const {
  const auto verb = keys.prefix ? model::HistoryVerb::kPurgePrefix : model::HistoryVerb::kPurgeKey;
  return api::write_once(*core_, model::HistoryCommand{verb, {std::move(keys.key)}}, call);
}

Async<KvRollbackResult> KVStore::rollback(KvRollback rollback, const Call& call) const {
  return api::write_once<KvRollbackResult>(
      *core_, model::RollbackCommand{std::move(rollback)}, call, [](const model::Outcome& outcome) {
        return std::get<model::Rollbacks>(outcome.details->value()).front();
      });
}

std::string unified_diff(const KvVersion& before, const KvVersion& after) {
  return model::diff_versions(to_key_version(before), to_key_version(after));
}

}  // namespace discovery::inline v0
