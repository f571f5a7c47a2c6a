#include "daemon/mesh/grpc_options.h"

#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <filesystem>
#include <memory>

#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"
#include "lib/net/dial/url.h"

namespace discovery::cli {
namespace {

constexpr int kForbiddenStatus = 403;

/// Prefers TLS if there is a CA to verify it with.
Result<std::string> discover_grpc_address(Context& context, ApiClient& client, const ApiClientConfig& http,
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
    return usual;
  }
  if (response->status != kOk) return unexpected_response(*response);
  const Result<rapidjson::Document> self = parse_reply(response->body);
  if (!self.ok()) return self.status();
  const rapidjson::Value* const xds = find_member(*self, "xDS");
  const rapidjson::Value* const ports = xds != nullptr ? find_member(*xds, "Ports") : nullptr;
  const std::uint64_t secure = ports != nullptr ? number_of(*ports, "TLS") : 0;
  const std::uint64_t plain = ports != nullptr ? number_of(*ports, "Plaintext") : 0;
  if (secure != 0 && (has_ca || plain == 0)) return "https://" + on_port(secure);
  if (plain != 0) return on_port(plain);
  return Status(Code::kFailedPrecondition,
                "The agent has no gRPC port; set ports.grpc or ports.grpc_tls in its configuration");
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
             "The agent's gRPC port: host:port, https://host:port or unix://path. Default: CONSUL_GRPC_ADDR, "
             "or what the agent reports."},
            address_);
  flags.add({"grpc-ca-file", "path", "CA for the gRPC port. Default: CONSUL_GRPC_CACERT, or -ca-file."},
            ca_file_);
  flags.add({"grpc-ca-path", "path",
             "Directory of CAs for the gRPC port. Default: CONSUL_GRPC_CAPATH, or -ca-path."},
            ca_path_);
}

Result<GrpcTarget> GrpcOptions::resolve(Context& context, ApiClient& client,
                                        const ApiClientConfig& http) const {
  const auto setting = [&](const std::string& flag, const char* variable) {
    return flag.empty() ? context.env(variable).value_or("") : flag;
  };
  GrpcTarget target{.ca_file = setting(ca_file_, "CONSUL_GRPC_CACERT"),
                    .ca_path = setting(ca_path_, "CONSUL_GRPC_CAPATH"),
                    .client_cert = http.client_cert,
                    .client_key = http.client_key,
                    .server_name = http.tls_server_name,
                    .token = http.token};
  const bool own_ca = !target.ca_file.empty() || !target.ca_path.empty();
  if (!own_ca) {
    target.ca_file = http.ca_file;
    target.ca_path = http.ca_path;
  }
  const bool has_ca = !target.ca_file.empty() || !target.ca_path.empty();
  Result<std::string> address = setting(address_, "CONSUL_GRPC_ADDR");
  if (address->empty()) address = discover_grpc_address(context, client, http, has_ca);
  if (!address.ok()) return address.status();

  const std::size_t separator = address->find("://");
  const std::string scheme =
      separator == std::string::npos ? "http" : base::to_lower(address->substr(0, separator));
  if (separator != std::string::npos) address->erase(0, separator + 3);
  if (scheme == "unix") {
    make_absolute(target.endpoint.address = *address);
    target.tls = own_ca;
  } else if (scheme == "http" || scheme == "https") {
    const Result<env::Endpoint> endpoint = parse_host_port("-grpc-addr", *address);
    if (!endpoint.ok()) return endpoint.status();
    target.endpoint = *endpoint;
    target.tls = scheme == "https";
  } else {
    return invalid_argument("-grpc-addr: unsupported scheme " + base::go_quote(scheme));
  }
  if (target.tls && !has_ca)
    return invalid_argument("The gRPC port uses TLS; name its CA with -grpc-ca-file or CONSUL_GRPC_CACERT");
  for (std::string* path : {&target.ca_file, &target.client_cert, &target.client_key}) make_absolute(*path);
  return target;
}

Result<env::Endpoint> parse_host_port(std::string_view flag, std::string_view text) {
  const auto parts = health::split_host_port(text);
  if (!parts.ok()) return invalid_argument(std::string(flag) + ": " + parts.status().message());
  return env::Endpoint{parts->first, parts->second};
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
