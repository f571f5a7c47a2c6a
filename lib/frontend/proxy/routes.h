#pragma once

/// \file
/// Where the connections to an upstream go. Pure.

#include <memory>
#include <set>
#include <string>
#include <vector>

#include <discovery/instance.h>

#include "lib/agent/proxycfg/snapshot.h"
#include "lib/frontend/proxy/settings.h"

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

/// Resolves an upstream of `snapshot`. `owner` starts each warning. `query_timeout` is the connect timeout of
/// a prepared query or a peer's service; a chain has its own. kFailedPrecondition says why no connection is
/// possible.
Result<std::vector<Route>> resolve_routes(const proxycfg::Snapshot& snapshot,
                                          const proxycfg::Upstream& upstream, Duration query_timeout,
                                          const std::string& owner, Warnings& warnings);

}  // namespace discovery::proxy
