#pragma once

#include <memory>
#include <string>

#include "lib/agent/proxycfg/snapshot.h"
#include "lib/net/tls/connection.h"

namespace discovery::proxy {

/// A proxy's TLS contexts. Threads: the loop's.
class MeshTls {
 public:
  /// Replaces the contexts, and with them the cached sessions, if the certificate, the roots or the `mesh`
  /// entry have changed. After a failure the previous contexts stay.
  Status update(const proxycfg::ProxyConfig& config);

  /// \name Null until update() has succeeded
  /// @{
  const std::shared_ptr<const tls::Context>& server() const { return server_; }
  const std::shared_ptr<const tls::Context>& client() const { return client_; }
  /// @}

 private:
  std::string inputs_;
  std::shared_ptr<const tls::Context> server_, client_;
};

}  // namespace discovery::proxy
