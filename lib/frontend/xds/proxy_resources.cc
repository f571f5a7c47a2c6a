#include "lib/frontend/xds/proxy_resources.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::xds {
namespace {

Status add_resource(ResourceMap& resources, const Result<ResourcePtr>& encoded) {
  if (!encoded.ok()) return encoded.status();
  const ResourcePtr& resource = *encoded;
  if (resources.emplace(resource->name, resource).first->second->version == resource->version) return {};
  return invalid_argument("two different resources are named " + base::go_quote(resource->name));
}

}  // namespace

Status ProxyResources::update(const proxycfg::SnapshotPtr& snapshot, ResourceCache& cache) {
  Status status = apply(snapshot, cache);
  if (status.ok() || !applied_) return status;
  proxycfg::Snapshot fallback = *applied_;
  for (auto& [key, list] : fallback.instances) {
    if (const auto fresh = snapshot->instances.find(key); fresh != snapshot->instances.end())
      list = fresh->second;
  }
  (void)apply(std::make_shared<const proxycfg::Snapshot>(std::move(fallback)),
              cache);  // the first error counts
  return status;
}

Status ProxyResources::apply(const proxycfg::SnapshotPtr& snapshot, ResourceCache& cache) {
  const bool endpoints_only = applied_ && applied_->config == snapshot->config && !depend_on_instances_;
  Status status = endpoints_only ? refresh_endpoints(*snapshot, cache) : rebuild(*snapshot, cache);
  if (status.ok()) applied_ = snapshot;
  return status;
}

Status ProxyResources::rebuild(const proxycfg::Snapshot& snapshot, ResourceCache& cache) {
  Result<envoy::Resources> generated = envoy::generate(snapshot);
  if (!generated.ok()) return generated.status();
  std::array<ResourceMap, kTypeCount> encoded;
  for (const auto& [type, sources] :
       {std::pair(kClusters, &generated->clusters), std::pair(kListeners, &generated->listeners),
        std::pair(kRoutes, &generated->routes)}) {
    for (const envoy::Resource& source : *sources) {
      if (Status status = add_resource(encoded[type], cache.encode(type, source)); !status.ok())
        return status;
    }
  }
  for (const envoy::Assignment& assignment : generated->assignments) {
    if (Status status = add_resource(encoded[kEndpoints], cache.encode(assignment, snapshot)); !status.ok())
      return status;
  }
  for (const ResourceType type : kTypes) replace(type, std::move(encoded[type]));
  assignments_ = std::move(generated->assignments);
  depend_on_instances_ = generated->depend_on_instances;
  warnings_ = std::move(generated->warnings);
  return {};
}

Status ProxyResources::refresh_endpoints(const proxycfg::Snapshot& snapshot, ResourceCache& cache) {
  const auto unchanged = [&](const proxycfg::InstanceKey& key) {
    return snapshot.instances.at(key) == applied_->instances.at(key);
  };
  ResourceMap endpoints = *resources_[kEndpoints];
  for (const envoy::Assignment& assignment : assignments_) {
    if (std::all_of(assignment.lists.begin(), assignment.lists.end(), unchanged)) continue;
    endpoints.erase(assignment.name);
    if (Status status = add_resource(endpoints, cache.encode(assignment, snapshot)); !status.ok())
      return status;
  }
  replace(kEndpoints, std::move(endpoints));
  return {};
}

void ProxyResources::replace(ResourceType type, ResourceMap resources) {
  // Equal endpoints are replaced too: their cache entries spare the other streams from rendering new lists.
  if (type == kEndpoints || !resources_[type] || *resources_[type] != resources)
    resources_[type] = std::make_shared<const ResourceMap>(std::move(resources));
}

}  // namespace discovery::xds
