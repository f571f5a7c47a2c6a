#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "lib/foundation/base/lifetime.h"
#include "lib/frontend/dns/responder.h"
#include "lib/net/grpc/server.h"

namespace discovery::dataplane {

/// Answers DNS messages that arrive over gRPC exactly as the DNS port does, with the agent's token. Threads:
/// the loop's.
class DnsService {
 public:
  /// Returns the agent's current DNS settings.
  using Setup = std::function<dns::ResponderSetup()>;

  /// The references outlive it.
  DnsService(env::Env& env, grpc::Server& server, Setup setup);
  ~DnsService();
  DnsService(const DnsService&) = delete;
  DnsService& operator=(const DnsService&) = delete;

 private:
  class Handler;

  dns::Responder& responder();
  void collect();

  env::Env& env_;
  grpc::Server& server_;
  const Setup setup_;
  base::Lifetime lifetime_;
  std::optional<dns::Responder> responder_;  ///< made for the first query
  std::shared_ptr<const dns::Zone> zone_;
  std::vector<std::uint8_t> buffer_;
  std::map<dns::Responder::Ticket, Handler*> waiting_;
};

}  // namespace discovery::dataplane
