#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "lib/cluster/server/server.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/frontend/dns/forwarder.h"
#include "lib/frontend/dns/tcp_server.h"
#include "lib/frontend/dns/udp_server.h"
#include "lib/net/http1/server.h"

namespace discovery::node {

/// What the machine is and how busy, as the JSON object of GET /v1/agent/host
/// (https://developer.hashicorp.com/consul/api-docs/agent#retrieve-host-information). What the system does
/// not tell is empty or 0. Blocks for the moment that reading some files of /proc takes.
std::string host_facts_json(std::chrono::system_clock::time_point now);

/// What the process uses of it.
struct ProcessFacts {
  std::uint64_t resident_bytes = 0;
  std::uint64_t heap_bytes = 0;  ///< allocated and in use
  std::uint64_t threads = 0;
  std::uint64_t open_files = 0;
  std::uint64_t max_files = 0;  ///< it may have open
};
ProcessFacts process_facts();

/// "amd64", "arm64", or what the system calls it.
std::string architecture();

// --- gauges ------------------------------------------------------------------------------------------------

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
         const http1::ServerCounters& connections);

  /// Begins; sets them every ten seconds, and whenever values are shown.
  void start();

 private:
  void collect();
  void collect_server();
  void set(const char* name, double value);
  void arm();

  metrics::Registry& registry_;
  server::Server* server_;
  const http1::ServerCounters& connections_;
  std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::node
