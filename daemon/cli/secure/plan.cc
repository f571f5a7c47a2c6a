#include "daemon/cli/secure/plan.h"

#include <algorithm>

#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cli::secure {
namespace {

bool is_label(std::string_view text) {
  constexpr std::size_t kMaxLength = 63;
  return !text.empty() && text.size() <= kMaxLength && text.front() != '-' && text.back() != '-' &&
         std::ranges::all_of(text,
                             [](char c) { return base::is_digit(c) || (c >= 'a' && c <= 'z') || c == '-'; });
}

/// A numeric last label is a mistyped IP address.
bool is_host_name(std::string_view text) {
  constexpr std::size_t kMaxLength = 253;
  const std::vector<std::string_view> labels = base::split(text, '.');
  return text.size() <= kMaxLength && std::ranges::all_of(labels, is_label) &&
         !std::ranges::all_of(labels.back(), base::is_digit);
}

std::string role_of(bool server) { return server ? "server" : "client"; }

std::string free_name(bool server, std::span<const Machine> others) {
  for (int number = 1;; ++number) {
    std::string name = role_of(server) + "-" + std::to_string(number);
    if (std::ranges::find(others, name, &Machine::name) == others.end()) return name;
  }
}

/// Nothing for an empty value.
std::string line(const std::string& key, const std::string& value) {
  return value.empty() ? "" : key + " = " + hcl_quote(value) + "\n";
}

}  // namespace

Result<Machine> parse_machine(std::string_view argument, bool server, std::span<const Machine> others,
                              const std::string& domain) {
  const auto refuse = [argument](const std::string& cause) {
    return invalid_argument(base::go_quote(argument) + cause);
  };
  if (argument.starts_with('-')) return refuse(": options go before the directory");
  const std::size_t equals = argument.find('=');
  const bool is_named = equals != std::string_view::npos;
  Machine machine{.name = is_named ? std::string(argument.substr(0, equals)) : free_name(server, others),
                  .host = base::to_lower(argument.substr(is_named ? equals + 1 : 0)),
                  .server = server};
  if (!is_label(machine.name))
    return refuse(": a name has 1 to 63 lower-case letters, digits and inner hyphens");
  if (const auto address = base::IpAddress::parse(machine.host)) {
    machine.host = machine.address = address->to_text();
    if (machine.host == "0.0.0.0" || machine.host == "::")
      return refuse(" is not the address of one machine");
    return machine;
  }
  if (machine.host.ends_with('.')) machine.host.pop_back();
  if (!is_host_name(machine.host)) return refuse(" is not an IP address or a host name");
  if (machine.host.ends_with("." + domain) && ("." + machine.host).find(".server.") != std::string::npos)
    return refuse(" is reserved: in a certificate, that name authorizes Raft traffic");
  return machine;
}

Status check_unique(const Machine& machine, std::span<const Machine> others) {
  for (const Machine& other : others) {
    if (other.name == machine.name)
      return invalid_argument("the name " + machine.name + " is already in use");
    if (other.host == machine.host || (!machine.address.empty() && other.address == machine.address))
      return invalid_argument("duplicate address: " + machine.host + " is already that of " + other.name);
  }
  return {};
}

std::vector<std::string> certificate_names(const Settings& settings, const Machine& machine) {
  std::vector<std::string> names{role_of(machine.server) + "." + settings.datacenter + "." + settings.domain,
                                 machine.host, machine.address};
  std::erase(names, "");
  return names;
}

std::string hcl_quote(std::string_view text) {
  std::string quoted = base::go_quote(text);
  // "${" would start an interpolation, in which quotes and escapes have another meaning.
  for (std::size_t at = quoted.find("${"); at != std::string::npos; at = quoted.find("${", at))
    quoted.replace(at, 1, "\\u0024");
  return quoted;
}

std::string render_config(const Settings& settings, const Machine& machine, const Tokens& tokens,
                          const std::string& folder) {
  std::string text = machine.server ? "server = true\n" : "";
  if (machine.server && settings.bootstrap_expect > 0)
    text += "bootstrap_expect = " + std::to_string(settings.bootstrap_expect) + "\n";
  text += line("node_name", machine.name) + line("bind_addr", machine.address);
  text += line("datacenter", settings.datacenter);
  if (settings.domain != "consul") text += line("domain", settings.domain);
  text +=
      "production = true # data in /var/lib/discoveryd, backups, the audit log and Prometheus "
      "metrics\nretry_join = [";
  for (const std::string& server : settings.join)
    text += (text.ends_with('[') ? "" : ", ") + hcl_quote(server);
  text += "]\n" + line("encrypt", settings.gossip_key);
  text += R"(ports { https = 8501 }
acl {
  enabled = true
  default_policy = "deny"
  conceal = true
  enable_token_persistence = true
  tokens {
)";
  if (machine.server) text += line("    initial_management", settings.initial_management);
  if (machine.server) text += line("    initial_dns", settings.dns_token);
  text += line("    agent", tokens.agent);
  text += line("    dns", machine.server || tokens.agent.empty() ? settings.dns_token : tokens.agent);
  text += line("    agent_recovery", tokens.recovery);
  text += R"(  }
}
http_config {
  refuse_browser_writes = true
}
tls {
  defaults {
)";
  text += line("    ca_file", folder + "/ca.pem") + line("    cert_file", folder + "/agent.pem");
  text += line("    key_file", folder + "/agent-key.pem");
  return text + R"(  }
  internal_rpc {
    verify_incoming = true
    verify_outgoing = true
    verify_server_hostname = true
  }
}
)";
}

}  // namespace discovery::cli::secure
