#pragma once

/// \file
/// What Consul's agents are to each other in their pools: what they say of themselves, whom they let in, and
/// their timings. All agents of a datacenter are in its LAN pool; all servers of all datacenters are in the
/// WAN pool.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/cluster/gossip/serf.h"
#include "lib/foundation/base/text.h"

namespace discovery::gossip {

enum class PoolKind : std::uint8_t { kLan, kWan };

/// An agent, as it shows itself in a pool.
struct PoolAgent {
  std::string name{}, datacenter{}, id{};  ///< the node's
  std::string build{};                     ///< "1.16.1:1a2b3c4d": version and revision
  bool server = false;
  std::optional<Duration> reconnect_timeout{};  ///< how long others remember it once it has failed

  /// \name Of servers
  /// @{
  std::uint16_t port = 8300;        ///< for other agents' calls
  std::uint16_t wan_join_port = 0;  ///< of its member in the WAN pool; 0: it is in none
  std::uint16_t grpc_port = 0, grpc_tls_port = 0;
  int raft_version = 3;
  unsigned expect = 0;  ///< servers that begin a cluster together
  bool bootstrap = false, voter = true, tls = false;
  std::map<std::string, int> features{};  ///< "fs": 1
  std::string cluster{};  ///< the ID of its cluster; empty: it has none yet, or cannot have one
  std::string members{};  ///< of that cluster; see lists_member()
  /// @}
  std::string acls = "0";  ///< 0 off, 1 on
  std::string release{};   ///< of discoveryd, "0.3.0"; empty for Consul and releases before that
};

/// The tag with PoolAgent::release.
inline constexpr std::string_view kReleaseTag = "discoveryd";
/// Adds a cluster's ID and short hashes of its members' node IDs to that tag as build metadata,
/// "0.4.0+ID.HASH.HASH", so that Consul's agents list no further tag. The hashes vouch for members that
/// cannot announce the ID. They are omitted if there are too many.
void set_cluster_id(base::Labels& tags, const std::string& id, const std::vector<std::string>& members = {});
/// Whether `server` has the node in its Raft configuration, or does not say.
bool lists_member(const PoolAgent& server, std::string_view node_id);

/// The name that an agent has in a pool: in the WAN pool with its datacenter's.
std::string pool_name(const PoolAgent& agent, PoolKind pool);
/// What it says of itself.
base::Labels pool_tags(const PoolAgent& agent, PoolKind pool);
/// The server that a member is; nothing if it is none, or one that cannot be understood.
std::optional<PoolAgent> read_server(std::string_view name, const base::Labels& tags);
/// The same without decoding the tags of clients, of which there are thousands.
std::optional<PoolAgent> read_server(const Member& member);

/// Servers of the datacenter that the WAN pool lacks, as Pool::join() takes them: each server brings the
/// others of its datacenter there.
std::vector<std::string> missing_from_wan(const Serf& lan, const Serf& wan);

/// Consul's timings for a pool, and who may be in it besides `self`: those of its datacenter with an id of
/// their own, or only servers. Refusals have Consul's texts.
SerfOptions consul_pool(const PoolAgent& self, PoolKind pool);

}  // namespace discovery::gossip
