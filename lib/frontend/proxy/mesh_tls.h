#pragma once

#include <map>
#include <memory>
#include <string>

#include "lib/agent/proxycfg/snapshot.h"
#include "lib/net/tls/connection.h"

namespace discovery::proxy {

/// A proxy's TLS contexts. Threads: the loop's.
class MeshTls {
 public:
  /// Replaces the contexts, and with them the cached sessions, if the certificate, the roots or the `mesh`
  /// entry have changed. Returns the first failure; a context that cannot be made is null.
  Status update(const proxycfg::ProxyConfig& config);

  const std::shared_ptr<const tls::Context>& server() const { return server_; }
  /// For the services of a cluster peer, or with "" of this cluster.
  std::shared_ptr<const tls::Context> client(const std::string& peer) const;

 private:
  std::string inputs_;
  Status status_;
  std::shared_ptr<const tls::Context> server_;
  std::map<std::string, std::shared_ptr<const tls::Context>> clients_;
};

}  // namespace discovery::proxy
