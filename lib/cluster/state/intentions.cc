#include "lib/cluster/state/intentions.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/state/config_entries.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/config/config_entry.h"

namespace discovery::state {
namespace {

using model::ConfigEntry;
using model::ConfigEntryPtr;
using model::IntentionVerb;
using model::Part;

constexpr std::string_view kSources = "Sources";

/// The entry that has a source of this ID.
template <class State>
ConfigEntryPtr find_by_id(const State& state, std::string_view id) {
  for (const ConfigEntryPtr& entry : config_entries_of(state, model::kServiceIntentions)) {
    for (const Part& source : entry->root().records(kSources)) {
      if (source.text("LegacyID") == id) return entry;
    }
  }
  return nullptr;
}

/// IDs are of an older API, which knows nothing of what came later.
Status refuse_newer(const ConfigEntry& entry) {
  const std::vector<Part> sources = entry.root().records(kSources);
  if (std::all_of(sources.begin(), sources.end(), [](const Part& source) { return source.has("LegacyID"); }))
    return {};
  return refused("cannot use legacy intention API to edit intentions with a destination of " +
                 base::go_quote(entry.name) + " after editing them via a service-intentions config entry");
}

template <class IsIt>
model::IntentionPtr find_in(const ConfigEntryPtr& entry, IsIt&& is_it) {
  if (!entry) return nullptr;
  const model::Intentions all = intentions_of(*entry);
  const auto found = std::find_if(all.begin(), all.end(), is_it);
  return found == all.end() ? nullptr : *found;
}

/// Puts the new value in the place of the source that `is_it` finds, or behind all; null takes that source
/// out.
template <class IsIt>
void replace_source(ConfigEntry& entry, const hcl::Value& value, IsIt&& is_it) {
  hcl::Value::List sources;
  if (const hcl::Value* const found = entry.root().find(kSources)) sources = *found->as_list();
  const auto at = std::find_if(sources.begin(), sources.end(), [&](const hcl::Value& source) {
    return is_it(Part(model::source_shape(), &source));
  });
  if (value.is_null()) {
    if (at != sources.end()) sources.erase(at);
  } else if (at != sources.end()) {
    const std::string made = std::string(Part(model::source_shape(), &*at).text("LegacyCreateTime"));
    *at = value;
    if (!made.empty()) model::Editor(model::source_shape(), *at).set("LegacyCreateTime", made);
  } else {
    sources.push_back(value);
  }
  entry.edit().set(kSources, hcl::Value(hcl::Value::Data(std::move(sources))));
}

Status write(Transaction& tx, std::shared_ptr<ConfigEntry> entry) {
  const bool deletes = entry->root().records(kSources).empty();
  if (!deletes) {
    if (Status status = entry->kind->check(*entry); !status.ok())
      return refused(std::string(status.message()));
  }
  const auto verb = deletes ? model::ConfigVerb::kDelete : model::ConfigVerb::kSet;
  return write_config_entry(tx, {verb, std::move(entry)}).status();
}

std::shared_ptr<ConfigEntry> new_entry(const std::string& destination) {
  return std::make_shared<ConfigEntry>(
      model::make_config_entry(*model::find_config_kind(model::kServiceIntentions), destination));
}

}  // namespace

model::IntentionPtr find_intention(const Snapshot& snapshot, std::string_view id) {
  return find_in(find_by_id(snapshot, id), [&](const auto& one) { return one->id == id; });
}

model::IntentionPtr find_intention(const Snapshot& snapshot, std::string_view source,
                                   std::string_view destination) {
  const ConfigEntryPtr entry = find_config_entry(snapshot, model::kServiceIntentions, destination);
  model::IntentionPtr exact =
      find_in(entry, [&](const auto& one) { return one->source == source && one->source_peer.empty(); });
  if (exact) return exact;
  return find_in(entry, [&](const auto& one) {
    return base::equal_ignoring_case(one->source, source) && one->source_peer.empty();
  });
}

void use_stored_spelling(const Snapshot& snapshot, model::IntentionCommand& command) {
  const model::IntentionChange& change = *command.change;
  if (!change.id.empty() && change.verb != IntentionVerb::kCreate) return;
  const model::IntentionPtr stored = find_intention(snapshot, change.source, change.destination);
  if (!stored || stored->source == change.source) return;
  auto respelled = std::make_shared<model::IntentionChange>(change);
  respelled->source = stored->source;
  if (!respelled->value.is_null())
    model::Editor(model::source_shape(), respelled->value).set("Name", stored->source);
  command.change = std::move(respelled);
}

Status change_intention(Transaction& tx, const model::IntentionChange& change) {
  if (change.verb == IntentionVerb::kDeleteAll) return {};
  const bool by_id = change.verb == IntentionVerb::kUpdate || !change.id.empty();
  const ConfigEntryPtr before = by_id ? find_by_id(tx, change.id)
                                      : find_config_entry(tx, model::kServiceIntentions, change.destination);
  const bool deletes = change.verb == IntentionVerb::kDelete;
  if (!before && by_id) {
    return refused("Cannot " + std::string(deletes ? "delete" : "modify") + " non-existent intention: '" +
                   change.id + "'");
  }
  if (!before && deletes) return {};
  auto entry = before ? std::make_shared<ConfigEntry>(*before) : new_entry(change.destination);
  if (before && (by_id || change.verb == IntentionVerb::kCreate)) {
    if (Status status = refuse_newer(*before); !status.ok()) return status;
  }
  const std::size_t count = entry->root().records(kSources).size();
  replace_source(*entry, deletes ? hcl::Value() : change.value, [&](const Part& source) {
    if (by_id) return source.text("LegacyID") == change.id;
    return change.verb != IntentionVerb::kCreate && source.text("Name") == change.source &&
           !source.has("Peer");
  });
  if (deletes && entry->root().records(kSources).size() == count) return {};
  if (!by_id && change.verb != IntentionVerb::kCreate) {
    // A change by names takes the whole entry away from the older API.
    entry->edit().each(kSources, [](model::Editor source) {
      for (const std::string_view field : {"LegacyID", "LegacyCreateTime", "LegacyUpdateTime"})
        source.set(field, hcl::Value());
    });
  }
  return write(tx, std::move(entry));
}

}  // namespace discovery::state
