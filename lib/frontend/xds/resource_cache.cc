#include "lib/frontend/xds/resource_cache.h"

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/strings.h"

namespace discovery::xds {
namespace {

/// Adds `resource` to `index`, and returns a pointer to it whose last copy removes the entry.
template <class Index>
ResourcePtr remember(Index& index, typename Index::key_type key, ResourcePtr resource) {
  const auto position = index.try_emplace(std::move(key)).first;
  const Resource* const address = resource.get();
  ResourcePtr handle(
      address, [&index, position, owner = std::move(resource)](const Resource*) { index.erase(position); });
  position->second = handle;
  return handle;
}

}  // namespace

Result<ResourcePtr> ResourceCache::encode(ResourceType type, const envoy::Resource& source) {
  std::pair key(type, base::sha256(source.json) + source.name);
  if (const auto found = by_text_.find(key); found != by_text_.end()) return found->second.lock();
  Result<std::string> bytes = schema_.encode(kTypeUrls[type], source.json);
  if (!bytes.ok()) {
    return invalid_argument((source.origin.empty() ? "" : source.origin + ": ") +
                            std::string(kTypeNames[type]) + " " + base::go_quote(source.name) + ": " +
                            bytes.status().message());
  }
  return remember(by_text_, std::move(key),
                  std::make_shared<const Resource>(
                      Resource{source.name, base::sha256_hex(*bytes), *bytes, source.children}));
}

Result<ResourcePtr> ResourceCache::encode(const envoy::Assignment& assignment,
                                          const proxycfg::Snapshot& snapshot) {
  std::pair key(std::vector<proxycfg::InstancesPtr>(), assignment);
  for (const proxycfg::InstanceKey& list : assignment.lists) key.first.push_back(snapshot.instances.at(list));
  if (const auto found = by_lists_.find(key); found != by_lists_.end()) return found->second.lock();
  Result<ResourcePtr> resource =
      encode(kEndpoints, {assignment.name, envoy::render_assignment(assignment, snapshot)});
  if (!resource.ok()) return resource;
  return remember(by_lists_, std::move(key), *std::move(resource));
}

}  // namespace discovery::xds
