#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "lib/frontend/dns/tcp_server.h"
#include "lib/net/grpc/server.h"
#include "lib/net/http1/server.h"
#include "lib/node/agent_tls.h"
#include "lib/node/loop_api.h"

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
  };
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
  void start(std::function<dns::ResponderSetup()> dns);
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
  void take_grpc(env::Loop& loop, StreamPtr stream, bool is_peer);

  const Parts parts_;
  std::function<dns::ResponderSetup()> dns_setup_;
  bool closing_ = false;
  env::Dealer http_dealer_{parts_.loops}, grpc_dealer_{parts_.loops}, dns_dealer_{parts_.loops};
  http1::ServerGroup group_{parts_.env};
  /// By loop number; null until the loop starts. Never resized, since each loop reads its element.
  std::vector<std::unique_ptr<Servers>> by_loop_;
  std::vector<Servers*> started_;
};

}  // namespace discovery::node
