#include "lib/sdk/backends/driver/backend_url.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"

namespace discovery::backends {
namespace {

/// Splits at the first `separator`; the second part is empty if there is none.
std::pair<std::string_view, std::string_view> cut_at(std::string_view text, char separator) {
  const std::size_t at = text.find(separator);
  if (at == std::string_view::npos) return {text, {}};
  return {text.substr(0, at), text.substr(at + 1)};
}

Status read_parameters(std::string_view query, BackendUrl& url) {
  if (query.empty()) return {};
  for (const std::string_view pair : base::split(query, '&')) {
    const auto [name, value] = cut_at(pair, '=');
    if (name.empty() || value.empty())
      return invalid_argument("each parameter of the URL needs a name and a value");
    if (!url.parameters.emplace(name, base::percent_decode(value)).second)
      return invalid_argument("the parameter " + base::go_quote(name) + " is given twice");
  }
  return {};
}

}  // namespace

std::string BackendUrl::parameter(std::string_view name) const {
  const auto found = parameters.find(name);
  return found == parameters.end() ? std::string() : found->second;
}

Status BackendUrl::allow_only(std::initializer_list<std::string_view> names) const {
  for (const auto& [given, value] : parameters) {
    if (std::find(names.begin(), names.end(), given) != names.end()) continue;
    std::string known;
    for (const std::string_view name : names) known += (known.empty() ? "" : ", ") + std::string(name);
    return invalid_argument("unknown parameter " + base::go_quote(given) + "; " + scheme + " takes " +
                            (known.empty() ? "none" : known));
  }
  return {};
}

std::string BackendUrl::redacted() const {
  std::string text = scheme + "://" + (user.empty() ? "" : base::percent_encode(user) + "@");
  for (const std::string& host : hosts) text += (&host == hosts.data() ? "" : ",") + host;
  text += "/" + base::percent_encode(path, "/");
  char separator = '?';
  for (const auto& [name, value] : parameters) {
    const bool is_secret = name == "password" || name == "token";  // refused later, with this text
    text += std::exchange(separator, '&') + name + "=" +
            (is_secret ? "hidden" : base::percent_encode(value, "/"));
  }
  return text;
}

Result<BackendUrl> parse_backend_url(std::string_view text) {
  if (std::any_of(text.begin(), text.end(), [](unsigned char c) { return c < ' ' || c == 0x7F || c == '#'; }))
    return invalid_argument("a URL cannot contain control characters or '#'; percent-encode them");
  const base::UrlParts parts = base::split_url(text);
  if (!parts.scheme || parts.scheme->find(':') != std::string_view::npos)
    return invalid_argument("a URL starts with SCHEME://, as in file:///etc/services.d");
  const std::string_view scheme = *parts.scheme;
  const auto [location, query] = cut_at(parts.target, '?');
  const std::string_view path = cut_at(location, '/').second;
  // Otherwise the beginning of such a password would be taken for a port, and be quoted.
  if ((parts.user_info || !parts.address.empty()) && parts.target.find('@') != std::string_view::npos)
    return invalid_argument("percent-encode '/', '?' and '@' in a password, and '@' in the path");

  // Otherwise a list of URLs would become one long prefix.
  if (scheme != "file" && path.find_first_of(", ") != std::string_view::npos)
    return invalid_argument(
        "percent-encode ',' and spaces in the path; several hosts go before it: HOST,HOST/PATH");

  BackendUrl url{.scheme = std::string(scheme), .path = base::percent_decode(path)};
  if (parts.user_info) {
    const auto [user, password] = cut_at(*parts.user_info, ':');
    if (user.empty()) return invalid_argument("the user before '@' is empty");
    url.user = base::percent_decode(user);
    url.password = base::percent_decode(password);
  }
  if (url.path.find('\0') != std::string::npos) return invalid_argument("the path contains a zero byte");
  if (!parts.address.empty()) {
    for (const std::string_view host : base::split(parts.address, ',')) url.hosts.emplace_back(host);
  }
  for (const std::string& host : url.hosts) {
    // Not quoted: it may be USER:PASSWORD without the host.
    if (host.find(':') != std::string::npos && !parse_host_port(host, 0).ok())
      return invalid_argument("each server must be HOST:PORT, with a port from 0 to 65535");
  }
  if (Status status = read_parameters(query, url); !status.ok()) return status;
  return url;
}

Result<BackendUrl> parse_backend_urls(const std::vector<std::string>& texts) {
  const auto identity = [](const BackendUrl& url) {
    return std::tie(url.scheme, url.user, url.password, url.path, url.parameters);
  };
  if (texts.empty()) return invalid_argument("a URL is required");
  Result<BackendUrl> all = parse_backend_url(texts.front());
  for (std::size_t i = 1; i < texts.size() && all.ok(); ++i) {
    const Result<BackendUrl> next = parse_backend_url(texts[i]);
    if (!next.ok()) return next.status();
    if (identity(*next) != identity(*all))
      return invalid_argument(
          "several URLs may differ only in their hosts; to combine registries, see discovery/source.h");
    all->hosts.insert(all->hosts.end(), next->hosts.begin(), next->hosts.end());
  }
  return all;
}

std::string HostPort::to_string() const {
  return (host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" + std::to_string(port);
}

Result<HostPort> parse_host_port(std::string_view text, std::uint16_t default_port) {
  const base::AddressParts address = base::split_address(text);
  const std::string_view host = address.host;
  const auto is_name_byte = [](char c) {
    const char lower = base::to_lower(c);
    return (lower >= 'a' && lower <= 'z') || base::is_digit(c) || c == '.' || c == '-' || c == '_';
  };
  const bool is_dotted_number =
      host.find('.') != host.npos && host.find_first_not_of("0123456789.") == host.npos;
  const bool is_name = !address.bracketed && !is_dotted_number && !host.empty() &&
                       std::all_of(host.begin(), host.end(), is_name_byte);
  const bool is_host = is_name || (!address.has_extra_colons() && base::is_ip_address(host));
  const std::optional<std::uint16_t> port = address.port ? base::parse_port(*address.port) : default_port;
  if (!is_host || !port) return invalid_argument(base::go_quote(text.substr(0, 100)) + " is not HOST:PORT");
  return HostPort{std::string(host), *port};
}

Result<Family> family_of(const BackendUrl& url) {
  const std::string family = url.parameter("family");
  if (family.empty()) return Family::kBoth;
  if (family == "ipv4") return Family::kIpv4;
  if (family == "ipv6") return Family::kIpv6;
  return invalid_argument("the parameter family must be ipv4 or ipv6");
}

}  // namespace discovery::backends
