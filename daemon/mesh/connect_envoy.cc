#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <system_error>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/http_options.h"
#include "daemon/mesh/gateway_options.h"
#include "daemon/mesh/grpc_options.h"
#include "lib/agent/config/address_template.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/posix.h"
#include "lib/foundation/os/files.h"
#include "lib/frontend/envoy/bootstrap.h"
#include "lib/net/tls/certificate.h"

namespace discovery::cli {
namespace {

/// Appends the certificates of a PEM file, and not a private key that it may also hold.
Status append_certificates(const std::string& path, std::string& pem) {
  constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----", kEnd = "-----END CERTIFICATE-----";
  const Result<std::string> text = read_file(path);
  if (!text.ok()) return text.status();
  for (std::size_t at = text->find(kBegin); at != std::string::npos; at = text->find(kBegin, at + 1)) {
    const std::size_t end = text->find(kEnd, at);
    if (end == std::string::npos) return invalid_argument(path + ": a certificate is truncated");
    const std::string certificate = text->substr(at, end + kEnd.size() - at) + '\n';
    if (const Status valid = tls::inspect_certificate(certificate).status(); !valid.ok())
      return invalid_argument(path + ": " + valid.message());
    pem += certificate;
  }
  return {};
}

Status read_authorities(const std::string& file, const std::string& directory, std::string& pem) {
  std::set<std::string> paths;
  std::error_code error;
  if (!file.empty()) {
    paths.insert(file);
  } else {
    for (std::filesystem::recursive_directory_iterator at(directory, error), end; !error && at != end;
         at.increment(error)) {
      if (at->is_regular_file(error)) paths.insert(at->path().string());
    }
  }
  if (error) return invalid_argument(directory + ": " + error.message());
  for (const std::string& path : paths) {
    if (Status status = append_certificates(path, pem); !status.ok()) return status;
  }
  return pem.empty() ? invalid_argument((file.empty() ? directory : file) + " has no PEM certificate")
                     : Status();
}

Status resolve_into(const Result<env::Endpoint>& endpoint, model::ServiceAddress& address) {
  const Result<env::Endpoint> resolved = endpoint.ok() ? resolve_endpoint(*endpoint) : endpoint;
  if (resolved.ok()) address = {resolved->address, resolved->port};
  return resolved.status();
}

Result<std::string> bootstrap_text(const envoy::BootstrapOptions& options) {
  const Result<envoy::Bootstrap> bootstrap = envoy::make_bootstrap(options);
  if (!bootstrap.ok()) return bootstrap.status();
  if (bootstrap->user_template.empty()) return lay_out(bootstrap->json, true);
  Result<std::string> text =
      config::expand_text_template(bootstrap->user_template, bootstrap->template_fields);
  if (text.ok()) text = lay_out(*text, true);
  return text.ok() ? text : invalid_argument("envoy_bootstrap_json_tpl: " + text.status().message());
}

/// Replaces this process. The bootstrap has the token, so it has no path and is not on the command line.
Status exec_envoy(const std::string& binary, const std::string& bootstrap,
                  std::vector<std::string> arguments) {
  const auto failure = [](const std::string& what) {
    return Status(Code::kUnavailable, what + ": " + std::generic_category().message(errno));
  };
  const env::UniqueFd file(os::open_anonymous_file("envoy-bootstrap", bootstrap));
  if (!file.valid() || fcntl(file.get(), F_SETFD, 0) != 0)  // Envoy inherits it
    return failure("Cannot pass the bootstrap to Envoy");
  const auto add_unless = [&](const char* option, std::initializer_list<std::string_view> conflicts) {
    for (const std::string& argument : arguments) {
      const std::string name = argument.substr(0, argument.find_first_of("= "));
      if (name == option || std::find(conflicts.begin(), conflicts.end(), name) != conflicts.end())
        return false;
    }
    arguments.emplace_back(option);
    return true;
  };
  add_unless("--disable-hot-restart",
             {"--restart-epoch", "--hot-restart-version", "--parent-shutdown-time-s"});
  add_unless("--reject-unknown-dynamic-fields", {"--ignore-unknown-dynamic-fields"});
  // Pooled connections keep their intentions until they are drained, which by default takes up to 10 minutes.
  if (add_unless("--drain-strategy", {"--restart-epoch"})) arguments.emplace_back("immediate");
  arguments.insert(arguments.begin(), {binary, "--config-path", "/dev/fd/" + std::to_string(file.get())});
  std::vector<char*> pointers(arguments.size() + 1);
  std::transform(arguments.begin(), arguments.end(), pointers.begin(),
                 [](std::string& each) { return each.data(); });
  execvp(binary.c_str(), pointers.data());
  return failure("Cannot run " + base::go_quote(binary) +
                 " (install Envoy, set -envoy-binary, or use `connect proxy`)");
}

class ConnectEnvoy final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd connect envoy [options] [-- ENVOY_OPTIONS]\n"
           "\n"
           "  Runs Envoy as a sidecar or gateway that the local agent configures. The token needs\n"
           "  service:write on the sidecar's service, or on the gateway.\n"
           "\n"
           "      $ discoveryd connect envoy -sidecar-for web -- --log-level debug\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"admin-access-log-path", "path",
               "Access log of the admin interface, unless proxy-defaults enable access logs."},
              options_.admin_log_path);
    flags.add({"admin-bind", "host:port",
               "Address of Envoy's admin interface, which has no authentication. Default: 127.0.0.1:19000."},
              admin_);
    flags.add({"bootstrap", "", "Print the bootstrap, which contains the token, instead of running Envoy."},
              print_);
    flags.add({"enable-config-gen-logging", "", "Log which proxy and gRPC address were found."}, verbose_);
    flags.add({"envoy-binary", "path", "Path of the Envoy binary. Default: envoy on the PATH."}, binary_);
    flags.add({"envoy-ready-bind-address", "ip", "Address that serves /ready."}, ready_address_);
    flags.add({"envoy-ready-bind-port", "port", "Port that serves /ready."}, ready_port_);
    const auto accept = [](const std::string&) { return Status(); };
    flags.add({"envoy-version", "version", "Ignored: the configuration is the same for all versions."}, false,
              accept);
    flags.add({"ignore-envoy-compatibility", "", "Ignored: there is no maximum Envoy version."}, true,
              accept);
    flags.add({"no-central-config", "", "Ignore the bootstrap settings in the proxy's config."}, no_config_);
    flags.add({"omit-deprecated-tags", "", "Omit the metric labels of Consul before 1.9."},
              options_.omit_deprecated_tags);
    flags.add({"prometheus-backend-port", "port", "Serve the metrics of this port instead of Envoy's."},
              options_.prometheus_backend_port);
    flags.add({"prometheus-ca-file", "path", "CA for TLS on the metrics listener."}, prometheus_ca_file_);
    flags.add({"prometheus-ca-path", "path", "Directory of CAs for the metrics listener."},
              prometheus_ca_path_);
    flags.add({"prometheus-cert-file", "path", "Certificate of the metrics listener."},
              options_.prometheus_tls.cert_file);
    flags.add({"prometheus-key-file", "path", "Private key of the metrics listener."},
              options_.prometheus_tls.key_file);
    flags.add({"prometheus-scrape-path", "path", "Default: /metrics."}, options_.prometheus_path);
    flags.add({"proxy-id", "id", "Service ID of the proxy. Default: $CONNECT_PROXY_ID."}, proxy_id_);
    flags.add({"sidecar-for", "id", "ID of the service whose sidecar to run. Default: $CONNECT_SIDECAR_FOR."},
              sidecar_for_);
    flags.add({"node-name", "name", "With -proxy-id: the node of a proxy that is only in the catalog."},
              options_.node_name);
    gateway_.declare(flags);
    grpc_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (Status status = read_flags(context); !status.ok()) return fail(context, status.message());
    if (Status status = ask_agent(context); !status.ok()) return fail(context, status.message());
    const Result<std::string> bootstrap = bootstrap_text(options_);
    if (!bootstrap.ok()) return fail(context, bootstrap.status().message());
    if (!print_) return fail(context, exec_envoy(binary_, *bootstrap, args).message());
    context.out << *bootstrap << '\n';
    return kExitSuccess;
  }

 private:
  Status read_flags(const Context& context) {
    if (Status status = gateway_.validate(); !status.ok()) return status;
    if (gateway_.wanted() && !sidecar_for_.empty())
      return invalid_argument("Specify either -sidecar-for or -gateway");
    if (proxy_id_.empty() && sidecar_for_.empty()) {
      proxy_id_ = context.env("CONNECT_PROXY_ID").value_or("");
      sidecar_for_ = context.env("CONNECT_SIDECAR_FOR").value_or("");
    }
    if (proxy_id_.empty() && !options_.node_name.empty())
      return invalid_argument("-node-name needs -proxy-id");
    if (proxy_id_.empty() && sidecar_for_.empty() && !gateway_.wanted())
      return invalid_argument("One of -sidecar-for, -proxy-id and -gateway is required");
    if (ready_address_.empty() != (ready_port_ == 0))
      return invalid_argument("Specify both -envoy-ready-bind-address and -envoy-ready-bind-port");
    options_.ready =
        ready_port_ != 0 ? model::ServiceAddress{ready_address_, ready_port_} : gateway_.ready_address();
    options_.use_proxy_config = !no_config_;
    options_.environment = context.env;
    if (Status status = resolve_into(parse_bind_address("-admin-bind", admin_), options_.admin); !status.ok())
      return status;

    envoy::BootstrapOptions::Tls& metrics = options_.prometheus_tls;
    const bool no_ca = prometheus_ca_file_.empty() && prometheus_ca_path_.empty();
    if (no_ca != metrics.cert_file.empty() || no_ca != metrics.key_file.empty())
      return invalid_argument("TLS for metrics needs -prometheus-cert-file, -prometheus-key-file and a CA");
    return no_ca ? Status() : read_authorities(prometheus_ca_file_, prometheus_ca_path_, metrics.ca_pem);
  }

  /// A printed bootstrap may be used in another directory or container, as by Nomad. So a relative socket
  /// path stays relative, and the certificate for the HTTP API, which Envoy may not see, is left out.
  Status use_target(Context& context, const GrpcTarget& target) {
    options_.token = target.token;
    options_.agent = {target.socket, 0};
    if (target.socket.empty()) {
      if (Status status = resolve_into(target.endpoint, options_.agent); !status.ok()) return status;
    }
    if (!target.tls) return {};
    if (target.own_certificate || !print_) {
      options_.agent_tls = {{}, target.client_cert, target.client_key};
    } else if (!target.client_cert.empty()) {
      warn(context,
           "the bootstrap has no client certificate; with tls.grpc.verify_incoming, "
           "add -grpc-client-cert and -grpc-client-key");
    }
    options_.agent_name = target.server_name;
    return read_authorities(target.ca_file, target.ca_path, options_.agent_tls.ca_pem);
  }

  /// Registers a gateway only after the other settings are known to be valid.
  Status ask_agent(Context& context) {
    const Result<ApiClientConfig> http = http_.resolve(context.env);
    Result<ApiClient> client = http.ok() ? ApiClient::create(*http) : http.status();
    if (!client.ok()) return client.status();
    const Result<GrpcTarget> target = grpc_.resolve(context, *client, *http);
    if (!target.ok()) return target.status();
    if (Status status = use_target(context, *target); !status.ok()) return status;
    const Result<LocalProxy> proxy =
        gateway_.wanted() && options_.node_name.empty() ? gateway_.find(*client, proxy_id_)
        : proxy_id_.empty()                             ? sidecar_for(*client, sidecar_for_)
                                                        : proxy_by_id(*client, proxy_id_, options_.node_name);
    if (!proxy.ok()) return proxy.status();
    options_.service = proxy->service;
    options_.datacenter = proxy->datacenter;
    if (verbose_)
      context.err << "Proxy " << proxy->service.id.view() << " uses xDS at "
                  << (target->socket.empty() ? target->endpoint.to_string() : "unix://" + target->socket)
                  << '\n';
    return {};
  }

  HttpOptions http_;
  GrpcOptions grpc_;
  GatewayOptions gateway_;
  envoy::BootstrapOptions options_;
  std::string proxy_id_, sidecar_for_, admin_ = "127.0.0.1:19000", binary_ = "envoy";
  std::string prometheus_ca_file_, prometheus_ca_path_, ready_address_;
  int ready_port_ = 0;
  bool print_ = false, verbose_ = false, no_config_ = false;
};

}  // namespace

std::unique_ptr<Command> make_connect_envoy() { return std::make_unique<ConnectEnvoy>(); }

}  // namespace discovery::cli
