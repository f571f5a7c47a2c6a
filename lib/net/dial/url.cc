#include "lib/net/dial/url.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/env/posix_sockets.h"

namespace discovery::health {
namespace {

constexpr std::size_t kMaxUrl = 8192;

/// As a request line takes it: what may not stand there is percent-encoded.
std::string encoded_target(std::string_view text) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  std::string target;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte > ' ' && byte < 0x7f && c != '"' && c != '<' && c != '>') {
      target += c;
    } else {
      target += '%';
      target += kHex[byte >> 4];
      target += kHex[byte & 0xF];
    }
  }
  return target;
}

/// Removes "." and ".." from an absolute path.
std::string without_dots(std::string_view path) {
  std::vector<std::string_view> kept;
  const auto parts = base::split(path.substr(1), '/');
  for (std::size_t i = 0; i < parts.size(); ++i) {
    const bool last = i + 1 == parts.size();
    if (parts[i] == "..") {
      if (!kept.empty()) kept.pop_back();
      if (last) kept.emplace_back();
    } else if (parts[i] == ".") {
      if (last) kept.emplace_back();
    } else {
      kept.push_back(parts[i]);
    }
  }
  std::string joined;
  for (const std::string_view part : kept) {
    joined += '/';
    joined += part;
  }
  return joined.empty() ? "/" : joined;
}

Status parse_authority(std::string_view text, Url& url) {
  url.authority = text;
  const base::AddressParts address = base::split_address(text);
  if (address.has_stray_bracket()) {
    const std::size_t close = text.find(']');
    if (close == std::string_view::npos) return invalid_argument("missing ']' in host");
    return invalid_argument("invalid port " + base::go_quote(text.substr(close + 1)) + " after host");
  }
  const std::string_view host = address.host;
  const std::string_view port = address.port.value_or("");
  const bool bad_byte = std::any_of(host.begin(), host.end(), [](char c) {
    return static_cast<unsigned char>(c) <= ' ' || c == 0x7f || c == '/' || c == '\\' || c == '"';
  });
  if (bad_byte) return invalid_argument("invalid character in host name");
  if (host.empty() && port.empty()) return invalid_argument("no Host in request URL");
  url.host = host.empty() ? "127.0.0.1" : host;  // ":8080" is this machine, as in Go
  url.port = url.tls ? 443 : 80;
  if (port.empty()) return {};
  url.port = base::parse_port(port).value_or(0);
  if (url.port == 0)
    return invalid_argument("invalid port " + base::go_quote(":" + std::string(port)) + " after host");
  return {};
}

}  // namespace

std::string Url::to_string() const { return (tls ? "https://" : "http://") + authority + target; }

Result<Url> parse_url(std::string_view text) {
  if (text.size() > kMaxUrl) return invalid_argument("the URL is longer than 8192 bytes");
  const base::UrlParts parts = base::split_url(text);
  if (!parts.scheme) {
    return invalid_argument("unsupported protocol scheme " +
                            base::go_quote(text.substr(0, std::min(text.find(':'), text.size()))));
  }
  const std::string scheme = base::to_lower(*parts.scheme);
  if (scheme != "http" && scheme != "https") {
    return invalid_argument("unsupported protocol scheme " + base::go_quote(scheme));
  }
  Url url;
  url.tls = scheme == "https";
  url.user_info = base::percent_decode(parts.user_info.value_or(""));
  if (Status status = parse_authority(parts.address, url); !status.ok()) return status;
  url.target = encoded_target(parts.target.substr(0, parts.target.find('#')));
  if (!url.target.starts_with('/')) url.target.insert(0, 1, '/');
  return url;
}

Result<Url> resolve_url(const Url& base, std::string_view location) {
  location = base::trim(location);
  if (location.size() > kMaxUrl) return invalid_argument("the URL is longer than 8192 bytes");
  location = location.substr(0, location.find('#'));
  const auto scheme = base::split_url(location).scheme;
  if (scheme && scheme->find_first_of("/?") == std::string_view::npos) return parse_url(location);
  if (location.starts_with("//")) return parse_url((base.tls ? "https:" : "http:") + std::string(location));
  Url url = base;
  const std::string_view base_path = std::string_view(base.target).substr(0, base.target.find('?'));
  if (location.empty()) return url;
  if (location.starts_with('?')) {
    url.target = std::string(base_path) + encoded_target(location);
    return url;
  }
  const std::string_view path = location.substr(0, location.find('?'));
  const std::string_view query = location.substr(path.size());
  std::string joined(path);
  if (!path.starts_with('/')) joined = std::string(base_path.substr(0, base_path.rfind('/') + 1)) + joined;
  url.target = encoded_target(without_dots(joined) + std::string(query));
  return url;
}

Result<std::pair<std::string, std::uint16_t>> split_host_service(std::string_view text,
                                                                 const char* protocol) {
  auto numeric = base::split_host_port(text);
  const auto service = base::split_address(text).port;
  if (numeric.ok() || !service) return numeric;
  const std::uint16_t port = env::service_port(base::to_lower(*service), protocol);
  if (port == 0) return numeric;
  text.remove_suffix(service->size());
  return base::split_host_port(std::string(text) + std::to_string(port));
}

}  // namespace discovery::health
