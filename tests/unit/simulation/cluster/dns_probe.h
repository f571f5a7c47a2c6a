#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/frontend/dns/responder.h"
#include "lib/node/agent_stack.h"

namespace discovery::node {

/// Reads the register kProbe through a DNS responder with an agent's zone and backend. The agent outlives it.
class DnsProbe {
 public:
  using Found = std::function<void(const std::string& value)>;

  explicit DnsProbe(AgentStack& agent);
  /// Calls `found` unless the lookup fails.
  void look_up(Found found);

 private:
  void collect();

  std::vector<std::uint8_t> buffer_;
  std::map<dns::Responder::Ticket, Found> waiting_;
  std::unique_ptr<env::Timer> collecting_;
  dns::Responder responder_;
};

}  // namespace discovery::node
