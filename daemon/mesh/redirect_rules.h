#pragma once

/// \file
/// The iptables rules of a transparent proxy, with Consul's chain names. Pure.

#include <string>
#include <vector>

#include <discovery/status.h>

namespace discovery::cli {

struct Redirection {
  static constexpr int kDefaultOutboundPort = 15001;

  std::string proxy_uid{};
  int inbound_port = 0;
  int outbound_port = kDefaultOutboundPort;
  std::string dns_address{};
  int dns_port = 0;
  std::vector<std::string> excluded_inbound_ports{}, excluded_outbound_ports{}, excluded_cidrs{},
      excluded_uids{};
};

/// The rules in the built-in chains of the nat table that lead to the proxy's chains, without "-A".
std::vector<std::string> redirect_hooks();

/// Input for `iptables-restore --noflush` that replaces the proxy's chains and appends `hooks`.
/// kInvalidArgument, naming the flag, for a value that is not a single word or not a port.
Result<std::string> redirect_script(const Redirection& redirection, const std::vector<std::string>& hooks);

}  // namespace discovery::cli
