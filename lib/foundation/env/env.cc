#include "lib/foundation/env/env.h"

#include <string>
#include <string_view>

#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/url_parts.h"

namespace discovery::env {

std::string Endpoint::to_string() const {
  if (is_unix()) return "unix://" + address;
  const std::string number = std::to_string(port);
  if (address.find(':') != std::string::npos) return "[" + address + "]:" + number;
  return address + ":" + number;
}

std::optional<Endpoint> Endpoint::parse(std::string_view text, std::uint16_t default_port) {
  base::AddressParts address = base::split_address(text);
  if (address.has_extra_colons()) address = {.host = text};
  const std::optional<std::uint16_t> port = address.port ? base::parse_port(*address.port) : default_port;
  if (!port || !base::is_ip_address(address.host)) return std::nullopt;
  return Endpoint{std::string(address.host), *port};
}

}  // namespace discovery::env
