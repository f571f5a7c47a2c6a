#pragma once

#include "lib/agent/proxycfg/directory.h"
#include "lib/agent/proxycfg/manager.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/net/grpc/server.h"

namespace discovery::node {

/// What an agent gives to its host's gRPC services. All of it outlives them.
struct GrpcParts {
  env::Env& env;
  grpc::Server& server;
  model::Backend& backend;
  proxycfg::Directory& directory;
  proxycfg::Manager& manager;
  metrics::Registry& metrics;
};

}  // namespace discovery::node
