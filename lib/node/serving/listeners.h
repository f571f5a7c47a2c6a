#pragma once

#include <memory>
#include <vector>

#include "lib/agent/local/config.h"
#include "lib/frontend/dns/forwarder.h"
#include "lib/frontend/dns/udp_server.h"
#include "lib/net/grpc/server.h"
#include "lib/node/serving/front_ends.h"
#include "lib/node/tls/agent_tls.h"

namespace discovery::node {

/// Turns off the gRPC ports that are only defaults, if the agent `serves` no gRPC or they are in use, so that
/// several agents can share a host and none announces another's port.
void drop_unusable_grpc_defaults(env::Env& env, agent::Config& config, bool serves);

grpc::ServerOptions grpc_options(const agent::Config& config);

/// Opens an agent's HTTP, HTTPS, gRPC and DNS ports, and owns its UDP servers. Threads: the loop's.
class Listeners {
 public:
  struct Parts {
    env::Env& env;
    const agent::Config& config;
    AgentTls& tls;
    metrics::Registry& metrics;
    model::Backend& backend;
    FrontEnds& front_ends;
    bool dns_over_udp;
    bool has_grpc_services;  ///< other than peering
  };
  explicit Listeners(const Parts& parts) : parts_(parts), forwarder_(parts.env) {}

  /// Validates the DNS settings of a configuration without applying them. kInvalidArgument.
  Result<std::shared_ptr<const dns::Zone>> make_zone(const agent::Config& config) const;
  void set_zone(std::shared_ptr<const dns::Zone> zone);
  const dns::Zone& zone() const { return *zone_; }
  dns::ResponderSetup dns_setup();

  /// kUnavailable if an address is in use; kPermissionDenied. REQUIRES: a zone is set.
  Status start();
  /// Closes all ports, and DNS connections.
  void stop();

  /// The bound addresses, after start().
  const std::vector<env::Endpoint>& http_endpoints() const { return http_endpoints_; }
  const std::vector<env::Endpoint>& dns_endpoints() const { return dns_endpoints_; }
  /// Copies the DNS servers' counters into the metrics.
  void collect_metrics();

 private:
  void serve(std::unique_ptr<env::Listener> socket, env::Listener::Accepted accepted);
  Status listen_http();
  Status listen_grpc(bool secured);
  Status listen_dns();
  Status listen_udp();

  const Parts parts_;
  dns::Forwarder forwarder_;
  std::shared_ptr<const dns::Zone> zone_;
  std::vector<std::unique_ptr<env::Listener>> sockets_;
  std::vector<std::unique_ptr<dns::UdpServer>> udp_;
  std::vector<env::Endpoint> http_endpoints_, dns_endpoints_;
};

}  // namespace discovery::node
