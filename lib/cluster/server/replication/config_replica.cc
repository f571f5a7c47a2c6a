// Replication of configuration entries.

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "lib/cluster/server/replication/replicas.h"
#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/acl/acl.h"
#include "lib/model/config/config_entry.h"

namespace discovery::server {
namespace {

/// The kinds that others depend on, in an order in which they can usually be written.
constexpr std::string_view kKindOrder[] = {
    model::kMesh,         model::kProxyDefaults,   model::kServiceDefaults,
    model::kJwtProvider,  model::kServiceResolver, model::kServiceSplitter,
    model::kServiceRouter};

/// Each datacenter computes this field of gateways and routes itself.
constexpr std::string_view kStatusField = "Status";

using EntryKey = std::pair<std::ptrdiff_t, std::string>;
using EntryMap = std::map<EntryKey, model::ConfigEntryPtr>;

std::string entry_path(const model::ConfigEntry& entry) {
  return std::string(entry.kind->name) + "/" + entry.name;
}

/// The entries of replicated kinds, in the order of writing.
EntryMap replicated_entries(const model::ConfigEntries& entries) {
  EntryMap sorted;
  for (const model::ConfigEntryPtr& entry : entries) {
    const std::string_view kind = entry->kind->name;
    if (kind == model::kExportedServices || kind == model::kBoundApiGateway) continue;
    const auto rank = std::find(std::begin(kKindOrder), std::end(kKindOrder), kind) - std::begin(kKindOrder);
    sorted[{rank, state::lower(entry_path(*entry))}] = entry;
  }
  return sorted;
}

/// Ignores the order of members, in which Consul's maps vary, and the top-level member `except`.
bool equivalent(const hcl::Value& a, const hcl::Value& b, std::optional<std::string_view> except = {}) {
  if (a == b) return true;
  if (a.as_list() != nullptr && b.as_list() != nullptr)
    return std::equal(a.as_list()->begin(), a.as_list()->end(), b.as_list()->begin(), b.as_list()->end(),
                      [](const auto& x, const auto& y) { return equivalent(x, y); });
  if (a.as_object() == nullptr || b.as_object() == nullptr) return false;
  std::map<std::string_view, std::pair<const hcl::Value*, const hcl::Value*>> members;
  for (const hcl::Member& member : *a.as_object()) members[member.key].first = &member.value;
  for (const hcl::Member& member : *b.as_object()) members[member.key].second = &member.value;
  if (except) members.erase(*except);
  return std::all_of(members.begin(), members.end(), [](const auto& member) {
    const auto [x, y] = member.second;
    return x != nullptr && y != nullptr && equivalent(*x, *y);
  });
}

/// kSetStatus logs an entry verbatim, so it keeps the primary's hash and the IDs of its intentions.
model::Command copy_entry(const model::ConfigEntry& theirs, const model::ConfigEntryPtr& ours) {
  auto copy = std::make_shared<model::ConfigEntry>(theirs);
  copy->index = ours ? ours->index : model::RaftIndexes();
  return model::ConfigEntryCommand{model::ConfigVerb::kSetStatus, std::move(copy)};
}

class ConfigReplica final : public Replica {
 public:
  explicit ConfigReplica(std::string directory) : directory_(std::move(directory)) {}

  void compare(Replication& round) override {
    const std::string& token = round.source().options.replication_token;
    if (!token.empty() && token != model::kAnonymousSecret) return list(round, true);
    // Anonymous callers are not told that a list was filtered, so it is reliable only without ACLs.
    round.probe(model::ListAclRecords{.kind = model::AclKind::kPolicy},
                [this, &round](const Result<model::Answer>& answer) {
                  if (answer.status().code() == Code::kUnavailable)
                    return round.fail(answer.status().message());
                  list(round, base::reason_of(answer.status()) == base::Reason::kAclsDisabled);
                });
  }

 private:
  void list(Replication& round, bool reports_filtering) {
    round.follow(model::ListConfigEntries{}, [this, &round, reports_filtering](const model::Answer& answer) {
      reconcile(round, replicated_entries(std::get<model::ConfigEntries>(answer.value())),
                reports_filtering && !answer.shared->filtered());
    });
  }

  void reconcile(Replication& round, const EntryMap& theirs, bool complete) {
    const EntryMap ours = replicated_entries(state::config_entries_of(round.snapshot(), {}));
    if (!std::exchange(started_, true)) {
      for (const auto& [key, entry] : ours) unsaved_.insert(key);
    }
    Replication::Plan plan;
    plan.name_refused = [](const model::Command& command) {
      return entry_path(*std::get<model::ConfigEntryCommand>(command).entry);
    };
    EntryMap replaced;
    for (const auto& [key, entry] : theirs) {
      const auto found = ours.find(key);
      const model::ConfigEntryPtr local = found == ours.end() ? nullptr : found->second;
      if (local && equivalent(local->content, entry->content, kStatusField)) {
        unsaved_.erase(key);
        continue;
      }
      if (local && unsaved_.contains(key)) replaced[key] = local;
      plan.commands.push_back(copy_entry(*entry, local));
    }
    for (auto local = ours.rbegin(); complete && local != ours.rend(); ++local) {
      if (theirs.contains(local->first)) continue;
      if (unsaved_.contains(local->first)) replaced.insert(*local);
      plan.commands.emplace_back(model::ConfigEntryCommand{model::ConfigVerb::kDelete, local->second});
    }
    if (!complete)
      plan.incomplete =
          "acl.tokens.replication is unset or cannot read all entries, so none are deleted: it needs read "
          "permission on the mesh, all services and their intentions";
    replaced.empty() ? round.apply(std::move(plan))
                     : save_and_apply(round, std::move(replaced), std::move(plan));
  }

  void save_and_apply(Replication& round, EntryMap replaced, Replication::Plan plan) {
    constexpr std::size_t kNameDigits = 16;
    model::ConfigEntries entries;
    for (const auto& [key, entry] : replaced) entries.push_back(entry);
    std::string json = codec::to_json(entries, codec::JsonStyle::kPretty);
    // Named by content, so that a retry neither adds a file nor overwrites a different one.
    const std::string path =
        directory_ + "/replaced-config-entries-" + base::sha256_hex(json).substr(0, kNameDigits) + ".json";
    round.run(
        [&files = round.environment().files(), path, json = std::move(json)] {
          const Status saved = files.replace(path, json);
          return saved.ok() ? saved
                            : Status(saved.code(), "cannot save local entries to " + path +
                                                       ", so none are replaced: " + saved.message());
        },
        [this, &round, path, replaced = std::move(replaced), plan = std::move(plan)]() mutable {
          for (const auto& [key, entry] : replaced) {
            round.environment().log().write(Level::kWarn, "leader",
                                            "replication from " + round.source().primary +
                                                " removes or overwrites the config entry " +
                                                entry_path(*entry) + "; it is saved in " + path);
            unsaved_.erase(key);
          }
          round.apply(std::move(plan));
        });
  }

  const std::string directory_;
  bool started_ = false;
  /// Entries from before this leadership that were neither saved nor seen in the primary. An older version, a
  /// restored snapshot or a former primary may have written them, and the state does not record which.
  std::set<EntryKey> unsaved_;
};

}  // namespace

std::unique_ptr<Replica> make_config_replica(std::string directory) {
  return std::make_unique<ConfigReplica>(std::move(directory));
}

}  // namespace discovery::server
