#include "lib/agent/remote/server_url.h"

#include <string>
#include <utility>

#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/env/socket_files.h"
#include "lib/net/dial/url.h"

namespace discovery::remote {

bool ServerUrl::has_name() const { return !host.empty() && !base::is_ip_address(host); }

Result<ServerUrl> parse_server_url(std::string_view text) {
  constexpr std::string_view kUnix = "unix://", kSecureUnix = "https+unix://";
  ServerUrl url;
  url.text = text;
  if (text.starts_with(kUnix) || text.starts_with(kSecureUnix)) {
    if (Status supported = env::check_unix_socket_support(); !supported.ok()) return supported;
    url.tls = text.starts_with(kSecureUnix);
    url.socket = text.substr((url.tls ? kSecureUnix : kUnix).size());
    url.authority = "localhost";
    if (!url.socket.starts_with('/')) {
      return invalid_argument("the path of a socket must be absolute, as in unix:///run/consul.sock: " +
                              url.text);
    }
    return url;
  }
  Result<health::Url> parsed = health::parse_url(text);
  if (!parsed.ok()) return invalid_argument(url.text + ": " + std::string(parsed.status().message()));
  if (!parsed->user_info.empty()) return invalid_argument("an agent's URL must not contain a user name");
  if (parsed->target.find('?') != std::string::npos) {
    return invalid_argument("an agent's URL must not contain a query: " + url.text);
  }
  url.tls = parsed->tls;
  url.host = std::move(parsed->host);
  url.port = parsed->port;
  url.authority = std::move(parsed->authority);
  url.prefix = std::move(parsed->target);
  while (url.prefix.ends_with('/')) url.prefix.pop_back();
  return url;
}

}  // namespace discovery::remote
