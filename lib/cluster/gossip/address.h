#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "lib/foundation/env/env.h"

namespace discovery::gossip {

/// Where a member is reached, as the protocol has it: the bytes of an IP address, 4 or 16 of them, and a
/// port. Two are the same if their bytes are: 192.0.2.1 and ::ffff:192.0.2.1 are not.
struct Address {
  Address() = default;
  /// What is longer than an IP address is none: no bytes.
  Address(std::string_view ip, std::uint16_t port_number) : port(port_number) {
    if (ip.size() > bytes.size()) return;
    size = static_cast<std::uint8_t>(ip.size());
    std::copy(ip.begin(), ip.end(), bytes.begin());
  }

  std::string_view ip() const noexcept { return {bytes.data(), size}; }
  /// Whether something can be sent there.
  bool valid() const noexcept { return (size == 4 || size == 16) && port != 0; }
  friend bool operator==(const Address&, const Address&) = default;

  std::array<char, 16> bytes{};
  std::uint8_t size = 0;
  std::uint16_t port = 0;
};

/// The address as sockets want it, IPv4 in its own form also where it came as IPv6; its text is empty if it
/// is none.
env::Endpoint to_endpoint(const Address& address);
/// What an endpoint's text stands for; no bytes if it is no IP address.
Address to_address(const env::Endpoint& endpoint);

}  // namespace discovery::gossip
