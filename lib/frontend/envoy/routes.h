#pragma once

/// \file
/// HTTP routes from discovery chains.

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lib/frontend/envoy/context.h"
#include "lib/model/mesh/discovery_chain.h"

namespace discovery::envoy {

/// Records with `Add`, `Set` and `Remove`. A later one wins for the same header.
struct HeaderChanges {
  std::vector<Part> request{};
  std::vector<Part> response{};

  /// From a record with `RequestHeaders` and `ResponseHeaders`.
  static HeaderChanges of(const Part& owner);
  void append(const HeaderChanges& later);
  /// Members of a virtual host, a route or a weighted cluster.
  Json fields() const;
};

/// A cluster's share of a route's requests.
struct RouteShare {
  std::string cluster{};
  double fraction = 1;
  HeaderChanges headers{};
};

/// Has the local name of the peer in it, so that no peer can name another cluster.
std::string peer_cluster(const Context& context, std::string_view service, const std::string& peer);
std::string target_cluster(const Context& context, const model::DiscoveryChain& chain,
                           const std::string& target_id);
/// The splitter or resolver for requests that match no route.
const model::ChainNode& default_node(const model::DiscoveryChain& chain);
/// Where a splitter or resolver leads.
std::vector<RouteShare> shares_of(const Context& context, const model::DiscoveryChain& chain,
                                  const model::ChainNode& node);

/// A RouteAction with its clusters and hash policies.
Json route_action(const std::vector<RouteShare>& shares, const Part& load_balancer);
/// From a route's destination or a retry filter; absent if it asks for no retries.
Json retry_policy(const Part& retries);
/// A list of one route.
Json single_route(const Json& action, std::string_view exact_path = {});
/// A route that answers 503.
Json closed_route(const Json& match);
/// A route from a user's entry: `fields` are all but its match. If Envoy rejects those, the route answers
/// 503; if it rejects the match, the route becomes `unmatched`.
Json switchable_route(const std::string& label, const Json& match, const Json& fields,
                      const Json& unmatched = {});
/// The further prefix that a route must match first so that its rewrite gives no double slash; or empty.
std::string slashed_prefix(std::string_view prefix, std::string_view rewrite);

Json chain_routes(Context& context, const model::DiscoveryChain& chain);
Json virtual_host(std::string_view name, const Json& routes, const Json& domains = Json::list({"*"}));
/// Each host with and without the port. Leaves out those in `taken`, and adds the others to it.
Json host_domains(const std::vector<std::string>& hosts, std::int64_t port, std::set<std::string>& taken);

}  // namespace discovery::envoy
