#pragma once

#include <functional>

#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/net/grpc/server.h"

namespace discovery::audit {
class Log;
}  // namespace discovery::audit

namespace discovery::peering {

class Manager;

/// Serves Consul's PeerStreamService to dialers while it exists. Threads: the loop's.
class Service {
 public:
  /// Null while this server does not lead.
  using FindManager = std::function<Manager*()>;

  /// The references outlive it.
  Service(env::Env& env, grpc::Server& server, model::Backend& backend, const FindManager& manager,
          audit::Log* audit = nullptr);
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

 private:
  grpc::Server& server_;
};

}  // namespace discovery::peering
