#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

namespace discovery::backends {

/// "scheme://[user[:password]@][host[,host...]]/path[?name=value&...]", with all parts decoded.
struct BackendUrl {
  std::string scheme{};
  std::string user{};
  std::string password{};
  std::vector<std::string> hosts{};  ///< as written, with their ports
  std::string path{};                ///< without its first slash
  std::map<std::string, std::string, std::less<>> parameters{};

  /// Empty if it is not given.
  std::string parameter(std::string_view name) const;
  /// kInvalidArgument names a parameter that is not one of these.
  Status allow_only(std::initializer_list<std::string_view> names) const;
  /// The URL without its password, for messages and for the names of saved views.
  std::string redacted() const;
};

/// kInvalidArgument, with a message that does not quote a password. Pure.
Result<BackendUrl> parse_backend_url(std::string_view text);

/// Several URLs that differ only in their hosts, as one. Errors as parse_backend_url().
Result<BackendUrl> parse_backend_urls(const std::vector<std::string>& texts);

struct HostPort {
  std::string host{};
  std::uint16_t port = 0;

  /// "host:port" or "[host]:port".
  std::string to_string() const;
};

/// Reads "host", "host:port", "[host]" or "[host]:port". kInvalidArgument. Pure.
Result<HostPort> parse_host_port(std::string_view text, std::uint16_t default_port);

/// The value of the parameter `family`.
enum class Family : std::uint8_t { kBoth, kIpv4, kIpv6 };
Result<Family> family_of(const BackendUrl& url);

}  // namespace discovery::backends
