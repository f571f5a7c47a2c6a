#pragma once

#include <map>
#include <string>
#include <vector>

#include "lib/agent/proxycfg/reader.h"
#include "lib/agent/proxycfg/snapshot.h"

namespace discovery::proxycfg {

/// Fills in the parts of a snapshot that concern cluster peers. What cannot be read or is invalid is left out
/// with a warning, and the snapshot stays complete. Pure.
class PeerBuilder {
 public:
  PeerBuilder(Reader& reader, ProxyConfig& config, std::map<InstanceKey, InstancesPtr>& instances)
      : reader_(reader), config_(config), instances_(instances) {}

  /// The peers that a service is exported to.
  std::vector<PeerTrust> consumers_of(const std::string& service);
  /// Adds the peer of `key`, and its service if that can be called. Returns the service's instances, or null.
  InstancesPtr add_import(const InstanceKey& key);
  /// The mesh services of all peers.
  std::vector<InstanceKey> list_imports();
  /// Adds a mesh gateway's peers, imports, exports and peering servers.
  void add_gateway();

 private:
  std::vector<PeerTrust> trusted(const model::ListTrustBundles& query);
  void add_gateway_imports(const std::vector<PeerTrust>& peers);
  void add_local_servers();
  void add_peer_servers();

  Reader& reader_;
  ProxyConfig& config_;
  std::map<InstanceKey, InstancesPtr>& instances_;
};

}  // namespace discovery::proxycfg
