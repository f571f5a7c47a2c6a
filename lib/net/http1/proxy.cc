#include "lib/net/http1/proxy.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"

namespace discovery::http1 {
namespace {

using base::IpAddress;

/// Reads a number that is not negative; it may have a sign and surrounding spaces.
bool read_lenient(std::string_view text, unsigned& number) {
  const Result<std::int64_t> parsed = base::parse_go_int(base::trim(text));
  if (!parsed.ok() || *parsed < 0 || *parsed > UINT32_MAX) return false;
  number = static_cast<unsigned>(*parsed);
  return true;
}

/// Unlike Cidr::parse(), tolerates a sign and spaces around the prefix length.
bool in_network(const IpAddress& address, std::string_view cidr) {
  const std::size_t slash = cidr.find('/');
  const std::optional<IpAddress> first = IpAddress::parse_exact(cidr.substr(0, slash));
  unsigned bits = 0;
  if (!first || !read_lenient(cidr.substr(slash + 1), bits)) return false;
  const std::optional<base::Cidr> network = base::Cidr::make(*first, bits);
  return network && network->contains(address);
}

/// Splits "host", "host:port", "[v6]", "[v6]:port" or a bare IPv6 address.
std::pair<std::string_view, std::string_view> split_optional_port(std::string_view text) {
  const base::AddressParts address = base::split_address(text);
  if (address.has_stray_bracket()) return {};
  if (address.has_extra_colons()) return {text, {}};
  return {address.host, address.port.value_or("")};
}

bool entry_matches(std::string_view entry, std::string_view host, const std::optional<IpAddress>& address,
                   std::uint16_t port) {
  if (entry == "*") return true;
  if (entry.find('/') != std::string_view::npos) return address && in_network(*address, entry);
  auto [name, only_port] = split_optional_port(entry);
  if (name.empty() || (!only_port.empty() && only_port != std::to_string(port))) return false;
  if (address) return address == IpAddress::parse(name);
  if (name.starts_with("*.")) name.remove_prefix(1);
  if (name.starts_with('.')) return host.ends_with(name);
  return host == name || host.ends_with("." + std::string(name));
}

bool bypasses_proxy(const std::string& no_proxy, const std::string& host, std::uint16_t port) {
  const std::optional<IpAddress> address = IpAddress::parse(host);
  if (host == "localhost") return true;
  if (address && (in_network(*address, "127.0.0.0/8") || in_network(*address, "::1/128"))) return true;
  const std::vector<std::string_view> entries = base::split(no_proxy, ',');
  return std::any_of(entries.begin(), entries.end(), [&](std::string_view entry) {
    return entry_matches(base::to_lower(base::trim(entry)), host, address, port);
  });
}

Result<std::optional<Proxy>> parse_proxy(const std::string& variable, std::string_view url) {
  Proxy proxy;
  if (const base::UrlParts parts = base::split_url(url); parts.scheme) {
    proxy.tls = base::equal_ignoring_case(*parts.scheme, "https");
    if (!proxy.tls && !base::equal_ignoring_case(*parts.scheme, "http"))
      return invalid_argument(variable + ": only http and https proxies are supported");
    url = parts.after_scheme;
  }
  // The password may contain an unencoded slash.
  if (const std::size_t at = url.rfind('@'); at != std::string_view::npos) {
    std::string credentials = base::percent_decode(url.substr(0, at));
    if (credentials.find(':') == std::string::npos) credentials += ':';
    proxy.authorization = "Basic " + base::encode_base64(credentials);
    url.remove_prefix(at + 1);
  }
  const auto [host, port] = split_optional_port(url.substr(0, url.find_first_of("/?#")));
  unsigned number = proxy.tls ? 443 : 80;
  const bool numeric = port.empty() || read_lenient(port, number);
  if (host.empty() || !numeric || number == 0 || number > UINT16_MAX)
    return invalid_argument(variable + ": expected a URL such as http://host:port");
  proxy.host = host;
  proxy.port = static_cast<std::uint16_t>(number);
  return std::optional(std::move(proxy));
}

}  // namespace

ProxySettings read_proxy_settings(const std::function<const char*(const char*)>& variable) {
  const auto read = [&](const char* name) {
    const char* value = variable(name);
    if (value == nullptr || *value == '\0') value = variable(base::to_lower(name).c_str());
    return std::string(value == nullptr ? "" : value);
  };
  return {read("HTTP_PROXY"), read("HTTPS_PROXY"), read("NO_PROXY")};
}

Result<std::optional<Proxy>> select_proxy(const ProxySettings& settings, bool tls, std::string_view host,
                                          std::uint16_t port) {
  const std::string_view url = base::trim(tls ? settings.https_proxy : settings.http_proxy);
  if (url.empty() || bypasses_proxy(settings.no_proxy, base::to_lower(host), port))
    return std::optional<Proxy>();
  return parse_proxy(tls ? "HTTPS_PROXY" : "HTTP_PROXY", url);
}

}  // namespace discovery::http1
