#pragma once

#include <functional>
#include <memory>
#include <string>

#include "lib/frontend/proxy/proxy.h"
#include "lib/frontend/proxy/remote_watch.h"

namespace discovery::proxy {

/// A Proxy that an agent configures over HTTP. It keeps its last configuration while the agent is unreachable
/// or has no registration for it. Threads: the loop's.
class Sidecar final : private proxycfg::Observer {
 public:
  /// `backend` outlives it. `failed` is called if the proxy cannot start, and must not destroy it.
  Sidecar(remote::RemoteBackend& backend, const std::function<void(const Status&)>& failed,
          std::size_t loops = 1);

  /// Runs as the proxy that is registered with this ID, following its changes.
  void follow(const std::string& proxy_id) { fetch(proxy_id, {}); }
  /// Runs as this connect-proxy, which need not be registered.
  void configure(model::ServicePtr service);

 private:
  void fetch(const std::string& id, const std::string& hash);
  void on_fetched(const std::string& id, const std::string& hash, const remote::Ending& ending);
  void on_snapshot(const proxycfg::SnapshotPtr& snapshot) override { proxy_.apply(*snapshot); }
  void on_status(const Status& status) override { report("mesh configuration", status, watch_failure_); }
  void report(const std::string& subject, const Status& status, std::string& previous);

  remote::RemoteBackend& backend_;
  remote::Link& link_;
  const std::function<void(const Status&)> failed_;
  Proxy proxy_;
  std::string watch_failure_, fetch_failure_;
  std::uint32_t failures_ = 0;
  std::unique_ptr<proxycfg::ProxyWatch> watch_;
  std::unique_ptr<remote::Link::Ticket> fetching_;
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::proxy
