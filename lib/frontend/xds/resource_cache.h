#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "lib/frontend/envoy/resources.h"
#include "lib/frontend/xds/resource.h"
#include "lib/frontend/xds/schema.h"

namespace discovery::xds {

/// Encodes each distinct resource once for all streams. An entry lasts as long as a stream holds it, and the
/// cache must outlive what it returns. Threads: safe.
class ResourceCache {
 public:
  /// A failure gives a resource with an `error` that names the origin and the field.
  ResourcePtr encode(ResourceType type, const envoy::Resource& source);
  /// The same, but it skips rendering for lists that it has already seen.
  ResourcePtr encode(const envoy::Assignment& assignment, const proxycfg::Snapshot& snapshot);

  std::size_t size() const {
    const std::lock_guard lock(mutex_);
    return by_text_.size() + by_lists_.size();
  }

 private:
  template <class Table>
  ResourcePtr find(Table& table, const typename Table::key_type& key);
  template <class Table>
  ResourcePtr remember(Table& table, typename Table::key_type key, ResourcePtr resource);

  Schema schema_;
  mutable std::mutex mutex_;  // guards the tables
  std::map<std::pair<ResourceType, std::string>, std::weak_ptr<const Resource>> by_text_;  ///< by digest
  std::map<std::pair<std::vector<proxycfg::InstancesPtr>, envoy::Assignment>, std::weak_ptr<const Resource>>
      by_lists_;
};

}  // namespace discovery::xds
