#pragma once

/// \file
/// Chooses the forward proxy for a request, by the rules of Go's `httpproxy` package. Pure.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::http1 {

/// The values of HTTP_PROXY, HTTPS_PROXY and NO_PROXY. The URLs may contain passwords.
struct ProxySettings {
  std::string http_proxy{};   ///< "[http[s]://][user:password@]host[:port]", for http URLs; empty: none
  std::string https_proxy{};  ///< the same for https URLs
  std::string no_proxy{};     ///< comma-separated domains, addresses (both with optional port), CIDRs or "*"
};

/// Reads the settings through `variable`, which behaves like getenv(). Upper-case names take precedence over
/// lower-case ones.
ProxySettings read_proxy_settings(const std::function<const char*(const char*)>& variable);

/// A forward proxy. Requests for http URLs are sent to it in absolute form; https URLs need a CONNECT tunnel.
struct Proxy {
  bool tls = false;  ///< whether the proxy itself speaks TLS
  std::string host{};
  std::uint16_t port = 0;
  std::string authorization{};  ///< value of the Proxy-Authorization field; empty: none
};

/// The proxy for a request to `host` (without brackets), or nothing for a direct connection. "localhost" and
/// loopback addresses are never proxied. kInvalidArgument if the setting that applies is malformed or names
/// an unsupported scheme such as socks5; the message does not repeat the setting.
Result<std::optional<Proxy>> select_proxy(const ProxySettings& settings, bool tls, std::string_view host,
                                          std::uint16_t port);

}  // namespace discovery::http1
