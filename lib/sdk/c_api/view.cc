#include "lib/sdk/c_api/view.h"

namespace discovery::c_api {
namespace {

discovery_entry to_entry(const KvPair& pair) {
  return {pair.key.c_str(),  pair.session.c_str(), pair.value.c_str(),
          pair.value.size(), pair.flags,           pair.modified};
}

}  // namespace

InstanceRecord::InstanceRecord(const Instance& instance) {
  meta_.reserve(instance.meta.size());
  for (const auto& [key, value] : instance.meta) meta_.push_back(key + '=' + value);
  pointers_.reserve(instance.tags.size() + meta_.size() + 2);
  for (const std::string& tag : instance.tags) pointers_.push_back(tag.c_str());
  pointers_.push_back(nullptr);
  for (const std::string& pair : meta_) pointers_.push_back(pair.c_str());
  pointers_.push_back(nullptr);
  record_ = {.id = instance.id.c_str(),
             .name = instance.name.c_str(),
             .node = instance.node.c_str(),
             .datacenter = instance.datacenter.c_str(),
             .address = instance.address.c_str(),
             .tags = pointers_.data(),
             .meta = pointers_.data() + instance.tags.size() + 1,
             .port = instance.port,
             .weight = instance.weight,
             .health = static_cast<int32_t>(instance.health)};
}

discovery_view to_view(const View<Instances>& view) {
  discovery_view result{view.meta, view.value};
  result.instances.reserve(view.value->size());
  for (const auto& instance : *view.value) result.instances.emplace_back(*instance);
  return result;
}

discovery_view to_view(const View<KvPairs>& view) {
  discovery_view result{view.meta, view.value};
  result.entries.reserve(view.value->size());
  for (const KvPair& pair : *view.value) result.entries.push_back(to_entry(pair));
  return result;
}

discovery_view to_view(const View<std::optional<KvPair>>& view) {
  discovery_view result{view.meta, view.value};
  if (view.value->has_value()) result.entries.push_back(to_entry(**view.value));
  return result;
}

discovery_view to_view(const View<std::vector<std::string>>& keys) {
  discovery_view result{keys.meta, keys.value};
  result.entries.reserve(keys.value->size());
  for (const std::string& key : *keys.value) result.entries.push_back({key.c_str(), "", "", 0, 0, 0});
  return result;
}

void deliver(discovery_watch_fn callback, void* user, const std::function<discovery_view()>& make) {
  std::optional<discovery_view> view;
  const discovery_code code = guarded([&] { view.emplace(make()); });
  call_host([&] { callback(user, code, view ? &*view : nullptr); });
}

}  // namespace discovery::c_api

// Inside a namespace, the C functions would lose the visibility that c.h gives them.
// NOLINTNEXTLINE(google-build-using-namespace,google-global-names-in-headers)
using namespace discovery::c_api;

size_t discovery_view_size(const discovery_view* view) {
  return view == nullptr ? 0 : view->instances.size() + view->entries.size();
}

uint64_t discovery_view_index(const discovery_view* view) { return view == nullptr ? 0 : view->meta.index; }

int32_t discovery_view_live(const discovery_view* view) { return view != nullptr && view->meta.live; }

const discovery_instance* discovery_view_instance(const discovery_view* view, size_t position) {
  return view != nullptr && position < view->instances.size() ? view->instances[position].get() : nullptr;
}

const discovery_entry* discovery_view_entry(const discovery_view* view, size_t position) {
  return view != nullptr && position < view->entries.size() ? &view->entries[position] : nullptr;
}

void discovery_view_free(discovery_view* view) { delete view; }

discovery_code discovery_watch_next(discovery_watch* watch, const discovery_call* call,
                                    discovery_view** out) {
  return create(out, [&] { return new discovery_view(required(watch, "watch")->next(begin_call(call))); });
}

discovery_code discovery_watch_on_change(discovery_watch* watch, discovery_watch_fn callback, void* user) {
  return guarded([&] { required(watch, "watch")->on_change(required(callback, "callback"), user); });
}

void discovery_watch_free(discovery_watch* watch) { delete watch; }
