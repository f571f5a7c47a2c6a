#pragma once

/// \file
/// What several kinds of gateways share.

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "lib/frontend/envoy/context.h"

namespace discovery::envoy {

/// The distinct addresses that a gateway listens on, by name.
std::map<std::string, model::ServiceAddress> gateway_addresses(Context& context);
/// Adds a listener on each of them, which selects among the filter chains of `chains_of(name)` by server
/// name.
void add_gateway_listeners(Context& context, std::string_view direction,
                           const std::function<Json(const std::string& name)>& chains_of);
/// Their distinct hosts, for gateways whose entry gives the ports.
std::set<std::string> gateway_hosts(Context& context);
std::map<std::string_view, const proxycfg::Upstream*> upstreams_by_service(const Context& context);

/// Members of each cluster of a terminating or mesh gateway. `remote`: it leaves the datacenter or the mesh.
Json gateway_cluster_options(const Context& context, const Part& resolver, bool remote);
/// The instances of a subset. No subset means the resolver's default one.
Assignment subset_assignment(const Context& context, const std::string& service, const std::string& subset);
/// Members of a cluster for the first healthy instance with a host name. Absent if none has a name.
Json named_endpoint(Context& context, const Assignment& instances);
/// Adds a cluster for instances that may have host names. If any has, Envoy resolves the first healthy one.
void add_external_cluster(Context& context, const Assignment& instances, Json options);

}  // namespace discovery::envoy
