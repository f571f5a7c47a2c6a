#include "daemon/mesh/grpc_options.h"

#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <filesystem>
#include <memory>

#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"

namespace discovery::cli {
namespace {

constexpr int kForbiddenStatus = 403;

/// A gRPC address, and whether a Unix socket at it speaks TLS.
struct GrpcAddress {
  std::string text;
  bool secure_socket = false;
};

/// The first socket in a list of /v1/agent/self's DebugConfig; empty if the list also has a TCP address.
std::string only_socket(const rapidjson::Value& self, const char* list) {
  const rapidjson::Value* const config = find_member(self, "DebugConfig");
  const rapidjson::Value* const listeners = config != nullptr ? find_member(*config, list) : nullptr;
  if (listeners == nullptr || !listeners->IsArray() || listeners->Empty()) return {};
  for (const rapidjson::Value& listener : listeners->GetArray()) {
    if (!listener.IsString() || !std::string_view(listener.GetString()).starts_with("unix://")) return {};
  }
  return listeners->Begin()->GetString();
}

/// Prefers TLS if there is a CA to verify it with.
Result<GrpcAddress> discover_grpc_address(Context& context, ApiClient& client, const ApiClientConfig& http,
                                          bool has_ca) {
  const auto on_port = [&](std::uint64_t port) {
    return env::Endpoint{http.host, static_cast<std::uint16_t>(port)}.to_string();
  };
  const Result<ApiResponse> response = client.send({.path = "/v1/agent/self"});
  if (!response.ok()) return response.status();
  if (response->status == kForbiddenStatus) {
    const std::string usual = http.tls && has_ca ? "https://" + on_port(8503) : on_port(8502);
    warn(context,
         "the token lacks agent:read to look up the gRPC port; using " + usual + " (see -grpc-addr)");
    return GrpcAddress{usual};
  }
  if (response->status != kOk) return unexpected_response(*response);
  const Result<rapidjson::Document> self = parse_reply(response->body);
  if (!self.ok()) return self.status();
  const rapidjson::Value* const xds = find_member(*self, "xDS");
  const rapidjson::Value* const ports = xds != nullptr ? find_member(*xds, "Ports") : nullptr;
  const std::uint64_t secure = ports != nullptr ? number_of(*ports, "TLS") : 0;
  const std::uint64_t plain = ports != nullptr ? number_of(*ports, "Plaintext") : 0;
  if (secure == 0 && plain == 0)
    return Status(Code::kFailedPrecondition,
                  "The agent has no gRPC port; set ports.grpc or ports.grpc_tls in its configuration");
  const bool tls = secure != 0 && (has_ca || plain == 0);
  const std::string socket = only_socket(*self, tls ? "GRPCTLSAddrs" : "GRPCAddrs");
  if (socket.empty()) return GrpcAddress{tls ? "https://" + on_port(secure) : on_port(plain)};
  if (std::error_code ignored; !std::filesystem::exists(base::split_url(socket).after_scheme, ignored))
    warn(context, "the agent serves gRPC only at " + socket + ", which is not visible here (see -grpc-addr)");
  return GrpcAddress{socket, tls};
}

/// Sets the address of `target`, and whether it uses TLS.
Status apply_grpc_address(const GrpcAddress& address, GrpcTarget& target) {
  const base::UrlParts url = base::split_url(address.text);
  const std::string scheme = base::to_lower(url.scheme.value_or("http"));
  const std::string_view rest = url.after_scheme;
  if (scheme == "unix") {
    target.socket = rest;
    target.tls = address.secure_socket;
    return rest.empty() ? invalid_argument("-grpc-addr: the path of the socket is missing") : Status();
  }
  if (scheme != "http" && scheme != "https")
    return invalid_argument("-grpc-addr: unsupported scheme " + base::go_quote(scheme));
  const Result<env::Endpoint> endpoint = parse_host_port("-grpc-addr", rest);
  if (endpoint.ok()) target.endpoint = *endpoint;
  target.tls = scheme == "https";
  return endpoint.status();
}

/// A bootstrap file may be used from another directory.
void make_absolute(std::string& path) {
  std::error_code failure;
  const std::filesystem::path absolute = std::filesystem::absolute(path, failure);
  if (!path.empty() && !failure) path = absolute.string();
}

}  // namespace

void GrpcOptions::declare(FlagSet& flags) {
  flags.add({"grpc-addr", "address",
             "The agent's gRPC port: host:port, https://host:port or unix://path. Default: "
             "$CONSUL_GRPC_ADDR, or what the agent reports."},
            address_);
  flags.add({"grpc-ca-file", "path",
             "CA for the gRPC port. Default: $CONSUL_GRPC_CACERT, or -ca-file unless the address is a Unix "
             "socket."},
            ca_file_);
  flags.add({"grpc-ca-path", "path",
             "Directory of CAs for the gRPC port. Default: $CONSUL_GRPC_CAPATH, or -ca-path."},
            ca_path_);
  flags.add(
      {"grpc-client-cert", "path", "Client certificate for the gRPC port; the bootstrap names this file."},
      client_cert_);
  flags.add({"grpc-client-key", "path", "Key of that certificate; the bootstrap names this file."},
            client_key_);
}

Result<GrpcTarget> GrpcOptions::resolve(Context& context, ApiClient& client,
                                        const ApiClientConfig& http) const {
  const auto setting = [&](const std::string& flag, const char* variable) {
    return flag.empty() ? context.env(variable).value_or("") : flag;
  };
  GrpcTarget target{.ca_file = setting(ca_file_, "CONSUL_GRPC_CACERT"),
                    .ca_path = setting(ca_path_, "CONSUL_GRPC_CAPATH"),
                    .server_name = http.tls_server_name,
                    .token = http.token};
  const bool own_ca = !target.ca_file.empty() || !target.ca_path.empty();
  if (!own_ca) {
    target.ca_file = http.ca_file;
    target.ca_path = http.ca_path;
  }
  const bool has_ca = !target.ca_file.empty() || !target.ca_path.empty();
  if (client_cert_.empty() != client_key_.empty())
    return invalid_argument("Specify both -grpc-client-cert and -grpc-client-key");
  target.own_certificate = !client_cert_.empty();
  target.client_cert = target.own_certificate ? client_cert_ : http.client_cert;
  target.client_key = target.own_certificate ? client_key_ : http.client_key;

  Result<GrpcAddress> address = GrpcAddress{setting(address_, "CONSUL_GRPC_ADDR"), own_ca};
  if (address->text.empty()) address = discover_grpc_address(context, client, http, has_ca);
  if (Status status = address.ok() ? apply_grpc_address(*address, target) : address.status(); !status.ok())
    return status;
  if (target.own_certificate && !target.tls)
    return invalid_argument("-grpc-client-cert needs a gRPC address with TLS");
  if (target.tls && !has_ca)
    return invalid_argument("The gRPC port uses TLS; name its CA with -grpc-ca-file or CONSUL_GRPC_CACERT");
  for (std::string* path : {&target.ca_file, &target.client_cert, &target.client_key}) make_absolute(*path);
  return target;
}

Result<env::Endpoint> parse_host_port(std::string_view flag, std::string_view text) {
  const auto parts = base::split_host_port(text);
  if (!parts.ok()) return invalid_argument(std::string(flag) + ": " + parts.status().message());
  return env::Endpoint{parts->first, parts->second};
}

Result<env::Endpoint> parse_bind_address(std::string_view flag, const std::string& text) {
  const bool any_port = text.ends_with(":0");
  Result<env::Endpoint> endpoint = parse_host_port(flag, any_port ? text + "1" : text);
  if (endpoint.ok() && any_port) endpoint->port = 0;
  return endpoint;
}

Result<env::Endpoint> resolve_endpoint(env::Endpoint endpoint) {
  if (endpoint.is_unix()) return endpoint;
  addrinfo* found = nullptr;
  int error = getaddrinfo(endpoint.address.empty() ? "127.0.0.1" : endpoint.address.c_str(), nullptr, nullptr,
                          &found);
  std::array<char, NI_MAXHOST> text{};
  if (error == 0) {
    const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
    const addrinfo* chosen = found;
    while (chosen != nullptr && chosen->ai_family != AF_INET) chosen = chosen->ai_next;
    if (chosen == nullptr) chosen = owner.get();
    error = getnameinfo(chosen->ai_addr, chosen->ai_addrlen, text.data(), text.size(), nullptr, 0,
                        NI_NUMERICHOST);
  }
  if (error != 0)
    return Status(Code::kNotFound,
                  "Cannot resolve " + base::go_quote(endpoint.address) + ": " + gai_strerror(error));
  endpoint.address = text.data();
  return endpoint;
}

}  // namespace discovery::cli
