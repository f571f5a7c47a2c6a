#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lib/frontend/envoy/context.h"
#include "lib/model/mesh/discovery_chain.h"

namespace discovery::envoy {

/// Makes the resources that lead to one upstream of a sidecar, an ingress gateway or an API gateway.
class UpstreamResources {
 public:
  UpstreamResources(Context& context, const proxycfg::Upstream& upstream);

  /// The name of its listener and routes, such as "db?dc=dc2".
  const std::string& id() const { return id_; }
  /// Names it in messages.
  std::string label() const;
  const Settings& settings() const { return settings_; }
  /// Whether the override in `key` applies. As in Consul, it does not with a router, splitter or resolver.
  bool has_override(std::string_view key) const;

  /// Call one of these before the functions below. The first takes the limits from the upstream's config. If
  /// they fail inside Context::attempt(), the functions below still work, and lead to no endpoints.
  void add_clusters();
  void add_clusters(const Settings& limits, const Settings& passive_health_check);

  /// The network filter for the upstream's protocol. Adds the routes that it needs.
  Json filter() const;
  Json tcp_filter() const;
  const std::string& cluster() const { return cluster_; }
  Json routes() const;
  /// Null unless the upstream names a peer's service that can be called.
  const proxycfg::ImportedService* imported() const { return imported_; }

 private:
  void add_resolver(const model::ChainNode& node, const Json& options);
  Assignment endpoints_of(const std::string& cluster, const std::string& target_id) const;
  void add_peer_target(const std::string& cluster, const std::string& target_id, Json options);
  void add_prepared_query(const Json& options);
  void add_cluster(const Assignment& endpoints, const Json& tls, const Json& options);
  std::string stat_prefix() const;

  Context& context_;
  const proxycfg::Upstream& upstream_;
  const model::DiscoveryChain* const chain_;
  const proxycfg::ImportedService* const imported_;
  const std::string id_;
  const Settings settings_;
  const std::string protocol_;
  std::string cluster_;  ///< for traffic that is neither routed nor split
};

/// Names an upstream in messages.
std::string upstream_label(const model::Upstream& upstream);

/// Reports the extensions of another service's service-defaults that would change a proxy which connects to
/// it.
void check_remote_extension(Context& context, const Part& extension, std::string_view service);

/// Appends the instances of a chain's target to an assignment. For a gRPC client, a peer's service has none.
void append_target(Context& context, const proxycfg::Upstream& upstream, const std::string& target_id,
                   Assignment& assignment);
/// A resolver's target, then its failover targets.
std::vector<std::string> targets_in_order(Context& context, const model::ChainNode& resolver);
/// Adds a cluster without endpoints for an upstream that has no chain, warns of it, and returns its name.
std::string add_unavailable_cluster(Context& context, const model::Upstream& upstream);

}  // namespace discovery::envoy
