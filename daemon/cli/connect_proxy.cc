
#include <csignal>
#include <filesystem>
#include <optional>
#include <thread>
#include <utility>

#include "daemon/agent/console_log.h"
#include "daemon/agent/main_loop.h"
#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/mesh/proxy_lookup.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/foundation/os/process.h"
#include "lib/frontend/proxy/flag_service.h"
#include "lib/frontend/proxy/self_registration.h"
#include "lib/frontend/proxy/sidecar.h"

namespace discovery::cli {
namespace {

Result<remote::Options> proxy_link_options(const ApiClientConfig& http) {
  if (!http.username.empty())
    return invalid_argument("CONSUL_HTTP_AUTH is not supported by the built-in proxy");
  remote::Options options{.token = http.token,
                          .tls = {.verify = http.tls_verify,
                                  .ca_file = http.ca_file,
                                  .ca_path = http.ca_path,
                                  .cert_file = http.client_cert,
                                  .key_file = http.client_key},
                          .tls_server_name = http.tls_server_name,
                          .limits = {.max_retry = std::chrono::seconds(2)}};
  const env::Endpoint agent{http.host, static_cast<std::uint16_t>(http.port)};
  options.urls = {(http.tls ? "https://" : "http://") + agent.to_string() + http.base_path};
  if (std::error_code ignored; !http.unix_socket.empty())
    options.urls = {(http.tls ? "https+unix://" : "unix://") +
                    std::filesystem::absolute(http.unix_socket, ignored).string()};
  for (const auto& [name, value] : http.query) {
    if (name == "dc") {
      options.datacenter = value;
    } else if (value != "default") {
      return invalid_argument("namespaces and partitions are not supported: " + base::go_quote(value));
    }
  }
  return options;
}

class ConnectProxyCommand final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd connect proxy [options]\n"
           "\n"
           "  Runs the built-in TCP proxy of the service mesh until it is interrupted. Its token needs\n"
           "  service:write on the service that it represents.\n"
           "\n"
           "  As the sidecar that is registered for the instance web-1:\n"
           "\n"
           "      $ discoveryd connect proxy -sidecar-for web-1\n"
           "\n"
           "  Without a registration, to reach db as web on local port 9191:\n"
           "\n"
           "      $ discoveryd connect proxy -service web -upstream db:9191\n";
  }

  void declare(FlagSet& flags) override {
    flags.add(
        {"sidecar-for", "id", "Run the sidecar of this service instance. Default: $CONNECT_SIDECAR_FOR."},
        sidecar_for_);
    flags.add(
        {"proxy-id", "id", "Run the proxy that is registered with this ID. Default: $CONNECT_PROXY_ID."},
        proxy_id_);
    flags.add({"service", "name", "Represent this service, configured by flags."}, manual_.service);
    flags.add({"upstream", "name:[host:]port",
               "Make a service available on a local port; NAME.query is a prepared query. Repeatable."},
              manual_.upstreams);
    flags.add({"listen", "[host]:port", "Address on which to accept mesh connections. Needs -service-addr."},
              manual_.listen);
    flags.add({"service-addr", "host:port", "Address of the application that -listen forwards to."},
              manual_.service_addr);
    flags.add({"register", "", "Register the proxy while it runs. Needs -listen."}, manual_.registers);
    flags.add({"register-id", "suffix", "Suffix for the registered ID, NAME-proxy."}, manual_.register_id);
    flags.add({"event-loops", "number",
               "Number of event loops that serve connections. Default: one per core, up to 32."},
              loops_);
    flags.add({"log-level", "level", "Log level: trace, debug, info, warn or err. Default: info."}, level_);
    flags.add({"log-json", "", "Write logs as JSON lines."}, json_);
    flags.refuse("pprof-addr", "this is not a Go program; use perf");
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (loops_ < 0 || loops_ > env::kMaxLoops)
      return fail(context, "-event-loops must be between 0 and " + std::to_string(env::kMaxLoops));
    const Result<Level> level = env::parse_level(level_);
    if (!level.ok()) return fail(context, "-log-level: ", level.status());
    const Result<ApiClientConfig> http = http_.resolve(context.env);
    const Result<remote::Options> link = http.ok() ? proxy_link_options(*http) : http.status();
    if (!link.ok()) return fail(context, link.status().message());
    if (http->stale) warn(context, "-stale has no effect on the built-in proxy");
    if (http->proxy)
      warn(context, "the built-in proxy ignores HTTP proxy settings and connects to the agent directly");
    if (const Status status = choose_proxy(context); !status.ok())
      return fail(context, "Error preparing configuration: ", status);
    const Status status = serve(*link, *level);
    return status.ok() ? kExitSuccess : fail(context, "Failed running proxy: ", status);
  }

 private:
  /// Sets `proxy_id_` or `service_`.
  Status choose_proxy(Context& context) {
    if (proxy_id_.empty() && sidecar_for_.empty() && manual_.service.empty()) {
      proxy_id_ = context.env("CONNECT_PROXY_ID").value_or("");
      sidecar_for_ = context.env("CONNECT_SIDECAR_FOR").value_or("");
    }
    if (proxy_id_.empty() && sidecar_for_.empty()) {
      const Result<model::ServicePtr> service = proxy::service_from_flags(manual_);
      if (service.ok()) service_ = *service;
      return service.status();
    }
    if (manual_ != proxy::ServiceFlags())
      return invalid_argument(
          "a registered proxy (-sidecar-for, -proxy-id) takes none of -service, -upstream, -listen, "
          "-service-addr, -register and -register-id");
    if (!proxy_id_.empty()) return {};
    Result<ApiClient> client = http_.connect(context.env);
    const Result<LocalProxy> found = client.ok() ? sidecar_for(*client, sidecar_for_) : client.status();
    if (found.ok()) proxy_id_ = found->service.id.str();
    return found.status();
  }

  Status serve(const remote::Options& link, Level level) {
    os::raise_open_file_limit();
    MainLoop::ignore_stray_signals();
    const auto signals = MainLoop::create();
    if (!signals.ok()) return signals.status();
    const auto created = env::AsioEnv::create({.log = std::make_shared<ConsoleLog>(level, json_)});
    if (!created.ok()) return created.status();
    env::AsioEnv& loop = **created;
    const auto backend = remote::RemoteBackend::create(loop, link);
    if (!backend.ok()) return backend.status();

    Status outcome;
    proxy::Sidecar sidecar(
        **backend,
        [&](const Status& failure) {
          outcome = failure;
          (*signals)->stop(kExitFailure);
        },
        loops_ > 0 ? static_cast<std::size_t>(loops_) : env::default_loop_count());
    std::optional<proxy::SelfRegistration> registration;
    loop.post([&] {
      loop.log().write(Level::kInfo, "proxy", "starting as " + (service_ ? service_->id.str() : proxy_id_));
      service_ ? sidecar.configure(service_) : sidecar.follow(proxy_id_);
      if (manual_.registers) registration.emplace((*backend)->link(), *service_);
    });
    std::thread thread([&] { loop.run(); });
    (*signals)->run([&](int signal) {
      if (signal == SIGINT || signal == SIGTERM) (*signals)->stop(kExitSuccess);
    });
    (*signals)->end_at_next_signal();
    loop.post([&] { registration ? registration->remove([&] { loop.stop(); }) : loop.stop(); });
    thread.join();
    return outcome;
  }

  HttpOptions http_;
  proxy::ServiceFlags manual_;
  model::ServicePtr service_;
  std::string sidecar_for_, proxy_id_, level_ = "INFO";
  int loops_ = 0;
  bool json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_connect_proxy() { return std::make_unique<ConnectProxyCommand>(); }

}  // namespace discovery::cli
