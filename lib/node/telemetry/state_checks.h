#pragma once

/// \file
/// Checks of the replicated state, cheap enough to run every few seconds. Each is ok on a server that does
/// not lead. Messages name entries and prefixes, whatever a reader's permissions. Threads: the loop's.

#include <cstddef>

#include <discovery/status.h>

#include "lib/cluster/server/history_census.h"

namespace discovery::server {
class Server;
}

namespace discovery::node {

/// Names the config entries with Envoy extensions, which no proxy applies.
Status check_envoy_extensions(const server::Server& server);
/// Names the JWT providers whose HTTPS key server is not verified.
Status check_key_servers(const server::Server& server);
/// Gives the size of a state that nears the limit of a snapshot.
Status check_state_size(const server::Server& server);
/// Says why the mesh's CA cannot initialize, sign, renew its credentials or follow the primary datacenter.
Status check_mesh_ca(const server::Server& server);

/// Names the history policies whose MaxBytes could not hold the deletion of their prefix. It reads a large
/// prefix over several calls.
class HistoryOverflowCheck {
 public:
  static constexpr std::size_t kKeysPerCall = 20'000;

  explicit HistoryOverflowCheck(std::size_t keys_per_call = kKeysPerCall) : keys_per_call_(keys_per_call) {}

  Status operator()(const server::Server& server);

 private:
  std::size_t keys_per_call_;
  server::HistoryCensus census_;
};

}  // namespace discovery::node
