#pragma once

#include <memory>

#include "lib/agent/proxycfg/manager.h"
#include "lib/agent/remote/remote_backend.h"

namespace discovery::proxy {

/// As proxycfg::Manager::watch(), for Consumer::kBuiltIn in a process that reaches its agent over HTTP. It
/// learns the datacenter and the default intention decision with the service's own token; while the default
/// is unknown, snapshots say deny. `backend` outlives the watch. Threads: the loop's.
std::unique_ptr<proxycfg::ProxyWatch> watch_remotely(remote::RemoteBackend& backend,
                                                     proxycfg::Registration registration,
                                                     proxycfg::Observer& observer);

}  // namespace discovery::proxy
