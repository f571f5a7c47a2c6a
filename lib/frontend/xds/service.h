#pragma once

#include <memory>

#include "lib/agent/proxycfg/directory.h"
#include "lib/agent/proxycfg/manager.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/loops.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/agent/server_view.h"
#include "lib/net/grpc/server.h"

namespace discovery::audit {
class Log;
}  // namespace discovery::audit

namespace discovery::xds {

struct StreamContext;

/// Envoy's AggregatedDiscoveryService: delta streams for registered proxies, and state-of-the-world streams
/// for gRPC clients. The schema is loaded with the first stream. Threads: the loop's. Blocks: never.
class Service {
 public:
  /// All of them outlive the service.
  struct Parts {
    env::Env& env;
    grpc::Server& server;
    model::Backend& backend;  ///< resolves tokens
    proxycfg::Directory& directory;
    proxycfg::Manager& manager;
    metrics::Registry& metrics;
    model::ServerView view{};  ///< for proxies that are only in the catalog
    /// Where resources are built; null: on `env`. They must be stopped before the service is destroyed.
    env::Loops* loops = nullptr;
    audit::Log* audit = nullptr;  ///< null: streams are not recorded
  };

  explicit Service(const Parts& parts);
  /// Finishes its streams with UNAVAILABLE.
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

 private:
  StreamContext& context();
  void collect_metrics() const;

  const Parts parts_;
  std::unique_ptr<StreamContext> context_;  ///< null before the first stream
  base::Lifetime lifetime_;
};

}  // namespace discovery::xds
