#include "lib/node/settings.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include <discovery/version.h>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/frontend/dns/zone.h"
#include "lib/model/agent/consul_version.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/config/config_entry.h"
#include "lib/net/tls/connection.h"

namespace discovery::node {
namespace {

using agent::Config;
using model::kConsulVersion;

bool is_ipv6(std::string_view address) { return address.find(':') != std::string_view::npos; }

/// The tagged addresses of the agent's node: what is advertised, by network and by family, unless configured.
model::Labels tagged_addresses(const Config& config) {
  const std::string lan = advertised_address(config);
  const std::string wan = config.advertise_addr_wan.empty() ? lan : config.advertise_addr_wan;
  model::Labels tagged;
  tagged.set("lan", lan);
  tagged.set(is_ipv6(lan) ? "lan_ipv6" : "lan_ipv4", lan);
  tagged.set("wan", wan);
  tagged.set(is_ipv6(wan) ? "wan_ipv6" : "wan_ipv4", wan);
  for (const auto& [name, address] : config.tagged_addresses) tagged.set(name, address);
  return tagged;
}

model::Labels node_meta(const Config& config) {
  model::Labels meta;
  for (const auto& [key, value] : config.node_meta) meta.set(key, value);
  meta.set("consul-network-segment", "");
  meta.set("consul-version", kConsulVersion);
  return meta;
}

/// How a server's ports for gRPC are told to others.
model::Labels grpc_ports(const Config& config) {
  model::Labels ports;
  if (config.ports.grpc > 0) ports.set("grpc_port", std::to_string(config.ports.grpc));
  if (config.ports.grpc_tls > 0) ports.set("grpc_tls_port", std::to_string(config.ports.grpc_tls));
  return ports;
}

/// How the agent shows itself in its pools.
gossip::PoolAgent pool_agent(const Config& config, const std::string& node_id) {
  const auto port = [](int number) { return static_cast<std::uint16_t>(std::max(number, 0)); };
  gossip::PoolAgent agent{.name = config.node_name, .datacenter = config.datacenter, .id = node_id};
  agent.build = std::string(kConsulVersion) + ":";
  agent.release = version();
  agent.server = config.server;
  agent.tls = has_certificate(config.tls.complete(config.tls.internal_rpc));
  if (config.advertise_reconnect_timeout > Duration::zero())
    agent.reconnect_timeout = config.advertise_reconnect_timeout;
  agent.port = port(config.ports.server);
  agent.wan_join_port = port(config.ports.serf_wan);
  agent.grpc_port = port(config.ports.grpc);
  agent.grpc_tls_port = port(config.ports.grpc_tls);
  agent.bootstrap = config.dev_mode || config.bootstrap || config.bootstrap_expect == 1;
  agent.expect = config.bootstrap_expect > 1 ? static_cast<unsigned>(config.bootstrap_expect) : 0;
  agent.features = {{"fs", 1}, {"si", 1}};
  if (config.agentless.enabled) agent.features[agentless::kGossipFeature] = 1;
  agent.acls = config.acl.enabled ? "1" : "0";
  return agent;
}

}  // namespace

std::string advertised_address(const Config& config) {
  return config.advertise_addr.empty() ? config.bind_addr : config.advertise_addr;
}

agent::AgentIdentity make_identity(const Config& config, const std::string& node_id) {
  agent::AgentIdentity identity;
  identity.address = advertised_address(config);
  identity.tagged_addresses = tagged_addresses(config);
  if (!config.region.empty() || !config.zone.empty()) {
    identity.locality = std::make_shared<const model::Locality>(model::Locality{config.region, config.zone});
  }

  model::AgentSelf& self = identity.self;
  self.datacenter = config.datacenter;
  self.primary_datacenter = config.primary_datacenter.empty() ? config.datacenter : config.primary_datacenter;
  self.node_name = config.node_name;
  self.node_id = node_id;
  self.version = kConsulVersion;
  self.server = config.server;
  self.node_meta = node_meta(config);
  self.grpc = {.plaintext = config.ports.grpc, .tls = config.ports.grpc_tls};

  const gossip::PoolAgent agent = pool_agent(config, node_id);
  const auto member_of = [&](gossip::PoolKind kind, int port) {
    model::Member member;
    member.name = gossip::pool_name(agent, kind);
    member.address = identity.address;
    member.port = static_cast<std::uint16_t>(port);
    member.tags = gossip::pool_tags(agent, kind);
    return member;
  };
  self.member = member_of(gossip::PoolKind::kLan, config.ports.serf_lan);
  if (config.server && config.ports.serf_wan != agent::kPortOff)
    identity.wan_member = member_of(gossip::PoolKind::kWan, config.ports.serf_wan);
  return identity;
}

gossip::PoolOptions pool_options(const Config& config, const std::string& node_id, gossip::PoolKind kind) {
  const bool wan = kind == gossip::PoolKind::kWan;
  const agent::PoolConfig& from = wan ? config.wan : config.lan;
  const auto port = static_cast<std::uint16_t>(wan ? config.ports.serf_wan : config.ports.serf_lan);
  const bool own_address = wan && !config.advertise_addr_wan.empty();
  gossip::PoolOptions options;
  options.serf = gossip::consul_pool(pool_agent(config, node_id), kind);
  options.serf.reconnect_timeout = from.reconnect_timeout;
  gossip::SwimOptions& swim = options.serf.swim;
  swim.address =
      gossip::to_address({own_address ? config.advertise_addr_wan : advertised_address(config), port});
  swim.gossip_interval = from.gossip_interval;
  swim.gossip_nodes = static_cast<unsigned>(from.gossip_nodes);
  swim.probe_interval = from.probe_interval;
  swim.probe_timeout = from.probe_timeout;
  swim.retransmit_mult = static_cast<unsigned>(from.retransmit_mult);
  swim.suspicion_mult = static_cast<unsigned>(from.suspicion_mult);

  options.bind = {from.bind_addr.empty() ? config.bind_addr : from.bind_addr, port};
  options.envelope.verify_incoming = config.encrypt_verify_incoming;
  options.envelope.verify_outgoing = config.encrypt_verify_outgoing;
  if (const auto key = base::decode_base64(config.encrypt); key.ok() && !key->empty()) options.keys = {*key};
  if (!config.dev_mode && !config.data_dir.empty()) {
    const std::string file = config.data_dir + "/serf/" + (wan ? "remote" : "local");
    options.snapshot_file = file + ".snapshot";
    if (!config.disable_keyring_file) options.keyring_file = file + ".keyring";
  }
  options.rejoin_after_leave = config.rejoin_after_leave;
  options.reaps_snapshot = wan;  // or a removed datacenter would stay known
  options.look_before_joining = true;
  if (wan) options.stream_timeout = std::chrono::seconds(30);
  options.log_unit = wan             ? "agent.server.serf.wan"
                     : config.server ? "agent.server.serf.lan"
                                     : "agent.client.serf.lan";
  return options;
}

std::optional<server::RequestLimits> request_limits(const Config& config) {
  const agent::RequestLimitsConfig& from = config.limits.request_limits;
  if (from.mode == "disabled") return std::nullopt;
  return server::RequestLimits{
      .enforce = from.mode == "enforcing", .read_rate = from.read_rate, .write_rate = from.write_rate};
}

agent::NodeAgent::Options agent_options(const Config& config) {
  agent::NodeAgent::Options options;
  options.token_of_files = &config.acl.tokens.config_file_service_registration;
  options.sync.tokens = &config.acl.tokens;
  options.check_update_interval = config.check_update_interval;
  options.max_check_output = static_cast<std::size_t>(config.check_output_max_size);
  options.discard_check_output = config.discard_check_output;
  if (!config.dev_mode) options.data_dir = config.data_dir;
  options.enable_script_checks = config.enable_script_checks;
  options.enable_local_script_checks = config.enable_local_script_checks;
  options.sidecar_ports = {config.ports.sidecar_min_port, config.ports.sidecar_max_port};
  options.checker.docker_host = config.docker_host;
  options.checker.proxies = config.proxies;
  // Without the system's certificates checks of HTTPS fail and say so; nothing else needs them.
  if (auto tls = tls::Context::create({}); tls.ok()) options.checker.tls = *tls;
  if (auto tls = tls::Context::create({.verify = false}); tls.ok()) options.checker.tls_unverified = *tls;
  return options;
}

agentless::Policy agentless_policy(const Config& config) {
  const agent::AgentlessConfig& own = config.agentless;
  return {.allowed_networks = base::parse_cidrs(own.allowed_networks),
          .limit = {own.max_checks, own.max_probes_per_second * agentless::Load::kRateScale},
          .max_output = static_cast<std::size_t>(config.check_output_max_size),
          .discard_output = config.discard_check_output,
          .output_interval = config.check_update_interval};
}

agent::NodeAgent::Reloadable reloadable_agent_options(const Config& config) {
  return {.node_meta = node_meta(config), .discard_check_output = config.discard_check_output};
}

server::ServerOptions server_options(const Config& config, const agent::AgentIdentity& identity) {
  server::ServerOptions options;
  options.proxies = config.proxies;
  options.datacenter = config.datacenter;
  options.node.id = identity.self.node_id;
  options.node.name = config.node_name;
  options.node.address = identity.address;
  options.node.datacenter = config.datacenter;
  options.node.tagged_addresses = identity.tagged_addresses;
  options.node.meta = identity.self.node_meta;
  options.node.locality = identity.locality;
  options.rpc_port = static_cast<std::uint16_t>(config.ports.server);
  options.service_meta = {{"non_voter", "false"},
                          {"raft_version", "3"},
                          {"read_replica", "false"},
                          {"serf_protocol_current", "2"},
                          {"serf_protocol_max", "5"},
                          {"serf_protocol_min", "1"},
                          {"version", std::string(kConsulVersion)}};
  for (const auto& [key, value] : grpc_ports(config)) options.service_meta.set(key, value);
  options.query_limits.default_wait = config.default_query_time;
  options.query_limits.max_wait = config.max_query_time;
  options.connect_enabled = config.connect_enabled;
  options.peering_enabled = config.peering_enabled;
  options.ca_cluster_id = config.ca_cluster_id;
  options.ca_config = model::first_ca_config(config.ca_config);
  options.ca_provider = config.ca_provider;
  for (const std::string& json : config.config_entries) {
    if (auto entry = model::parse_config_entry(json); entry.ok())
      options.config_entries.push_back(*std::move(entry));
  }
  options.hold_timeout = config.rpc_hold_timeout;
  options.session_ttl_min = config.session_ttl_min;
  auto autopilot = std::make_shared<model::AutopilotConfig>();
  autopilot->cleanup_dead_servers = config.autopilot.cleanup_dead_servers;
  autopilot->last_contact_threshold = config.autopilot.last_contact_threshold;
  autopilot->max_trailing_logs = static_cast<std::uint64_t>(config.autopilot.max_trailing_logs);
  autopilot->min_quorum = config.autopilot.min_quorum;
  autopilot->server_stabilization_time = config.autopilot.server_stabilization_time;
  options.autopilot = std::move(autopilot);
  if (config.primary_datacenter != config.datacenter) options.primary = config.primary_datacenter;
  options.data_dir = config.data_dir;
  options.acl = {.enabled = config.acl.enabled,
                 .default_allow = config.acl.default_policy != "deny",
                 .key_list_policy = config.acl.enable_key_list_policy,
                 .conceal = config.acl.conceal,
                 .initial_management = config.acl.tokens.initial_management,
                 .initial_dns = config.acl.tokens.initial_dns,
                 .agent_recovery = config.acl.tokens.agent_recovery,
                 .reset_file = config.data_dir.empty() ? "" : config.data_dir + "/acl-bootstrap-reset",
                 .primary = config.acl.enabled ? options.primary : "",
                 .token_replication = config.acl.enable_token_replication,
                 .replication_token = config.acl.tokens.replication,
                 .down_policy = config.acl.down_policy,
                 .token_ttl = config.acl.token_ttl};
  return options;
}

std::string server_address(const Config& config) {
  return env::Endpoint{advertised_address(config), static_cast<std::uint16_t>(config.ports.server)}
      .to_string();
}

raft::NodeOptions raft_options(const Config& config, const std::string& node_id) {
  raft::NodeOptions options;
  options.core.id = node_id;
  // As long as Consul's leaders lead without a majority. Its followers wait twice as long, and so do ours for
  // them.
  options.core.shortest_timeout = std::chrono::milliseconds(500);
  options.core.election_timeout = options.core.shortest_timeout * config.raft_multiplier;
  // Whoever has not heard from its leader for twice as long is taken for ill by autopilot.
  options.core.heartbeat = std::chrono::milliseconds(100);
  options.directory = config.data_dir + "/raft";
  if (config.raft_log_store == "leveldb") options.log = raft::leveldb_log_backend();
  options.address = server_address(config);
  options.bootstrap = {{raft::Server::kVoter, node_id, options.address}};
  return options;
}

auth::Tokens::Options token_options(const Config& config) {
  return {.enabled = config.acl.enabled,
          .default_allow = config.acl.default_policy != "deny",
          .down_policy = config.acl.down_policy,
          .ttl = config.acl.token_ttl,
          .agent_recovery = config.acl.tokens.agent_recovery,
          .datacenter = config.datacenter,
          .node = config.node_name};
}

acl::DefaultPolicies default_policies(const Config& config) {
  const bool acl_allow = config.acl.default_policy != "deny";
  const std::string& intentions = config.default_intention_policy;
  return {.acls_enabled = config.acl.enabled,
          .acl_allow = acl_allow || !config.acl.enabled,
          .intention_allow = intentions.empty() ? acl_allow : intentions == "allow"};
}

http::Options http_options(const Config& config) {
  http::Options options;
  options.datacenter = config.datacenter;
  options.node_name = config.node_name;
  for (const std::string& domain : {config.domain, config.alt_domain}) {
    if (!domain.empty()) options.dns_zones.push_back(config.datacenter + "." + domain);
  }
  options.pretty = config.dev_mode;
  options.agentless = config.agentless.enabled;
  options.enable_debug = config.enable_debug;
  options.acl_enabled = config.acl.enabled;
  options.default_intention_policy = config.default_intention_policy;
  options.acl_default_allow = config.acl.default_policy != "deny";
  options.acl_down_policy = config.acl.down_policy;
  options.translate_addresses = config.translate_wan_addrs;
  options.use_cache = config.http_config.use_cache;
  options.use_streaming_backend = config.use_streaming_backend;
  options.coordinates = !config.disable_coordinates;
  options.refuse_unprintable_paths = !config.disable_http_unprintable_char_filter;
  options.discovery_max_stale = config.discovery_max_stale;
  options.max_query_time = config.max_query_time;
  options.response_headers.assign(config.http_config.response_headers.begin(),
                                  config.http_config.response_headers.end());
  options.block_endpoints = config.http_config.block_endpoints;
  options.allow_write_from = config.http_config.allow_write_http_from;
  options.refuse_browser_writes = config.http_config.refuse_browser_writes;
  options.trusted_origins = config.http_config.trusted_origins;
  options.ui = {config.ui.enabled, config.ui.content_path, config.ui.dir};
  options.kv_max_value_size = config.limits.kv_max_value_size;
  options.max_body_size = config.limits.http_max_request_body_size;
  options.txn_max_req_len = config.limits.txn_max_req_len;
  options.txn_max_operations = config.limits.txn_max_operations;
  options.max_snapshot_size = agent::snapshot_limit(config);
  return options;
}

http1::ServerOptions connection_options(const Config& config) {
  http1::ServerOptions options;
  options.max_connections = config.limits.http_max_conns;
  options.max_connections_per_address = static_cast<std::size_t>(config.limits.http_max_conns_per_client);
  if (config.http_config.max_header_bytes > 0) {
    options.max_header_bytes = static_cast<std::size_t>(config.http_config.max_header_bytes);
  }
  // A year stands for "none", and keeps deadlines within the clock's range.
  const auto bounded = [](Duration timeout) {
    constexpr Duration kYear = std::chrono::hours(24 * 365);
    return timeout > Duration::zero() ? std::min(timeout, kYear) : kYear;
  };
  options.header_timeout = bounded(config.http_config.read_header_timeout);
  options.body_timeout = bounded(config.http_config.read_timeout);
  options.write_timeout = bounded(config.http_config.write_timeout);
  options.idle_timeout = bounded(config.http_config.idle_timeout);
  return options;
}

dns::Options dns_options(const Config& config) {
  const agent::DnsConfig& from = config.dns_config;
  dns::Options options;
  options.domain = config.domain;
  options.alt_domain = config.alt_domain;
  options.datacenter = config.datacenter;
  options.node_ttl = from.node_ttl;
  options.service_ttl = from.service_ttl;
  options.only_passing = from.only_passing;
  options.udp_answer_limit = static_cast<std::uint32_t>(from.udp_answer_limit);
  options.a_record_limit = static_cast<std::uint32_t>(from.a_record_limit);
  options.enable_truncate = from.enable_truncate;
  options.strict_truncate = from.strict_truncate;
  options.multiple_tags = from.multiple_tags;
  options.node_name = config.node_name;
  options.near = from.near == "_agent" ? config.node_name : from.near;
  options.disable_compression = from.disable_compression;
  options.node_meta_txt = from.enable_additional_node_meta_txt;
  options.translate_wan_addrs = config.translate_wan_addrs;
  options.allow_stale = from.allow_stale;
  options.max_stale = from.max_stale;
  options.soa = {from.soa.refresh, from.soa.retry, from.soa.expire, from.soa.min_ttl};
  options.token = config.acl.tokens.dns.empty() ? config.acl.tokens.default_token : config.acl.tokens.dns;
  for (const std::string& text : config.recursors) {
    const auto at = env::Endpoint::parse(text, dns::kDomainPort);
    const auto ip = at ? base::IpAddress::parse(at->address) : std::nullopt;
    if (ip) options.recursors.servers.push_back({*ip, at->port});
  }
  options.recursors.timeout = from.recursor_timeout;
  options.recursors.shuffled = from.recursor_strategy == "random";
  return options;
}

metrics::Registry::Options metrics_options(const Config& config) {
  const agent::TelemetryConfig& from = config.telemetry;
  metrics::Registry::Options options;
  options.prefix = from.metrics_prefix;
  // Who has no sink but the agent's own memory needs no host's name.
  const bool has_sink = from.prometheus_retention_time > Duration::zero() || !from.statsd_address.empty() ||
                        !from.statsite_address.empty() || !from.dogstatsd_addr.empty();
  if (has_sink && !from.disable_hostname) options.host_name = from.host_name;
  options.retention = from.prometheus_retention_time;
  options.prefix_filter = from.prefix_filter;
  options.filter_default = from.filter_default;
  return options;
}

metrics::Pusher::Options push_options(const Config& config) {
  const agent::TelemetryConfig& from = config.telemetry;
  const auto target = [](const std::string& address) -> std::optional<metrics::Pusher::Target> {
    if (address.empty()) return std::nullopt;
    auto parts = base::split_host_port(address);
    if (!parts.ok()) return std::nullopt;  // validate() has refused it
    return metrics::Pusher::Target{std::move(parts->first), parts->second};
  };
  return {.statsd = target(from.statsd_address),
          .statsite = target(from.statsite_address),
          .dogstatsd = target(from.dogstatsd_addr),
          .global_tags = from.dogstatsd_tags};
}

}  // namespace discovery::node
