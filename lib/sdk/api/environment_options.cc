// Reads DISCOVERY_URL and the CONSUL_* variables into options.

#include <string>
#include <utility>

#include <discovery/agent_options.h>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/sdk/api/direct_backend.h"

namespace discovery::inline v0 {

Result<AgentOptions> options_from_environment(const std::function<const char*(const char*)>& lookup,
                                              AgentOptions options) {
  const auto variable = [&](const char* name) {
    const char* const value = lookup(name);
    return std::string(value == nullptr ? "" : value);
  };
  const std::string selected = variable("DISCOVERY_URL");
  if (!selected.empty()) {
    options.mode = Mode::kRemote;
    options.remote_urls = {selected};
    // Consul's token and certificates are not meant for another kind of server.
    if (api::uses_direct_backend(options)) return options;
  }
  for (const char* name : {"CONSUL_HTTP_AUTH", "CONSUL_NAMESPACE", "CONSUL_PARTITION"}) {
    if (const std::string value = variable(name); !value.empty() && value != "default")
      return invalid_argument(std::string(name) + " is not supported");
  }

  bool https = false, verify = !options.tls.skip_verify;
  for (const auto& [name, flag] :
       {std::pair("CONSUL_HTTP_SSL", &https), {"CONSUL_HTTP_SSL_VERIFY", &verify}}) {
    const std::string value = variable(name);
    if (value.empty()) continue;
    const Result<bool> parsed = base::parse_go_bool(value);
    if (!parsed.ok()) return invalid_argument(std::string(name) + " must be true or false, not " + value);
    *flag = *parsed;
  }
  options.tls.skip_verify = !verify;

  if (const std::string address = variable("CONSUL_HTTP_ADDR"); !address.empty() && selected.empty())
    options.remote_urls = {base::split_url(address).scheme ? address : "http://" + address};
  for (std::string& url : options.remote_urls) {
    // Otherwise the scheme of the caller's own "host:port" follows AgentOptions::tls.
    if (https && !base::split_url(url).scheme) url.insert(0, "http://");
    if (https && url.starts_with("http://")) url.insert(url.find(':'), "s");
    if (https && url.starts_with("unix://")) url.insert(0, "https+");
  }

  if (!variable("CONSUL_HTTP_TOKEN").empty()) options.token_file.clear();
  const std::pair<const char*, std::string*> strings[] = {
      {"CONSUL_HTTP_TOKEN", &options.token},
      {"CONSUL_HTTP_TOKEN_FILE", &options.token_file},
      {"CONSUL_CACERT", &options.tls.ca_file},
      {"CONSUL_CAPATH", &options.tls.ca_path},
      {"CONSUL_CLIENT_CERT", &options.tls.cert_file},
      {"CONSUL_CLIENT_KEY", &options.tls.key_file},
      {"CONSUL_TLS_SERVER_NAME", &options.tls.server_name}};
  for (const auto& [name, option] : strings) {
    if (std::string value = variable(name); !value.empty()) *option = std::move(value);
  }
  return options;
}

}  // namespace discovery::inline v0
