#include <charconv>
#include <string>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/program.h"
#include "daemon/mesh/proxy_lookup.h"
#include "daemon/mesh/redirect_rules.h"
#include "lib/foundation/base/url_parts.h"

namespace discovery::cli {
namespace {

class ConnectRedirect final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd connect redirect-traffic [options]\n"
           "\n"
           "  Redirects the IPv4 TCP traffic of a network namespace through a transparent proxy. Needs\n"
           "  iptables. Running it again replaces the rules; a failure changes nothing.\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"consul-dns-ip", "address", "Redirect DNS queries to this address."}, rules_.dns_address);
    flags.add(
        {"consul-dns-port", "port", "Redirect queries for -consul-dns-ip (default: 127.0.0.1) to this port."},
        rules_.dns_port);
    flags.add({"exclude-inbound-port", "port", "Inbound port to exclude from redirection. Repeatable."},
              rules_.excluded_inbound_ports);
    flags.add(
        {"exclude-outbound-cidr", "cidr", "Destination network to exclude from redirection. Repeatable."},
        rules_.excluded_cidrs);
    flags.add({"exclude-outbound-port", "port", "Outbound port to exclude from redirection. Repeatable."},
              rules_.excluded_outbound_ports);
    flags.add({"exclude-uid", "user", "User whose traffic to exclude from redirection. Repeatable."},
              rules_.excluded_uids);
    flags.add({"netns", "path", "Network namespace to change. Default: the current one."}, namespace_);
    flags.add({"proxy-id", "id", "Take the ports from this proxy's registration."}, proxy_id_);
    flags.add({"proxy-inbound-port", "port", "Port of the proxy's public listener."}, rules_.inbound_port);
    flags.add({"proxy-outbound-port", "port", "Port of the proxy's outbound listener. Default: 15001."},
              rules_.outbound_port);
    flags.add({"proxy-uid", "user", "User ID that the proxy runs as. Required."}, rules_.proxy_uid);
    flags.add({"node-name", "name", "With -proxy-id: the node of a proxy that is only in the catalog."},
              node_name_);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (rules_.proxy_uid.empty()) return fail(context, "-proxy-uid is required");
    if (proxy_id_.empty() && !node_name_.empty()) return fail(context, "-node-name needs -proxy-id");
    if (proxy_id_.empty() == (rules_.inbound_port == 0))
      return fail(context, "Specify either -proxy-id or -proxy-inbound-port");
    if (!proxy_id_.empty() && rules_.outbound_port != Redirection::kDefaultOutboundPort)
      return fail(context,
                  "-proxy-outbound-port cannot be used with -proxy-id, whose registration sets the port");
    if (Status status = proxy_id_.empty() ? Status() : read_registration(context); !status.ok())
      return fail(context, status.message());
    if (Status status = apply(context); !status.ok())
      return fail(context, "Cannot redirect traffic: ", status);
    context.out << "Successfully applied traffic redirection rules\n";
    return kExitSuccess;
  }

 private:
  Status read_registration(const Context& context) {
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return client.status();
    const Result<LocalProxy> found = proxy_by_id(*client, proxy_id_, node_name_);
    if (!found.ok()) return found.status();
    const model::ConnectProxy& proxy = *found->service.proxy;
    const Result<rapidjson::Document> config =
        parse_reply(proxy.config.json.empty() ? "{}" : proxy.config.json);
    if (!config.ok()) return config.status();

    rules_.inbound_port = static_cast<int>(number_of(*config, "bind_port"));
    const std::string quoted_port = text_of(*config, "bind_port");
    std::from_chars(quoted_port.data(), quoted_port.data() + quoted_port.size(), rules_.inbound_port);
    if (rules_.inbound_port == 0) rules_.inbound_port = static_cast<int>(found->service.port);
    if (const auto port = proxy.transparent_proxy.outbound_listener_port; port != 0)
      rules_.outbound_port = static_cast<int>(port);

    std::vector<std::string>& open = rules_.excluded_inbound_ports;
    for (const char* key : {"envoy_prometheus_bind_addr", "envoy_stats_bind_addr"}) {
      if (const std::string address = text_of(*config, key); !address.empty())
        open.emplace_back(base::split_address(address).port.value_or(address));
    }
    for (const model::ExposePath& path : proxy.expose.paths)
      open.push_back(std::to_string(path.listener_port));
    return proxy.expose.checks ? exclude_exposed_checks(*client, proxy.destination_service_id) : Status();
  }

  Status exclude_exposed_checks(ApiClient& client, const std::string& service_id) {
    const Result<rapidjson::Document> checks = get_json(client, {.path = "/v1/agent/checks"});
    if (!checks.ok() || !checks->IsObject()) return checks.status();
    for (const auto& check : checks->GetObject()) {
      const std::uint64_t port = number_of(check.value, "ExposedPort");
      if (port != 0 && text_of(check.value, "ServiceID") == service_id)
        rules_.excluded_inbound_ports.push_back(std::to_string(port));
    }
    return {};
  }

  Status apply(const Context& context) const {
    std::vector<std::string> missing = redirect_hooks();
    if (Status valid = redirect_script(rules_, missing).status(); !valid.ok()) return valid;
    std::erase_if(missing, [&](const std::string& hook) {
      return execute(context, {"sh", "-c", "iptables -w -t nat -C " + hook + " 2>/dev/null"}, {}).ok();
    });
    return execute(context, {"iptables-restore", "-w", "--noflush"}, *redirect_script(rules_, missing));
  }

  Status execute(const Context& context, std::vector<std::string> command, std::string input) const {
    if (!namespace_.empty()) command.insert(command.begin(), {"nsenter", "--net=" + namespace_, "--"});
    const SignalGate gate;
    Result<Program> program = Program::start(
        {.arguments = std::move(command), .shell = false, .input = std::move(input)}, context.env, gate);
    return program.ok() ? program->wait() : program.status();
  }

  HttpOptions http_;
  Redirection rules_;
  std::string proxy_id_, node_name_, namespace_;
};

}  // namespace

std::unique_ptr<Command> make_connect_redirect_traffic() { return std::make_unique<ConnectRedirect>(); }

}  // namespace discovery::cli
