#include "lib/frontend/envoy/upstreams.h"

#include <cstddef>
#include <set>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/gateways.h"
#include "lib/frontend/envoy/listeners.h"
#include "lib/frontend/envoy/overrides.h"
#include "lib/frontend/envoy/routes.h"
#include "lib/frontend/envoy/transport.h"
#include "lib/model/config/envoy_checks.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::envoy {
namespace {

bool is_prepared_query(const model::Upstream& upstream) {
  return upstream.destination_type == "prepared_query";
}

std::string upstream_id(const model::Upstream& upstream) {
  const std::string name =
      concat({is_prepared_query(upstream) ? "prepared_query:" : "", upstream.destination_name});
  if (!upstream.destination_peer.empty()) return concat({name, "?peer=", upstream.destination_peer});
  return concat({name, upstream.datacenter.empty() ? "" : "?dc=", upstream.datacenter});
}

const proxycfg::ImportedService* find_import(const Context& context, const proxycfg::Upstream& upstream,
                                             const std::string& target_id) {
  const auto key = upstream.targets.find(target_id);
  if (key == upstream.targets.end()) return nullptr;
  const auto found = context.config.imports.find(key->second);
  return found == context.config.imports.end() ? nullptr : &found->second;
}

}  // namespace

std::string upstream_label(const model::Upstream& upstream) {
  return "upstream " + base::go_quote(upstream_id(upstream));
}

void check_remote_extension(Context& context, const Part& extension, std::string_view service) {
  if (extension.text("Name") != "builtin/aws/lambda") return;
  const std::string subject = R"(Envoy extension "builtin/aws/lambda" of service )" + base::go_quote(service);
  if (extension.flag("Required"))
    return context.fail(subject + " is required, but extensions are not supported");
  context.warn(subject + " is not applied: extensions are not supported");
}

void append_target(Context& context, const proxycfg::Upstream& upstream, const std::string& target_id,
                   Assignment& assignment) {
  const model::ChainTarget& target = upstream.chain->targets.at(target_id);
  if (!target.peer.empty() && context.for_grpc())
    return context.warn(
        concat({"service ", base::go_quote(target.service), " of peer ", base::go_quote(target.peer),
                " has no endpoints: gRPC clients cannot call peers"}));
  assignment.datacenter = context.config.datacenter;
  assignment.lists.push_back(upstream.targets.at(target_id));
  assignment.only_passing.push_back(target.only_passing);
}

std::vector<std::string> targets_in_order(Context& context, const model::ChainNode& resolver) {
  if (!resolver.failover.empty() && resolver.failover_policy.part.text("Mode") == "order-by-locality")
    context.warn("the failover policy order-by-locality is not supported, so targets are tried in sequence");
  std::vector<std::string> targets = resolver.failover;
  targets.insert(targets.begin(), resolver.target);
  return targets;
}

std::string add_unavailable_cluster(Context& context, const model::Upstream& upstream) {
  const std::string& peer = upstream.destination_peer;
  context.warn(concat({"upstream ", base::go_quote(upstream_id(upstream)), " has no endpoints: ",
                       peer.empty() ? "its discovery chain is not available"
                                    : "it is not imported from peer " + base::go_quote(peer)}));
  std::string name = "unavailable~" + upstream.destination_name;
  const auto layout =
      context.for_grpc() ? Assignment::Layout::kGrpcRoundRobin : Assignment::Layout::kInstances;
  context.add_cluster(name, discovered_endpoints(context), Assignment{.name = name, .layout = layout});
  return name;
}

UpstreamResources::UpstreamResources(Context& context, const proxycfg::Upstream& upstream)
    : context_(context),
      upstream_(upstream),
      chain_(upstream.chain.get()),
      imported_(find_import(context, upstream, "")),
      id_(upstream_id(upstream.definition)),
      settings_(context, "the config of upstream " + base::go_quote(id_), upstream.definition.config.json),
      protocol_(imported_ != nullptr ? imported_->protocol
                                     : settings_.protocol(chain_ != nullptr ? chain_->protocol : "")) {}

std::string UpstreamResources::label() const { return upstream_label(upstream_.definition); }

bool UpstreamResources::has_override(std::string_view key) const {
  if (settings_.text(key).empty()) return false;
  if (chain_ != nullptr ? chain_->is_default : !upstream_.targets.empty()) return true;
  context_.warn(settings_.describe(key) + " is not applied: it needs the default discovery chain");
  return false;
}

void UpstreamResources::add_clusters() {
  add_clusters(settings_.block("limits"), settings_.block("passive_health_check"));
}

void UpstreamResources::add_clusters(const Settings& limits, const Settings& passive_health_check) {
  if (!context_.outbound_refusal.empty()) context_.fail(context_.outbound_refusal);
  for (const std::string& key : model::unused_config_keys(upstream_.definition.config.json, true))
    context_.warn(settings_.describe(base::go_quote(key)) + " has no effect");
  if (chain_ != nullptr) {
    for (const model::EntryPart& remote : chain_->extensions)
      check_remote_extension(context_, remote.part, chain_->service);
  }
  Settings health = passive_health_check;
  if (imported_ != nullptr && !health.has("max_ejection_percent")) {
    // As in Consul: only failed requests tell that the service behind a peer's gateways is down.
    const Result<hcl::Value> all = hcl::parse_json(R"({"max_ejection_percent":100})");
    health.overlay(&*all);
  }
  Json options =
      circuit_breakers(limits).extend(outlier_detection(health)).extend(protocol_options(protocol_));
  // A chain has this timeout compiled in, but a malformed value must still be reported.
  const Duration timeout = connect_timeout(settings_, "connect_timeout_ms");
  if (is_prepared_query(upstream_.definition))
    return add_prepared_query(options.set("connect_timeout", timeout));
  if (imported_ != nullptr) {
    cluster_ =
        peer_cluster(context_, upstream_.definition.destination_name, upstream_.definition.destination_peer);
    return add_peer_target(cluster_, "", options.set("connect_timeout", timeout));
  }
  if (chain_ == nullptr) {
    cluster_ = add_unavailable_cluster(context_, upstream_.definition);
    return;
  }
  cluster_ = shares_of(context_, *chain_, default_node(*chain_)).at(0).cluster;
  for (const auto& [key, node] : chain_->nodes) {
    if (node.type == "resolver") add_resolver(node, options);
  }
}

void UpstreamResources::add_cluster(const Assignment& endpoints, const Json& tls, const Json& options) {
  if (has_override("envoy_cluster_json")) {
    cluster_ = add_custom_cluster(context_, settings_, "envoy_cluster_json", endpoints.name, tls, endpoints);
  } else {
    context_.add_cluster(endpoints.name,
                         discovered_endpoints(context_).extend(options).set("transport_socket", tls),
                         endpoints);
  }
}

Assignment UpstreamResources::endpoints_of(const std::string& cluster, const std::string& target_id) const {
  Assignment endpoints{.name = cluster, .datacenter = context_.config.datacenter};
  if (chain_ != nullptr) {
    append_target(context_, upstream_, target_id, endpoints);
  } else {
    endpoints.lists.push_back(upstream_.targets.at(target_id));
  }
  if (const auto gateways = upstream_.gateways.find(target_id); gateways != upstream_.gateways.end()) {
    endpoints.lists.push_back(gateways->second);
    endpoints.layout = Assignment::Layout::kGateways;
  }
  return endpoints;
}

void UpstreamResources::add_peer_target(const std::string& cluster, const std::string& target_id,
                                        Json options) {
  const proxycfg::ImportedService* const service = find_import(context_, upstream_, target_id);
  // Static, because without TLS it must never get the endpoints that are sent for its successor.
  if (service == nullptr) return context_.add_cluster(cluster, options.set("type", "STATIC"));
  const proxycfg::PeerTrust& peer = context_.config.peers.at(upstream_.targets.at(target_id).peer);
  const Json tls = mesh_client_tls(context_, service->sni, service->uris, &peer);
  const Assignment endpoints = endpoints_of(cluster, target_id);
  const Json named = upstream_.gateways.contains(target_id) ? Json() : named_endpoint(context_, endpoints);
  if (named.absent() || has_override("envoy_cluster_json")) return add_cluster(endpoints, tls, options);
  context_.add_cluster(cluster, options.extend(named).extend(no_panic_mode()).set("transport_socket", tls));
}

void UpstreamResources::add_resolver(const model::ChainNode& node, const Json& options) {
  const std::string name = target_cluster(context_, *chain_, node.target);
  // If several upstreams lead to a service, the settings of the one that names it win.
  if (context_.has_cluster(name) && chain_->targets.at(node.target).service != chain_->service) return;
  const std::vector<std::string> targets = targets_in_order(context_, node);
  const Json timeout = if_set(node.connect_timeout);
  Json members;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    const std::string member =
        targets.size() > 1 ? concat({"failover-target~", std::to_string(i), "~", name}) : name;
    members.push(member);
    Json fields{{"alt_stat_name", member}, {"connect_timeout", timeout}};
    fields.extend(options).extend(balancing(context_, node.load_balancer.part));
    const model::ChainTarget& target = chain_->targets.at(targets[i]);
    if (target.peer.empty()) {
      const std::string uri = model::service_uri(context_.trust_domain, target.datacenter, target.service);
      add_cluster(endpoints_of(member, targets[i]), mesh_client_tls(context_, target.sni, {uri}), fields);
    } else {
      add_peer_target(member, targets[i], fields);
    }
  }
  if (targets.size() == 1) return;
  const Json aggregate =
      extension("envoy.clusters.aggregate", "clusters.aggregate.v3.ClusterConfig", {{"clusters", members}});
  context_.add_cluster(name, {{"alt_stat_name", name},
                              {"connect_timeout", timeout},
                              {"lb_policy", "CLUSTER_PROVIDED"},
                              {"cluster_type", aggregate}});
}

void UpstreamResources::add_prepared_query(const Json& options) {
  const proxycfg::InstanceKey& key = upstream_.targets.at("");
  cluster_ = concat({key.service, ".default.", key.datacenter, ".query.", context_.trust_domain});
  // Only the results tell which service and datacenter a query leads to.
  std::set<std::string> uris;
  for (const model::CheckServiceNode& instance : context_.instances(key)) {
    const std::string_view datacenter =
        instance.node->datacenter.empty() ? key.datacenter : instance.node->datacenter.view();
    uris.insert(model::service_uri(context_.trust_domain, datacenter,
                                   proxycfg::represented_service(*instance.service)));
  }
  // An empty list would accept every service; this ID is nobody's.
  if (uris.empty()) uris.insert(model::service_uri(context_.trust_domain, key.datacenter, ""));
  add_cluster({.name = cluster_, .lists = {key}, .datacenter = context_.config.datacenter},
              mesh_client_tls(context_, cluster_, uris), options);
}

std::string UpstreamResources::stat_prefix() const {
  const model::Upstream& definition = upstream_.definition;
  if (chain_ != nullptr)
    return concat({"upstream.", chain_->service, ".default.default.", chain_->datacenter});
  if (definition.destination_peer.empty()) return "upstream." + id_;
  return concat({"upstream_peered.", definition.destination_name, ".default.", definition.destination_peer});
}

Json UpstreamResources::tcp_filter() const { return tcp_proxy(context_, stat_prefix(), cluster_); }

Json UpstreamResources::routes() const {
  return chain_ == nullptr || chain_->is_default ? single_route({{"cluster", cluster_}})
                                                 : chain_routes(context_, *chain_);
}

Json UpstreamResources::filter() const {
  if (!model::is_http_like(protocol_)) return tcp_filter();
  HttpProxy proxy{stat_prefix(), protocol_};
  if (chain_ == nullptr || chain_->is_default) {
    proxy.routes =
        inline_routes(id_, virtual_host(proxy.stat_prefix.substr(proxy.stat_prefix.find('.') + 1), routes()));
  } else {
    context_.add_routes(id_, Json::list({virtual_host(id_, routes())}));
    proxy.routes = discovered_routes(context_, id_);
  }
  return http_proxy(context_, proxy);
}

}  // namespace discovery::envoy
