#include "lib/agent/probes/bounded_probe.h"

#include <utility>

#include "lib/agent/health/probe.h"

namespace discovery::health {

std::unique_ptr<Opening> open_target(ProbeWorld& world, Route route, Duration timeout, Opening::Done done) {
  if (route.tls && route.tls_server_name.empty()) route.tls_server_name = world.tls_server_name;
  auto context = route.tls_skip_verify ? world.tls_unverified : world.tls;
  return std::make_unique<Opening>(world.env, world.dialer, std::move(context), std::move(route), timeout,
                                   std::move(done));
}

}  // namespace discovery::health
