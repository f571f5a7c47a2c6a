#include "lib/sdk/backends/driver_stack/saved_views.h"

#include <memory>
#include <utility>
#include <vector>

#include "lib/sdk/backends/driver/instance_json.h"

namespace discovery::backends {
namespace {

struct SavedKey {
  std::string key, value, session;
  Index created = 0, modified = 0;
};

template <class Archive, codec::Described<SavedKey> R>
void describe(Archive& archive, R& saved) {
  archive.bytes("Key", saved.key);
  archive.bytes("Value", saved.value);
  archive.field("Session", saved.session);
  archive.field("CreateIndex", saved.created);
  archive.field("ModifyIndex", saved.modified);
}

Status damaged_view() { return {Code::kDataLoss, "the saved view is damaged"}; }

}  // namespace

std::string encode_view(const Instances& instances) {
  std::string body;
  codec::JsonWriter json(body);
  json.begin_array();
  for (const auto& instance : instances) {
    json.element();
    write_instance(json, *instance);
  }
  json.end_array();
  return body;
}

std::string encode_view(const model::KvEntries& entries) {
  std::vector<SavedKey> saved;
  for (const model::KvEntryRef& entry : entries) {
    saved.push_back({std::string(entry->key()), std::string(entry->value()), std::string(entry->session()),
                     entry->create_index(), entry->modify_index()});
  }
  return codec::to_json(saved);
}

Status decode_view(std::string_view body, Instances& instances) {
  Result<codec::Tree> tree = codec::parse_json(body);
  if (!tree.ok() || tree->root().kind() != codec::Kind::kArray) return damaged_view();
  for_each_child(tree->root(), [&](std::string_view, codec::Value element) {
    if (Result<Instance> instance = read_instance(element); instance.ok())
      instances.push_back(std::make_shared<const Instance>(*std::move(instance)));
  });
  return instances.size() == tree->root().size() ? Status() : damaged_view();
}

Status decode_view(std::string_view body, model::KvEntries& entries) {
  std::vector<SavedKey> saved;
  if (!codec::from_json(body, saved, {.ignore_unknown_fields = true}).ok()) return damaged_view();
  for (const SavedKey& each : saved) {
    entries.push_back(model::KvEntry::make(
        each.key, each.value,
        {.create_index = each.created, .modify_index = each.modified, .session = each.session}));
  }
  return {};
}

}  // namespace discovery::backends
