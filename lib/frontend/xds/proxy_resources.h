#pragma once

#include <string>
#include <vector>

#include "lib/frontend/xds/resource_cache.h"

namespace discovery::xds {

/// The encoded resources of one proxy, kept current from its snapshots. Threads: a value.
class ProxyResources {
 public:
  void update(const proxycfg::SnapshotPtr& snapshot, ResourceCache& cache);

  const ResourceSet& current() const { return resources_; }
  /// Whether the token of the registration is refused. There are no resources then.
  bool denied() const { return applied_ && !applied_->config->denial.empty(); }
  /// Parts that could not be built, and deny.
  const std::vector<std::string>& failures() const { return failures_; }
  /// Optional settings that were not applied.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  void rebuild(const proxycfg::Snapshot& snapshot, ResourceCache& cache);
  void refresh_endpoints(const proxycfg::Snapshot& snapshot, ResourceCache& cache);
  void replace(ResourceType type, ResourceMap resources);

  proxycfg::SnapshotPtr applied_;
  std::vector<envoy::Assignment> assignments_;
  bool depend_on_instances_ = false;
  std::vector<std::string> failures_, warnings_;
  ResourceSet resources_;
};

}  // namespace discovery::xds
