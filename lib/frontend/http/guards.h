#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/net/http1/message.h"

namespace discovery::http {

/// A network of IP addresses (RFC 4632). Threads: a value.
class Network {
 public:
  /// "10.0.0.0/8", "2001:db8::/32". Nothing for any other text.
  static std::optional<Network> parse(std::string_view text);

  /// Whether the text of an IP address is one of the network's. IPv4 addresses in IPv6 form count as IPv4.
  bool contains(std::string_view address) const;

 private:
  std::array<std::uint8_t, 16> bytes_{};
  int bits_ = 0;
};

/// Whether a text is an IP address.
bool is_ip_address(std::string_view text);

/// Those of the texts that are networks.
std::vector<Network> parse_networks(const std::vector<std::string>& texts);

// --- browser guard -----------------------------------------------------------------------------------------

/// Keeps pages of others, which anybody may have opened in a browser on this machine or in its network, from
/// changing anything by requests that the browser makes for them (Fetch standard,
/// https://fetch.spec.whatwg.org/#origin-header; https://www.w3.org/TR/fetch-metadata/). Pure. Threads: safe.
class BrowserGuard {
 public:
  /// `trusted` are origins such as "https://ui.example.com" whose pages may write all the same.
  explicit BrowserGuard(const std::vector<std::string>& trusted);

  /// Whether a request must not change anything: its origin is another one than this agent at an IP address
  /// or at localhost (a name could be anybody's that leads here, by DNS rebinding); or it says nothing of its
  /// origin, and could have been made by a form. What no browser makes passes: it has no Origin.
  bool refuses(const http1::Request& request) const;

 private:
  std::vector<std::string> trusted_;  // in lower case
};

}  // namespace discovery::http
