#pragma once

#include "lib/agent/proxycfg/directory.h"
#include "lib/agent/proxycfg/manager.h"
#include "lib/audit/log.h"
#include "lib/foundation/env/loops.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/frontend/dns/responder.h"
#include "lib/model/agent/server_view.h"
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
  model::Backend& limited_backend;  ///< `backend` behind the rate limits
  model::ServerView view;
  std::function<dns::ResponderSetup()> dns;
  env::Loops& loops;
  audit::Log* audit;  ///< null: there is no audit log
};

}  // namespace discovery::node
