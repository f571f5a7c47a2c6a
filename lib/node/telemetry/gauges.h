#pragma once

#include <functional>
#include <memory>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/heap_sampler.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/frontend/dns/forwarder.h"
#include "lib/frontend/dns/tcp_server.h"
#include "lib/frontend/dns/udp_server.h"
#include "lib/net/http1/server.h"

namespace discovery::node {

/// \name What DNS has done because of its limits since the start, as gauges of a registry. Threads: any.
/// @{
void show_dns(metrics::Registry& registry, const dns::UdpServer::Counters& udp);
void show_dns(metrics::Registry& registry, const dns::TcpServer::Counters& tcp);
void show_dns(metrics::Registry& registry, const dns::Forwarder::Counters& recursors);
/// @}

/// Keeps the gauges of an agent up to date
/// (https://developer.hashicorp.com/consul/docs/agent/telemetry): how large the state is, how the process
/// does. Threads: the loop's, and so is whoever shows the registry's values. Blocks: for the moments that
/// reading small files of /proc takes. All that it is given outlives it.
class Gauges {
 public:
  /// `server` is null for a client agent.
  Gauges(env::Env& env, metrics::Registry& registry, server::Server* server,
         std::function<http1::ServerCounters()> connections);

  /// Begins; sets them every ten seconds, and whenever values are shown.
  void start();

 private:
  void collect();
  void collect_server();
  void set(const char* name, double value);
  void arm();

  env::Env& env_;
  metrics::Registry& registry_;
  server::Server* server_;
  const std::function<http1::ServerCounters()> connections_;
  std::unique_ptr<env::Timer> timer_;
  base::HeapSampler heap_;
};

}  // namespace discovery::node
