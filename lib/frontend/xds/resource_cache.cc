#include "lib/frontend/xds/resource_cache.h"

#include "lib/foundation/base/digest.h"
#include "lib/frontend/envoy/parts.h"

namespace discovery::xds {

template <class Table>
ResourcePtr ResourceCache::find(Table& table, const typename Table::key_type& key) {
  const std::lock_guard lock(mutex_);
  const auto found = table.find(key);
  return found == table.end() ? nullptr : found->second.lock();
}

/// Returns a pointer to `resource`, or to another thread's equal one, whose last copy removes the entry.
template <class Table>
ResourcePtr ResourceCache::remember(Table& table, typename Table::key_type key, ResourcePtr resource) {
  const Resource* const address = resource.get();
  ResourcePtr handle(address, [this, &table, key, owner = std::move(resource)](const Resource*) mutable {
    owner.reset();  // it may be a handle too, so not under the lock
    const std::lock_guard lock(mutex_);
    const auto found = table.find(key);
    if (found != table.end() && found->second.expired()) table.erase(found);
  });
  const std::lock_guard lock(mutex_);
  std::weak_ptr<const Resource>& entry = table[std::move(key)];
  if (ResourcePtr other = entry.lock()) return other;
  entry = handle;
  return handle;
}

ResourcePtr ResourceCache::encode(ResourceType type, const envoy::Resource& source) {
  std::pair key(type,
                base::sha256(source.with_parts.empty() ? source.json : source.with_parts) + source.name);
  if (ResourcePtr known = find(by_text_, key)) return known;
  Resource resource{.name = source.name, .children = source.children, .with_parts = source.with_parts};
  if (!source.with_parts.empty()) resource.parts = envoy::render_parts(source.with_parts).included;
  if (Result<std::string> bytes = schema_.encode(kTypeUrls[type], source.json); bytes.ok()) {
    resource.bytes = *std::move(bytes);
  } else {
    resource.error = (source.origin.empty() ? "" : source.origin + ": ") + bytes.status().message();
  }
  resource.version = base::sha256_hex(resource.error.empty() ? resource.bytes : source.json);
  return remember(by_text_, std::move(key), std::make_shared<const Resource>(std::move(resource)));
}

ResourcePtr ResourceCache::encode(const envoy::Assignment& assignment, const proxycfg::Snapshot& snapshot) {
  std::pair key(std::vector<proxycfg::InstancesPtr>(), assignment);
  for (const proxycfg::InstanceKey& list : assignment.lists) key.first.push_back(snapshot.instances.at(list));
  if (ResourcePtr known = find(by_lists_, key)) return known;
  ResourcePtr resource =
      encode(kEndpoints, {assignment.name, envoy::render_assignment(assignment, snapshot)});
  std::string warning = envoy::assignment_warning(assignment, snapshot);
  if (const bool unknown = envoy::is_unknown(assignment, snapshot); unknown || !warning.empty()) {
    auto marked = std::make_shared<Resource>(*resource);
    marked->warning = std::move(warning);
    marked->provisional = unknown;
    resource = std::move(marked);
  }
  return remember(by_lists_, std::move(key), std::move(resource));
}

}  // namespace discovery::xds
