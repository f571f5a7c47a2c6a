#pragma once

/// \file
/// Divides keys or numbered shards among the instances of a service, without coordination.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/export.h>
#include <discovery/instance.h>
#include <discovery/registry.h>
#include <discovery/watch.h>

namespace discovery::inline v0 {

/// The instance that owns `key`, or null if none is eligible. It depends only on the key and on the
/// instances' nodes, IDs, weights and health, and is the pick of `consistent_hash({.load_percent = 0})` for
/// `hash_of(key)`. Each call builds the hash ring, so keep such a balancer for frequent lookups. Threads:
/// safe.
DISCOVERY_EXPORT std::shared_ptr<const Instance> owner_of(const Instances& instances, std::string_view key);

/// The shards of one worker.
struct Shards {
  std::vector<std::uint32_t> numbers{};  ///< ascending

  bool contains(std::uint32_t shard) const {
    return std::binary_search(numbers.begin(), numbers.end(), shard);
  }
  friend bool operator==(const Shards&, const Shards&) = default;
};

/// Gained shards are `added`, and lost ones `removed`.
DISCOVERY_EXPORT Changes<std::uint32_t> diff(const Shards& before, const Shards& after);

/// The options of watch_shards(). All workers must use the same `service`, `count` and `lookup`.
struct ShardOptions {
  std::string service{};    ///< the workers' service; required
  std::uint32_t count = 0;  ///< shards are numbered from 0; 1 to 65,536
  std::string id{};         ///< this worker's ServiceSpec::id; empty: the service's name
  /// This worker's node. Empty: the agent's, which in remote mode needs agent:read. With Kubernetes, etcd,
  /// DNS or files it may be empty if `id` is unique.
  std::string node{};
  Lookup lookup{};
};

/// Watches the shards of one worker. Shard `n` belongs to `owner_of(instances, std::to_string(n))`. An
/// invalid option ends the watch with kInvalidArgument, which names it. While no instance has this `id` and
/// `node`, the worker owns nothing, which is no error. If ACLs hide any instance, the last shards are kept
/// and kPermissionDenied is reported.
///
/// Workers learn of a change at different times, and one that is cut off keeps its shards, with Meta::live
/// false. So a shard can have two owners or none for a while; if that matters, also take a lock.
DISCOVERY_EXPORT Watch<Shards> watch_shards(Registry registry, ShardOptions options);

}  // namespace discovery::inline v0
