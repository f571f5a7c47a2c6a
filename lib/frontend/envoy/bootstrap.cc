#include "lib/frontend/envoy/bootstrap.h"

#include <chrono>
#include <set>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/frontend/envoy/access_logs.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/endpoints.h"
#include "lib/frontend/envoy/listeners.h"
#include "lib/frontend/envoy/settings.h"
#include "lib/frontend/envoy/stats_tags.h"
#include "lib/frontend/envoy/transport.h"

namespace discovery::envoy {
namespace {

constexpr std::string_view kAgentCluster = "local_agent";

bool is_socket_path(const model::ServiceAddress& at) {
  return at.address.starts_with('/') || (at.port == 0 && !is_ip(at.address));
}

Json bootstrap_address(const model::ServiceAddress& at) {
  return is_socket_path(at) ? Json{{"pipe", {{"path", at.address}}}} : socket_address(at.address, at.port);
}

Json bootstrap_cluster(std::string_view name, const model::ServiceAddress& at, Duration timeout) {
  return {{"name", name},
          {"type", "STATIC"},
          {"connect_timeout", timeout},
          {"load_assignment", single_endpoint(name, bootstrap_address(at))}};
}

Json bootstrap_tls(const BootstrapOptions::Tls& tls, std::string_view peer_name) {
  const Json identity{{"certificate_chain", {{"filename", tls.cert_file}}},
                      {"private_key", {{"filename", tls.key_file}}}};
  const Json name{{"san_type", is_ip(peer_name) ? "IP_ADDRESS" : "DNS"}, {"matcher", {{"exact", peer_name}}}};
  return {{"tls_certificates", Json::list({when(!tls.cert_file.empty(), identity)})},
          {"validation_context",
           {{"trusted_ca", inline_lines(tls.ca_pem)},
            {"match_typed_subject_alt_names", Json::list({when(!peer_name.empty(), name)})}}}};
}

/// A list or string without its brackets or quotes, as templates insert it.
std::string unwrapped(const Json& json) {
  return json.absent() ? "" : json.text().substr(1, json.text().size() - 2);
}

class BootstrapBuilder {
 public:
  explicit BootstrapBuilder(const BootstrapOptions& options)
      : options_(options),
        name_(proxycfg::represented_service(options.service)),
        settings_(diagnostics_, "proxy.config",
                  options.use_proxy_config ? options.service.proxy->config.json : "") {}

  Result<Bootstrap> build() && {
    if (constexpr std::string_view kKey = "envoy_telemetry_collector_bind_socket_dir";
        !settings_.text(kKey).empty())
      reject(kKey, "is not supported");
    clusters_ = user_objects("envoy_extra_static_clusters_json", &cluster_names_);
    listeners_ = user_objects("envoy_extra_static_listeners_json");
    add_admin_listeners();
    sinks_.push(stats_sink("envoy_statsd_url", "statsd", "StatsdSink"));
    sinks_.push(stats_sink("envoy_dogstatsd_url", "dog_statsd", "DogStatsdSink"));
    sinks_.extend(user_objects("envoy_extra_stats_sinks_json"));
    stats_ = user_object("envoy_stats_config_json");
    if (stats_.absent())
      stats_ = {{"stats_tags", fixed_tags().extend(name_tags(!options_.omit_deprecated_tags))},
                {"use_all_default_tags", true}};
    if (!settings_.text("envoy_stats_flush_interval").empty())
      flush_interval_ = settings_.duration("envoy_stats_flush_interval");
    tracing_ = user_object("envoy_tracing_json");
    Bootstrap result{assemble().text(), settings_.text("envoy_bootstrap_json_tpl"), template_fields()};
    if (!diagnostics_.failure.ok()) return diagnostics_.failure;
    return result;
  }

 private:
  void reject(std::string_view key, std::string_view problem) {
    diagnostics_.fail(concat({settings_.describe(key), " ", problem}));
  }

  Json user_object(std::string_view key) {
    const std::string text = settings_.text(key);
    if (text.empty()) return {};
    const Result<hcl::Value> value = hcl::parse_json(text);
    if (value.ok() && value->as_object() != nullptr) return Json(*value);
    reject(key, "must be a JSON object. " + value.status().message());
    return {};
  }

  Json user_objects(std::string_view key, std::set<std::string>* names = nullptr) {
    const Result<hcl::Value> list = hcl::parse_json("[" + settings_.text(key) + "]");
    if (!list.ok()) {
      reject(key, "must be JSON objects separated by commas. " + list.status().message());
      return {};
    }
    Json objects;
    for (const hcl::Value& object : *list->as_list()) {
      if (object.as_object() == nullptr) reject(key, "must be JSON objects separated by commas");
      const hcl::Value* const name = object.find("name");
      if (names != nullptr && name != nullptr && name->as_string() != nullptr)
        names->insert(*name->as_string());
      objects.push(Json(object));
    }
    return objects;
  }

  model::ServiceAddress parse_address(std::string_view key, std::string_view text) {
    const base::AddressParts address = base::split_address(text);
    const std::uint16_t port = base::parse_port(address.port.value_or("")).value_or(0);
    if (port == 0 || !is_ip(address.host))
      reject(key, "needs an IP address and a port, not " + base::go_quote(text));
    return {std::string(address.host), port};
  }

  /// A route that lets one part of the admin interface through.
  Json admin_route(const Json& match, std::string_view rewrite, int backend_port = 0) {
    const std::string cluster = backend_port == 0 ? "self_admin" : "prometheus_backend";
    const model::ServiceAddress backend{options_.admin.address,
                                        backend_port == 0 ? options_.admin.port : backend_port};
    if (cluster_names_.insert(cluster).second)
      clusters_.push(bootstrap_cluster(cluster, backend, kDefaultConnectTimeout));
    return {{"match", match}, {"route", {{"cluster", cluster}, {"prefix_rewrite", rewrite}}}};
  }

  void add_admin_listener(std::string_view name, const model::ServiceAddress& at, const Json& route,
                          const Json& tls = {}) {
    const Json host{{"name", "self_admin"}, {"domains", Json::list({"*"})}, {"routes", Json::list({route})}};
    const Json manager =
        extension("envoy.filters.network.http_connection_manager", kConnectionManager,
                  {{"stat_prefix", name},
                   {"codec_type", "HTTP1"},
                   {"normalize_path", true},
                   {"route_config", {{"name", "self_admin_route"}, {"virtual_hosts", Json::list({host})}}},
                   {"http_filters", Json::list({router_filter()})}});
    listeners_.push({{"name", concat({name, "_listener"})},
                     {"address", bootstrap_address(at)},
                     {"filter_chains", Json::list({filter_chain(Json::list({manager}), {}, tls)})}});
  }

  void add_admin_listeners() {
    const Json tls = when(!options_.prometheus_tls.ca_pem.empty(),
                          extension("tls", "transport_sockets.tls.v3.DownstreamTlsContext",
                                    {{"common_tls_context", bootstrap_tls(options_.prometheus_tls, {})}}));
    if (const std::string at = settings_.text("envoy_prometheus_bind_addr"); !at.empty()) {
      add_admin_listener("envoy_prometheus_metrics", parse_address("envoy_prometheus_bind_addr", at),
                         admin_route({{"path", options_.prometheus_path}}, "/stats/prometheus",
                                     options_.prometheus_backend_port),
                         tls);
    }
    if (const std::string at = settings_.text("envoy_stats_bind_addr"); !at.empty())
      add_admin_listener("envoy_metrics", parse_address("envoy_stats_bind_addr", at),
                         admin_route({{"prefix", "/stats"}}, "/stats"), tls);
    if (options_.ready.port != 0)
      add_admin_listener("envoy_ready", options_.ready, admin_route({{"path", "/ready"}}, "/ready"));
  }

  Json stats_sink(std::string_view key, std::string_view name, std::string_view type) {
    std::string url = settings_.text(key);
    if (url.empty()) return {};
    if (url.starts_with('$')) url = options_.environment(url.substr(1)).value_or("");
    for (const std::string_view variable : {"${HOST_IP}", "$HOST_IP"}) {
      if (const std::size_t at = url.find(variable); at != std::string::npos)
        url.replace(at, variable.size(), options_.environment("HOST_IP").value_or(""));
    }
    if (!url.starts_with("udp://") && !url.starts_with("unix:///")) {
      reject(key, "must be udp://IP:PORT or unix:///PATH, or name an environment variable that holds one");
      return {};
    }
    const std::string rest = url.substr(url.find("//") + 2);
    const Json address =
        bootstrap_address(url.starts_with("udp") ? parse_address(key, rest) : model::ServiceAddress{rest});
    return {
        {"name", concat({"envoy.stat_sinks.", name})},
        {"typed_config",
         {{"@type", concat({"type.googleapis.com/envoy.config.metrics.v3.", type})}, {"address", address}}}};
  }

  Json fixed_tags() const {
    std::map<std::string, std::string> values{{"local_cluster", name_},
                                              {"consul.source.service", name_},
                                              {"consul.source.namespace", "default"},
                                              {"consul.source.partition", "default"},
                                              {"consul.source.datacenter", options_.datacenter}};
    for (const std::string& tag : settings_.texts("envoy_stats_tags")) {
      const std::size_t equals = tag.find('=');
      values[base::to_lower(tag.substr(0, equals))] =
          equals == std::string::npos ? "1" : tag.substr(equals + 1);
    }
    Json tags;
    for (const auto& [name, value] : values) tags.push({{"tag_name", name}, {"fixed_value", value}});
    return tags;
  }

  Json admin() {
    model::AccessLogs logs = options_.service.proxy->access_logs;
    if (!logs.enabled && !options_.admin_log_path.empty()) {
      logs.enabled = true;
      logs.type = "file";
      logs.path = options_.admin_log_path;
    }
    return {{"address", bootstrap_address(options_.admin)},
            {"access_log", Json::list({admin_logger(logs, diagnostics_)})}};
  }

  Json assemble() {
    Json agent = bootstrap_cluster(kAgentCluster, options_.agent, std::chrono::seconds(1))
                     .extend(protocol_options("grpc"));
    if (!options_.agent_tls.ca_pem.empty())
      agent.set("transport_socket",
                client_tls(bootstrap_tls(options_.agent_tls, options_.agent_name), options_.agent_name));
    const Json source{
        {"ads", Json::object()}, {"initial_fetch_timeout", Duration()}, {"resource_api_version", "V3"}};
    const Json token{{"key", "x-consul-token"}, {"value", options_.token}};
    const Json service{{"initial_metadata", Json::list({token})},
                       {"envoy_grpc", {{"cluster_name", kAgentCluster}}}};
    // The patterns of SPIFFE IDs exceed Envoy's default limit.
    const Json runtime{{"name", "base"}, {"static_layer", {{"re2.max_program_size.error_level", 1 << 20}}}};
    return {
        {"admin", admin()},
        {"node",
         {{"cluster", name_},
          {"id", options_.service.id.view()},
          {"metadata",
           {{"namespace", "default"}, {"partition", "default"}, {"node_name", if_set(options_.node_name)}}}}},
        {"layered_runtime", {{"layers", Json::list({runtime})}}},
        {"static_resources",
         {{"clusters", Json::list({agent}).extend(clusters_)}, {"listeners", listeners_}}},
        {"stats_sinks", sinks_},
        {"stats_config", stats_},
        {"stats_flush_interval", flush_interval_},
        {"tracing", tracing_},
        {"dynamic_resources",
         {{"lds_config", source},
          {"cds_config", source},
          {"ads_config",
           {{"api_type", "DELTA_GRPC"},
            {"transport_api_version", "V3"},
            {"set_node_on_first_message_only", true},
            {"grpc_services", Json::list({service})}}}}}};
  }

  /// Strings are escaped for use between quotes.
  std::map<std::string_view, std::string> template_fields() const {
    const bool by_socket = is_socket_path(options_.agent);
    std::map<std::string_view, std::string> fields{{"StatsConfigJSON", stats_.text()},
                                                   {"TracingConfigJSON", tracing_.text()}};
    for (const JsonField& field : std::initializer_list<JsonField>{
             {"ProxyCluster", name_},
             {"ProxySourceService", name_},
             {"ProxyID", options_.service.id.view()},
             {"NodeName", options_.node_name},
             {"Namespace", ""},
             {"Partition", ""},
             {"Datacenter", options_.datacenter},
             {"Token", options_.token},
             {"AgentAddress", when(!by_socket, options_.agent.address)},
             {"AgentSocket", when(by_socket, options_.agent.address)},
             {"AgentPort", std::to_string(options_.agent.port)},
             {"AgentTLS", when(!options_.agent_tls.ca_pem.empty(), "true")},
             {"AgentCAPEM", options_.agent_tls.ca_pem},
             {"LocalAgentClusterName", kAgentCluster},
             {"AdminBindAddress", options_.admin.address},
             {"AdminBindPort", std::to_string(options_.admin.port)},
             {"AdminAccessLogPath", options_.admin_log_path.empty() ? "/dev/null" : options_.admin_log_path},
             {"AdminAccessLogConfig", ""},
             {"StaticSecretsJSON", ""},
             {"StaticClustersJSON", clusters_},
             {"StaticListenersJSON", listeners_},
             {"StatsSinksJSON", sinks_},
             {"StatsFlushInterval", flush_interval_}})
      fields[field.key] = unwrapped(field.value);
    return fields;
  }

  const BootstrapOptions& options_;
  const std::string name_;
  Diagnostics diagnostics_;
  const Settings settings_;
  std::set<std::string> cluster_names_;
  Json clusters_, listeners_, sinks_, stats_, flush_interval_, tracing_;
};

}  // namespace

Result<Bootstrap> make_bootstrap(const BootstrapOptions& options) {
  return BootstrapBuilder(options).build();
}

}  // namespace discovery::envoy
