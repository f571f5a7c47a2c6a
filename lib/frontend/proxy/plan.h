#pragma once

/// \file
/// The listeners that a snapshot asks the built-in proxy for. Pure.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/foundation/env/env.h"
#include "lib/frontend/proxy/routes.h"

namespace discovery::proxy {

/// The connection limit of a listener that configures none.
inline constexpr std::uint32_t kDefaultMaxConnections = 16384;

/// The application behind the public listener.
struct LocalService {
  env::Endpoint address{};  ///< may hold a host name
  Duration connect_timeout{};
};

struct ListenerPlan {
  std::string name{};    ///< for the log
  env::Endpoint bind{};  ///< may hold a host name
  std::uint32_t socket_mode = 0;
  std::uint32_t max_connections = kDefaultMaxConnections;
  Duration handshake_timeout{};         ///< of the public listener
  Duration idle_timeout{};              ///< 0: none
  std::optional<LocalService> local{};  ///< set for the public listener
  std::vector<Route> routes{};          ///< of an upstream
  std::string refusal{};                ///< if not empty, why all connections are closed
};

struct Plan {
  std::map<std::string, ListenerPlan> listeners{};  ///< by address
  Warnings warnings{};
};

/// REQUIRES: the snapshot is for Consumer::kBuiltIn.
Plan make_plan(const proxycfg::Snapshot& snapshot, EndpointCache& cache);

}  // namespace discovery::proxy
