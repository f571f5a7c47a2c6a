#include "lib/foundation/base/url_parts.h"

#include <charconv>

namespace discovery::base {

UrlParts split_url(std::string_view text) noexcept {
  constexpr std::string_view kSchemeEnd = "://";
  UrlParts url;
  if (const std::size_t end = text.find(kSchemeEnd); end != std::string_view::npos) {
    url.scheme = text.substr(0, end);
    text.remove_prefix(end + kSchemeEnd.size());
  }
  url.after_scheme = text;
  url.address = text.substr(0, text.find_first_of("/?#"));
  url.target = text.substr(url.address.size());
  if (const std::size_t at = url.address.rfind('@'); at != std::string_view::npos) {
    url.user_info = url.address.substr(0, at);
    url.address.remove_prefix(at + 1);
  }
  return url;
}

AddressParts split_address(std::string_view text) noexcept {
  const auto in_brackets = [](std::string_view host) {
    return host.starts_with('[') && host.find(']') == host.size() - 1;
  };
  AddressParts address{.host = text};
  if (const std::size_t colon = text.rfind(':'); colon != std::string_view::npos && !in_brackets(text)) {
    address.host = text.substr(0, colon);
    address.port = text.substr(colon + 1);
  }
  address.bracketed = in_brackets(address.host);
  if (address.bracketed) address.host = address.host.substr(1, address.host.size() - 2);
  return address;
}

std::optional<std::uint16_t> parse_port(std::string_view text) noexcept {
  std::uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return port;
}

Result<std::pair<std::string, std::uint16_t>> split_host_port(std::string_view text) {
  const auto failure = [&](const char* what) {
    return invalid_argument("address " + std::string(text) + ": " + what);
  };
  const AddressParts address = split_address(text);
  if (!address.port) return failure("missing port in address");
  if (address.has_stray_bracket()) return failure("missing ']' in address");
  if (address.has_extra_colons()) return failure("too many colons in address");
  const std::uint16_t port = parse_port(*address.port).value_or(0);
  if (port == 0) return failure("invalid port");
  return std::pair(std::string(address.host.empty() ? "127.0.0.1" : address.host), port);
}

}  // namespace discovery::base
