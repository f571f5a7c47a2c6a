#pragma once

#include <string>
#include <vector>

#include "lib/frontend/xds/resource_cache.h"

namespace discovery::xds {

/// The encoded resources of one proxy, kept current from its snapshots. Threads: a value.
class ProxyResources {
 public:
  /// If the snapshot cannot be used, returns why, and applies only its instances to the last good one.
  Status update(const proxycfg::SnapshotPtr& snapshot, ResourceCache& cache);

  const ResourceSet& current() const { return resources_; }
  /// Optional settings that were not applied.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  /// These change nothing if they fail.
  Status apply(const proxycfg::SnapshotPtr& snapshot, ResourceCache& cache);
  Status rebuild(const proxycfg::Snapshot& snapshot, ResourceCache& cache);
  Status refresh_endpoints(const proxycfg::Snapshot& snapshot, ResourceCache& cache);
  void replace(ResourceType type, ResourceMap resources);

  proxycfg::SnapshotPtr applied_;
  std::vector<envoy::Assignment> assignments_;
  bool depend_on_instances_ = false;
  std::vector<std::string> warnings_;
  ResourceSet resources_;
};

}  // namespace discovery::xds
