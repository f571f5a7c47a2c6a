#include "lib/sdk/embedded/agent_config.h"

#include <string>
#include <utility>
#include <vector>

#include "lib/agent/cloud/entry.h"
#include "lib/agent/config/explain.h"
#include "lib/agent/config/load.h"
#include "lib/agent/config/validate.h"
#include "lib/foundation/env/env.h"
#include "lib/sdk/api/option_checks.h"

namespace discovery::api {
namespace {

/// Unlike the daemon, a library opens no port that it was not asked for.
agent::Config library_defaults(Mode mode) {
  agent::Config config;
  config.server = mode != Mode::kClient;
  config.bind_addr.clear();
  config.ports.http = config.ports.dns = config.ports.serf_wan = agent::kPortOff;
  config.lan.retry_interval = std::chrono::seconds(2);
  return config;
}

void apply_identity(const AgentOptions& options, agent::Config& config) {
  const AgentOptions defaults;
  if (!options.node.empty()) config.node_name = options.node;
  if (config.node_name.empty()) {
    const Result<std::string> name = config::this_host().hostname();
    config.node_name = name.ok() && !name->empty() ? *name : "localhost";
  }
  if (options.datacenter != defaults.datacenter) config.datacenter = options.datacenter;
  if (!options.data_dir.empty()) config.data_dir = options.data_dir;
  for (const auto& [key, value] : options.node_meta) config.node_meta[key] = value;
  if (config.bind_addr.empty() && config.advertise_addr.empty()) {
    config.bind_addr = options.advertise;
  } else if (options.advertise != defaults.advertise) {
    config.advertise_addr = options.advertise;
  }
  if (config.bind_addr.empty()) config.bind_addr = config.advertise_addr;
}

Status apply_acl(const AclOptions& acl, agent::AclConfig& config) {
  if (acl.enabled) config.enabled = true;
  if (acl.enabled || acl.default_allow) config.default_policy = acl.default_allow ? "allow" : "deny";
  if (!acl.agent_token.empty()) config.tokens.agent = acl.agent_token;
  if (acl.initial_management_token.empty()) return {};
  config.tokens.initial_management = acl.initial_management_token;
  return config.enabled ? Status() : bad_option("acl", "initial_management_token needs enabled = true");
}

Status apply_membership(const AgentOptions& options, agent::Config& config) {
  const AgentOptions defaults;
  if (const Status status = cloud::check_entries(options.join); !status.ok())
    return bad_option("join", status.message());
  config.gossip = true;
  config.lan.retry_join.insert(config.lan.retry_join.end(), options.join.begin(), options.join.end());
  if (options.gossip_port != defaults.gossip_port && options.gossip_port != 0)
    config.ports.serf_lan = options.gossip_port;
  if (options.auto_encrypt) (config.server ? config.auto_encrypt.allow_tls : config.auto_encrypt.tls) = true;
  if (!config.server) {
    if (!config.lan.retry_join.empty()) return {};
    return bad_option("join", "a client agent needs the address of a member of its cluster");
  }
  if (options.gossip_port == 0) return bad_option("gossip_port", "a server needs a fixed port");
  if (options.server_port == 0) return bad_option("server_port", "a server needs a fixed port");
  if (options.server_port != defaults.server_port) config.ports.server = options.server_port;
  if (config.ports.server == config.ports.serf_lan)
    return bad_option("server_port", "must differ from gossip_port");
  if (!config.wan.retry_join.empty() && config.ports.serf_wan == agent::kPortOff)
    config.ports.serf_wan = agent::PortsConfig().serf_wan;
  if (options.bootstrap_expect != 0) {
    config.bootstrap = options.bootstrap_expect == 1;
    config.bootstrap_expect = config.bootstrap ? 0 : options.bootstrap_expect;
  }
  if (config.bootstrap || config.bootstrap_expect != 0 || !config.lan.retry_join.empty()) return {};
  return bad_option("bootstrap_expect", "set it to form a new cluster, or set join to enter an existing one");
}

Status apply_options(const AgentOptions& options, agent::Config& config) {
  if (config.server == (options.mode == Mode::kClient))
    return bad_option("mode", std::string("conflicts with the configuration, which has server = ") +
                                  (config.server ? "true" : "false"));
  if (config.auto_config.enabled)
    return bad_option("config_files", "auto_config.enabled needs discoveryd; use auto_encrypt");
  apply_identity(options, config);
  config.dev_mode = config.data_dir.empty() && options.mode != Mode::kServer;
  if (options.enable_script_checks) config.enable_script_checks = true;
  if (!options.gossip_key.empty()) config.encrypt = options.gossip_key;
  if (Status status = apply_acl(options.acl, config.acl); !status.ok()) return status;
  if (Status status = apply_credentials(options, config); !status.ok()) return status;
  if (options.mode != Mode::kEmbedded) return apply_membership(options, config);
  if (!config.lan.retry_join.empty() || !config.wan.retry_join.empty() || config.bootstrap_expect > 1)
    return bad_option("mode", "retry_join and bootstrap_expect need Mode::kClient or Mode::kServer");
  config.bootstrap = true;
  return {};
}

/// Validation reports configuration keys. Puts the corresponding option in front.
Status name_option(const Status& error, const char* otherwise) {
  constexpr std::pair<const char*, const char*> kOptionOfKey[] = {{"node_name", "node"},
                                                                  {"datacenter", "datacenter"},
                                                                  {"data_dir", "data_dir"},
                                                                  {"bind_addr", "advertise"},
                                                                  {"node_meta", "node_meta"},
                                                                  {"encrypt", "gossip_key"},
                                                                  {"auto_encrypt", "auto_encrypt"},
                                                                  {"tls", "tls"},
                                                                  {"bootstrap_expect", "bootstrap_expect"}};
  if (error.message().starts_with("AgentOptions::")) return error;
  for (const auto& [key, option] : kOptionOfKey) {
    if (error.message().starts_with(key)) return bad_option(option, error.message());
  }
  return otherwise == nullptr ? error : bad_option(otherwise, error.message());
}

Result<agent::Config> config_from_options(const AgentOptions& options) {
  agent::Config config = library_defaults(options.mode);
  if (Status status = apply_options(options, config); !status.ok()) return status;
  if (const auto warnings = config::validate(config); !warnings.ok()) {
    // The remedy is left out: it names flags and keys, not options.
    const Status error = warnings.status();
    return name_option({error.code(), std::string(config::without_explanation(error.message()))}, nullptr);
  }
  return config;
}

Result<agent::Config> config_from_files(const AgentOptions& options, LogSink& log) {
  const config::Sources sources{
      .config_paths = options.config_files,
      .fragments = {options.config},
      .defaults = library_defaults(options.mode),
      .apply_overrides = [&](agent::Config& config) { return apply_options(options, config); }};
  Result<config::LoadedConfig> loaded = config::load_agent_config(sources, config::this_host());
  if (const Status status = loaded.ok() ? loaded->refusal : loaded.status(); !status.ok())
    return name_option(status, options.config_files.empty() ? "config" : "config_files");
  for (const std::string& warning : loaded->warnings) log.write(Level::kWarn, "agent", warning);
  for (const auto& [key, place] : loaded->places) {
    for (const char* prefix : {"log_", "enable_syslog", "pid_file", "auto_reload_config",
                               "leave_on_terminate", "skip_leave_on_interrupt"}) {
      if (key.starts_with(prefix))
        log.write(Level::kWarn, "agent", place + ": " + key + " has an effect only in discoveryd");
    }
  }
  return std::move(loaded->config);
}

Status apply_listener(const char* option, const std::string& text, int& port,
                      std::vector<std::string>& addresses) {
  if (text.empty()) return {};
  const auto endpoint = env::Endpoint::parse(text, 0);
  if (!endpoint)
    return bad_option(option,
                      "\"" + text + "\" is not an IP address with a port, such as \"127.0.0.1:8500\"");
  port = endpoint->port;
  addresses = {endpoint->address};
  return {};
}

/// An address without a port defaults to the agent's own gossip port, which is useless once that is random.
void use_free_gossip_port(agent::Config& config) {
  const auto usual = static_cast<std::uint16_t>(std::exchange(config.ports.serf_lan, 0));
  for (std::string& address : config.lan.retry_join) {
    if (const Result<cloud::Entry> entry = cloud::parse_entry(address); entry.ok()) {
      if ((*entry)["port"].empty()) address += " port=" + std::to_string(usual);
    } else if (const auto endpoint = env::Endpoint::parse(address, usual)) {
      address = endpoint->to_string();
    } else if (address.find(':') == std::string::npos) {
      address += ":" + std::to_string(usual);
    }
  }
}

}  // namespace

Status apply_credentials(const AgentOptions& options, agent::Config& config) {
  const Result<std::string> token = read_token(options);
  if (!token.ok()) return token.status();
  config.acl.tokens.program = *token;

  if (options.mode == Mode::kEmbedded || !names_certificates(options.tls)) return {};
  const Result<tls::Context::Options> given = to_context_options(options.tls);
  if (const Status usable = given.ok() ? tls::Context::create(*given).status() : given.status(); !usable.ok())
    return {usable.code(), "AgentOptions::tls: " + usable.message()};
  for (agent::TlsStanza* stanza : {&config.tls.defaults, &config.tls.internal_rpc}) {
    stanza->ca_file = given->ca_file;
    stanza->ca_path = given->ca_path;
    stanza->ca_text = given->ca_text;
    stanza->cert_file = given->cert_file;
    stanza->key_file = given->key_file;
    stanza->identity_text = given->identity_text;
  }
  agent::TlsStanza& rpc = config.tls.internal_rpc;
  if (!has_ca(rpc)) return bad_option("tls", "a member of a cluster needs ca_file, ca_path or ca_pem");
  if (config.server && !has_certificate(rpc))
    return bad_option("tls", "a server needs a certificate and its key");
  rpc.verify_incoming = rpc.verify_incoming.value_or(config.server);
  rpc.verify_outgoing = rpc.verify_outgoing.value_or(true);
  rpc.verify_server_hostname = rpc.verify_server_hostname.value_or(true);
  return {};
}

Result<agent::Config> make_config(const AgentOptions& options, LogSink& log) {
  Result<agent::Config> config = options.config_files.empty() && options.config.empty()
                                     ? config_from_options(options)
                                     : config_from_files(options, log);
  if (!config.ok()) return config;
  // The rest is not valid for the daemon: no gossip, a client without a data directory, and port 0.
  config->gossip = options.mode != Mode::kEmbedded;
  if (options.mode == Mode::kClient) config->dev_mode = false;
  if (options.mode == Mode::kClient && options.gossip_port == 0) use_free_gossip_port(*config);
  Status status =
      apply_listener("http_listen", options.http_listen, config->ports.http, config->addresses.http);
  if (status.ok())
    status = apply_listener("dns_listen", options.dns_listen, config->ports.dns, config->addresses.dns);
  if (!status.ok()) return status;
  return config;
}

}  // namespace discovery::api
