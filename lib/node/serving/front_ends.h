#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "lib/cluster/rpc/port.h"
#include "lib/cluster/server/acl/logins.h"
#include "lib/foundation/env/accept_gate.h"
#include "lib/frontend/dns/forwarder.h"
#include "lib/frontend/dns/tcp_server.h"
#include "lib/net/grpc/server.h"
#include "lib/net/http1/server.h"
#include "lib/node/serving/descriptor_budget.h"
#include "lib/node/serving/loop_api.h"
#include "lib/node/tls/agent_tls.h"

namespace discovery::node {

/// Deals an agent's HTTP, gRPC and TCP DNS connections to its event loops, and owns the servers on them.
/// Threads: the main loop's. Destroy it after Loops::stop().
class FrontEnds {
 public:
  struct Parts {
    env::Env& env;
    env::Loops& loops;
    const agent::Config& config;
    AgentTls& tls;
    grpc::Server& grpc;
    LoopApi::Parts api;
    rpc::Port* server_port;  ///< shares the file descriptors; may be null
    server::Logins* logins;  ///< likewise
  };
  using Claimant = DescriptorBudget::Claimant;
  using StreamPtr = std::unique_ptr<env::Stream>;

  explicit FrontEnds(const Parts& parts);
  ~FrontEnds();
  FrontEnds(const FrontEnds&) = delete;
  FrontEnds& operator=(const FrontEnds&) = delete;

  /// \name Each takes a newly accepted connection
  /// @{
  void serve_http(StreamPtr stream);
  void serve_https(StreamPtr stream);
  void serve_grpc(StreamPtr stream, bool secured);
  void serve_dns(StreamPtr stream);
  /// @}

  /// Once, before any connection.
  void start(std::function<dns::ResponderSetup()> dns, dns::Forwarder& forwarder);
  /// For the listeners whose connections are served here.
  env::AcceptGate gate(Claimant claimant = Claimant::kClientPort);
  /// Applies the current limits, default token and DNS zone on every loop before it returns.
  void reconfigure();
  /// Closes DNS connections.
  void stop_dns();
  /// As http1::Server::shutdown().
  void shutdown(Duration grace, UniqueFunction<void()> done);

  http1::ServerCounters http_counters() const;
  dns::TcpServer::Counters dns_counters() const;
  void flush_metrics();

 private:
  struct Servers;
  void configure(Servers& servers);
  void add_to_budget(Servers& servers);
  /// Whether a caller may take another file descriptor. Makes room for it.
  bool has_descriptor(Claimant claimant = Claimant::kClientPort);
  /// The same for a login or a query to a recursor, of which `under_way` exist.
  bool admit_outbound(std::size_t under_way);
  DescriptorBudget::Usage descriptor_usage();
  void take_grpc(env::Loop& loop, StreamPtr stream, bool is_peer);

  const Parts parts_;
  std::function<dns::ResponderSetup()> dns_setup_;
  bool closing_ = false;
  env::Dealer http_dealer_{parts_.loops}, grpc_dealer_{parts_.loops}, dns_dealer_{parts_.loops};
  const dns::Forwarder* forwarder_ = nullptr;
  DescriptorBudget budget_;
  std::uint64_t file_limit_ = 0, other_files_ = 0;  ///< as last measured; the latter are not held by callers
  Duration measure_at_{};
  Duration measure_cost_{};
  base::RateLimiter warnings_{std::chrono::minutes(1), 1};
  http1::ServerGroup group_{parts_.env};
  /// By loop number; null until the loop starts. Never resized, since each loop reads its element.
  std::vector<std::unique_ptr<Servers>> by_loop_;
  std::vector<Servers*> started_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
