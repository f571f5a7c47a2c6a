#include "daemon/cli/http_options.h"

#include <utility>

#include "daemon/cli/data_source.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/base/user_text.h"

namespace discovery::cli {
namespace {

constexpr std::string_view kDefaultAddress = "127.0.0.1:8500";

/// The flag's value if it was given, else the variable's, else nothing.
std::string first_of(const std::string& flag, const Environment& env, const char* variable) {
  return flag.empty() ? env(variable).value_or("") : flag;
}

/// A boolean variable; `fallback` if it is not set or empty.
Result<bool> bool_of(const Environment& env, const char* variable, bool fallback) {
  const std::string text = env(variable).value_or("");
  if (text.empty()) return fallback;
  Result<bool> value = parse_bool(text);
  if (!value.ok())
    return invalid_argument(std::string("could not parse ") + variable + ": " + base::go_quote(text));
  return value;
}

/// Splits "host:port", "[v6]:port" or "host" (the scheme's usual port).
Status parse_host_port(std::string_view text, ApiClientConfig& config) {
  Status malformed = invalid_argument("invalid address " + base::go_quote(text));
  const base::AddressParts address = base::split_address(text);
  if (address.has_stray_bracket() || address.has_extra_colons()) return malformed;
  const std::string_view host = address.host;
  const std::string_view port = address.port.value_or("");
  int number = config.tls ? 443 : 80;
  if (!port.empty()) number = base::parse_port(port).value_or(0);
  if (number == 0) return malformed;
  // A name with white space or control characters would end up in the Host header.
  for (const char c : host) {
    if (static_cast<unsigned char>(c) <= 0x20 || static_cast<unsigned char>(c) == 0x7F) return malformed;
  }
  config.host = host.empty() ? "127.0.0.1" : std::string(host);
  config.port = number;
  return {};
}

Status parse_address(std::string_view address, ApiClientConfig& config) {
  if (const base::UrlParts url = base::split_url(address); url.scheme) {
    const std::string_view scheme = *url.scheme;
    address = url.after_scheme;
    if (scheme == "unix") {
      config.unix_socket = address;
      return address.empty() ? invalid_argument("missing path of the unix socket") : Status();
    }
    if (scheme == "https") {
      config.tls = true;
    } else if (scheme != "http") {  // "http" does not turn off what CONSUL_HTTP_SSL has turned on
      return invalid_argument("Unknown protocol scheme: " + std::string(scheme));
    }
  }
  const std::size_t slash = address.find('/');
  if (slash != std::string_view::npos) {
    std::string_view path = address.substr(slash);
    while (path.ends_with('/')) path.remove_suffix(1);
    config.base_path = escape_path(path);
    address = address.substr(0, slash);
  }
  return parse_host_port(address, config);
}

Status choose_proxy(const Environment& env, ApiClientConfig& config) {
  if (!config.unix_socket.empty()) return {};
  KeyValues values;  // owns what the callback returns
  const http1::ProxySettings settings = http1::read_proxy_settings(
      [&](const char* name) { return (values[name] = env(name).value_or("")).c_str(); });
  const auto proxy =
      http1::select_proxy(settings, config.tls, config.host, static_cast<std::uint16_t>(config.port));
  if (proxy.ok()) config.proxy = *proxy;
  return proxy.status();
}

void add_if_set(Query& query, const char* name, const std::string& value) {
  if (!value.empty()) query.emplace_back(name, value);
}

}  // namespace

void HttpOptions::declare(FlagSet& flags) {
  constexpr FlagGroup kGroup = FlagGroup::kHttpApi;
  flags.add(
      {"http-addr", "address",
       "Address of the agent's HTTP API: host:port, an http:// or https:// URL, or unix:// and a socket "
       "path. Also CONSUL_HTTP_ADDR; CONSUL_HTTP_SSL=true selects https. Default: http://127.0.0.1:8500.",
       kGroup},
      address_);
  flags.add(
      {"token", "token",
       "ACL token for the request. Also CONSUL_HTTP_TOKEN. Default: the agent's default token.", kGroup},
      token_);
  flags.add({"token-file", "path",
             "File that contains the ACL token; overrides -token. Also CONSUL_HTTP_TOKEN_FILE.", kGroup},
            token_file_);
  flags.add(
      {"ca-file", "path", "File of CA certificates for verifying the server. Also CONSUL_CACERT.", kGroup},
      ca_file_);
  flags.add({"ca-path", "path", "Directory of CA certificates for verifying the server. Also CONSUL_CAPATH.",
             kGroup},
            ca_path_);
  flags.add({"client-cert", "path", "Client certificate for TLS. Also CONSUL_CLIENT_CERT.", kGroup},
            client_cert_);
  flags.add({"client-key", "path", "Key of the client certificate. Also CONSUL_CLIENT_KEY.", kGroup},
            client_key_);
  flags.add(
      {"tls-server-name", "name",
       "Name to expect in the server's certificate. Also CONSUL_TLS_SERVER_NAME. Default: the host.", kGroup},
      tls_server_name_);
  flags.add({"datacenter", "name", "Datacenter to query. Default: the agent's.", kGroup}, datacenter_);
  flags.add({"stale", "", "Allow any server to answer a read, possibly with stale data.", kGroup}, stale_);
  flags.add({"namespace", "name", "Namespace to query, if the server has namespaces. Also CONSUL_NAMESPACE.",
             kGroup},
            namespace_);
  flags.add({"partition", "name",
             "Admin partition to query, if the server has partitions. Also CONSUL_PARTITION.", kGroup},
            partition_);
}

Result<std::string> HttpOptions::resolve_token(const Environment& env) const {
  // A flag beats the environment, and beside each other the file beats the literal token.
  const bool by_flag = !token_file_.empty() || !token_.empty();
  const std::string path = by_flag ? token_file_ : env("CONSUL_HTTP_TOKEN_FILE").value_or("");
  if (!path.empty()) {
    const Result<std::string> text = base::decode_token_file(path, read_bytes(path));
    if (!text.ok())
      return invalid_argument("Error loading token file: " + std::string(text.status().message()));
    if (!text->empty()) return *text;
  }
  return first_of(token_, env, "CONSUL_HTTP_TOKEN");
}

Result<ApiClientConfig> HttpOptions::resolve(const Environment& env) const {
  ApiClientConfig config;
  const Result<bool> tls = bool_of(env, "CONSUL_HTTP_SSL", false);
  if (!tls.ok()) return tls.status();
  config.tls = *tls;
  const Result<bool> verify = bool_of(env, "CONSUL_HTTP_SSL_VERIFY", true);
  if (!verify.ok()) return verify.status();
  config.tls_verify = *verify;

  const std::string address = first_of(address_, env, "CONSUL_HTTP_ADDR");
  const Status parsed = parse_address(address.empty() ? kDefaultAddress : address, config);
  if (!parsed.ok()) return parsed;
  if (Status status = choose_proxy(env, config); !status.ok()) return status;

  Result<std::string> token = resolve_token(env);
  if (!token.ok()) return token.status();
  config.token = *std::move(token);
  if (const std::string auth = env("CONSUL_HTTP_AUTH").value_or(""); !auth.empty()) {
    const std::size_t colon = auth.find(':');
    config.username = auth.substr(0, colon);
    if (colon != std::string::npos) config.password = auth.substr(colon + 1);
  }
  config.ca_file = first_of(ca_file_, env, "CONSUL_CACERT");
  config.ca_path = first_of(ca_path_, env, "CONSUL_CAPATH");
  config.client_cert = first_of(client_cert_, env, "CONSUL_CLIENT_CERT");
  config.client_key = first_of(client_key_, env, "CONSUL_CLIENT_KEY");
  config.tls_server_name = first_of(tls_server_name_, env, "CONSUL_TLS_SERVER_NAME");
  add_if_set(config.query, "dc", datacenter_);
  add_if_set(config.query, "ns", first_of(namespace_, env, "CONSUL_NAMESPACE"));
  add_if_set(config.query, "partition", first_of(partition_, env, "CONSUL_PARTITION"));
  config.stale = stale_;
  return config;
}

Result<ApiClient> HttpOptions::connect(const Environment& env) const {
  Result<ApiClientConfig> config = resolve(env);
  Result<ApiClient> client = config.ok() ? ApiClient::create(*std::move(config)) : config.status();
  if (client.ok()) return client;
  return Status(client.status().code(),
                "Error connecting to Consul agent: " + std::string(client.status().message()));
}

}  // namespace discovery::cli
