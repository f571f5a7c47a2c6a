#pragma once

/// \file
/// Where the connections to an upstream go. Pure.

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <discovery/instance.h>

#include "lib/agent/proxycfg/snapshot.h"
#include "lib/frontend/proxy/settings.h"
#include "lib/model/catalog/instance_views.h"

namespace discovery::proxy {

inline constexpr Duration kDefaultConnectTimeout = std::chrono::seconds(5);

/// A target of a discovery chain, or the result of a prepared query.
struct Target {
  std::string id{};
  std::string sni{};
  std::string policy{};  ///< of load balancing
  Duration connect_timeout{};
  /// The usable addresses. `name` and `datacenter` are those that the server's certificate must have.
  std::shared_ptr<const Instances> endpoints{};
  std::string peer{};            ///< the cluster peer that exports it, whose roots apply
  std::set<std::string> uris{};  ///< of a peer's service: the identities that may answer
};

/// A share of an upstream's connections.
struct Route {
  double weight = 100;            ///< in percent
  std::vector<Target> targets{};  ///< in the order of failover
};

/// The endpoints of the previous snapshot, so that only changed instances are converted.
struct EndpointCache {
  struct Key {
    proxycfg::InstanceKey list;
    bool only_passing;
    std::string service, datacenter, own_datacenter;
    auto operator<=>(const Key&) const = default;  // NOLINT(modernize-use-nullptr): a false finding
  };
  struct Entry {
    model::InstanceViews views;
    model::CheckServiceNodes rows;
    std::vector<model::CheckServiceNode> unaddressed;  ///< those of `rows` that cause a warning
    bool used = false;
  };

  /// Drops the entries that were not used since the previous call.
  void sweep();

  std::map<Key, Entry> entries;
};

/// Resolves an upstream of `snapshot`. `owner` starts each warning. `query_timeout` is the connect timeout of
/// a prepared query or a peer's service; a chain has its own. kFailedPrecondition says why no connection is
/// possible.
Result<std::vector<Route>> resolve_routes(const proxycfg::Snapshot& snapshot,
                                          const proxycfg::Upstream& upstream, Duration query_timeout,
                                          const std::string& owner, Warnings& warnings, EndpointCache& cache);

}  // namespace discovery::proxy
