#include "lib/sdk/recipes/saved_config.h"

#include <memory>
#include <utility>
#include <vector>

#include "lib/agent/remote/answer_files.h"
#include "lib/foundation/base/digest.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/sdk/api/mode_stack.h"

namespace discovery::recipes {
namespace {

struct SavedPair {
  std::string key, value;
};

template <class Archive, codec::Described<SavedPair> R>
void describe(Archive& archive, R& pair) {
  archive.bytes("Key", pair.key);
  archive.bytes("Value", pair.value);
}

/// A digest, because the token and the URLs may hold secrets.
std::string saved_name(const api::AgentCore& core, const SavedConfig& config) {
  const api::ModeStack& stack = api::ModeStack::of(core.parts());
  std::string name = config.scope.token.empty() ? stack.default_token() : config.scope.token;
  for (const std::string& url : stack.options().remote_urls) name.append("\n").append(url);
  return base::sha256_hex(name + '\n' + config.scope.datacenter +
                          (config.keys.prefix ? "\nprefix " : "\nkey ") + config.keys.key);
}

/// Null if the body does not fit `keys`.
std::shared_ptr<const void> decode_config(const KeyRange& keys, const std::string& body) {
  std::vector<SavedPair> saved;
  if (!codec::from_json(body, saved, {.ignore_unknown_fields = true}).ok()) return nullptr;
  KvPairs pairs;
  for (SavedPair& pair : saved) {
    if (!pair.key.starts_with(keys.key)) return nullptr;
    pairs.push_back({std::move(pair.key), std::move(pair.value)});
  }
  if (keys.prefix) return std::make_shared<KvPairs>(std::move(pairs));
  return pairs.size() == 1 ? std::make_shared<std::optional<KvPair>>(std::move(pairs.front())) : nullptr;
}

}  // namespace

bool SavedConfig::is_absent(const View<void>& view) const {
  return keys.prefix ? static_cast<const KvPairs*>(view.value.get())->empty()
                     : !*static_cast<const std::optional<KvPair>*>(view.value.get());
}

void SavedConfig::save(api::AgentCore& core, const View<void>& view) {
  remote::AnswerFiles* const files = core.saved_configs();
  if (files == nullptr) return;
  std::vector<SavedPair> saved;
  if (keys.prefix) {
    for (const KvPair& pair : *static_cast<const KvPairs*>(view.value.get()))
      saved.push_back({pair.key, pair.value});
  } else if (const auto& pair = *static_cast<const std::optional<KvPair>*>(view.value.get())) {
    saved.push_back({pair->key, pair->value});
  }
  const std::string previous = std::exchange(saved_as, saved_name(core, *this));
  if (!previous.empty() && previous != saved_as) files->remove(previous);
  files->keep(saved_as, {.at = view.meta.as_of,
                         .index = view.meta.index,
                         .body = std::make_shared<const std::string>(codec::to_json(saved))});
}

void SavedConfig::remove(api::AgentCore& core) const {
  remote::AnswerFiles* const files = core.saved_configs();
  if (files == nullptr) return;
  files->remove(saved_name(core, *this));
  if (!saved_as.empty()) files->remove(saved_as);
}

void SavedConfig::load(api::AgentCore& core, UniqueFunction<void(std::optional<View<void>>)> done) {
  remote::AnswerFiles* const files = core.saved_configs();
  if (files == nullptr) return done(std::nullopt);
  saved_as = saved_name(core, *this);
  files->load(saved_as,
              [range = keys, done = std::move(done)](const Result<remote::KeptAnswer>& kept) mutable {
                std::shared_ptr<const void> value = kept.ok() ? decode_config(range, *kept->body) : nullptr;
                if (!value) return done(std::nullopt);
                done(View<void>{{.index = kept->index, .live = false, .as_of = kept->at}, std::move(value)});
              });
}

}  // namespace discovery::recipes
