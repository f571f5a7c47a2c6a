#include "lib/cluster/gossip/address.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <string>

namespace discovery::gossip {
namespace {

constexpr std::string_view kMappedIpv4("\0\0\0\0\0\0\0\0\0\0\xFF\xFF", 12);

}  // namespace

env::Endpoint to_endpoint(const Address& address) {
  std::string_view ip = address.ip();
  if (ip.size() == 16 && ip.starts_with(kMappedIpv4)) ip.remove_prefix(kMappedIpv4.size());
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (ip.size() != 4 && ip.size() != 16) return {{}, address.port};
  ::inet_ntop(ip.size() == 4 ? AF_INET : AF_INET6, ip.data(), text.data(), text.size());
  return {text.data(), address.port};
}

Address to_address(const env::Endpoint& endpoint) {
  std::array<char, 16> ip{};
  if (::inet_pton(AF_INET, endpoint.address.c_str(), ip.data()) == 1) return {{ip.data(), 4}, endpoint.port};
  if (::inet_pton(AF_INET6, endpoint.address.c_str(), ip.data()) == 1)
    return {{ip.data(), 16}, endpoint.port};
  return {{}, endpoint.port};
}

}  // namespace discovery::gossip
