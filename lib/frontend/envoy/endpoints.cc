#include "lib/frontend/envoy/endpoints.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <vector>

#include "lib/agent/proxycfg/peer_checks.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/best_address.h"

namespace discovery::envoy {
namespace {

constexpr std::int64_t kMaxEnvoyWeight = 128;  // as in Consul

/// One endpoint that a client cannot parse would make it reject them all.
bool is_dialable(const InstanceEndpoint& endpoint) {
  return endpoint.port >= 0 && endpoint.port <= UINT16_MAX && is_ip(endpoint.address);
}

Json lb_endpoint(const Json& address, bool healthy, std::int64_t weight) {
  return {{"endpoint", {{"address", address}}},
          {"health_status", healthy ? "HEALTHY" : "UNHEALTHY"},
          {"load_balancing_weight", weight}};
}

std::vector<InstanceEndpoint> endpoints_in(const Assignment& assignment, std::size_t list,
                                           const proxycfg::Snapshot& snapshot) {
  std::vector<InstanceEndpoint> endpoints;
  if (list >= assignment.lists.size()) return endpoints;
  const bool only_passing = list < assignment.only_passing.size() && assignment.only_passing[list];
  for (const model::CheckServiceNode& instance : instances_of(snapshot, assignment.lists[list]))
    endpoints.push_back(endpoint_of(instance, assignment.datacenter, only_passing));
  return endpoints;
}

Json envoy_localities(const Assignment& assignment, const proxycfg::Snapshot& snapshot) {
  std::vector<InstanceEndpoint> endpoints = endpoints_in(assignment, 0, snapshot);
  bool reachable = true;
  if (assignment.layout == Assignment::Layout::kGateways) {
    reachable = std::any_of(endpoints.begin(), endpoints.end(),
                            [](const InstanceEndpoint& one) { return one.healthy; });
    endpoints = endpoints_in(assignment, 1, snapshot);
  }
  Json list;
  for (const InstanceEndpoint& endpoint : endpoints) {
    if (!is_dialable(endpoint)) continue;
    list.push(lb_endpoint(socket_address(endpoint.address, endpoint.port), reachable && endpoint.healthy,
                          std::min(endpoint.weight, kMaxEnvoyWeight)));
  }
  return Json::list({Json{{"lb_endpoints", list}}});
}

/// gRPC rejects duplicate addresses and gaps between priorities (gRFC A27). Its round robin honours only the
/// weights of localities, whereas its ring hash multiplies them with those of endpoints (A42).
Json grpc_localities(const Assignment& assignment, const proxycfg::Snapshot& snapshot) {
  struct Group {
    Json endpoints;
    std::int64_t weight = 0;
  };
  const bool hashed = assignment.layout == Assignment::Layout::kGrpcRingHash;
  std::set<std::string> seen;
  Json localities;
  int priority = 0;
  for (std::size_t list = 0; list < assignment.lists.size(); ++list) {
    std::map<std::int64_t, Group> groups;
    for (const InstanceEndpoint& endpoint : endpoints_in(assignment, list, snapshot)) {
      if (!endpoint.healthy || !is_dialable(endpoint)) continue;
      const Json address = socket_address(canonical_ip(endpoint.address), endpoint.port);
      if (!seen.insert(address.text()).second) continue;
      Group& group = groups[hashed ? 1 : endpoint.weight];
      group.endpoints.push(lb_endpoint(address, true, endpoint.weight));
      group.weight = hashed ? 1 : group.weight + endpoint.weight;
    }
    for (const auto& [weight, group] : groups) {
      localities.push(
          {{"locality",
            {{"zone", "target-" + std::to_string(list)}, {"sub_zone", "weight-" + std::to_string(weight)}}},
           {"lb_endpoints", group.endpoints},
           {"load_balancing_weight", group.weight},
           {"priority", priority}});
    }
    if (!groups.empty()) ++priority;
  }
  return localities;
}

}  // namespace

InstanceEndpoint endpoint_of(const model::CheckServiceNode& instance, std::string_view datacenter,
                             bool only_passing) {
  const model::ServiceInstance& service = *instance.service;
  const model::Node& node = *instance.node;
  const bool remote = !service.peer.empty() || (!node.datacenter.empty() && node.datacenter != datacenter);
  const model::BestAddress address = model::best_address(instance, remote);
  InstanceEndpoint endpoint{address.host, address.port, service.weights.passing};
  for (const model::CheckPtr& check : instance.checks) {
    if (check->status == model::kPassing) continue;
    if (!instance.is_protected && (only_passing || model::is_failing(check->status)))
      endpoint.healthy = false;
    if (check->status == model::kWarning) endpoint.weight = service.weights.warning;
  }
  if (endpoint.weight < 1) endpoint.healthy = false;
  endpoint.weight = std::clamp<std::int64_t>(endpoint.weight, 1, UINT16_MAX);
  return endpoint;
}

const model::CheckServiceNodes& instances_of(const proxycfg::Snapshot& snapshot,
                                             const proxycfg::InstanceKey& key) {
  static const model::CheckServiceNodes none;
  const auto found = snapshot.instances.find(key);
  return found == snapshot.instances.end() ? none : *found->second;
}

bool is_ip(std::string_view address) { return base::is_ip_address(address); }

bool is_host_name(std::string_view address) {
  if (address.ends_with('.')) address.remove_suffix(1);
  return proxycfg::is_plain_name(address) && !is_ip(address);
}

std::string canonical_ip(std::string_view address) {
  const auto ip = base::IpAddress::parse(address);
  return ip ? ip->to_text() : std::string();
}

Json host_range(std::string_view ip) {
  return {{"address_prefix", ip}, {"prefix_len", ip.find(':') == std::string_view::npos ? 32 : 128}};
}

Json socket_address(std::string_view host, std::int64_t port) {
  return {{"socket_address", {{"address", host}, {"port_value", port}}}};
}

Json single_endpoint(std::string_view cluster, const Json& address, bool healthy) {
  const Json locality{{"lb_endpoints", Json::list({lb_endpoint(address, healthy, 1)})}};
  return {{"cluster_name", cluster}, {"endpoints", Json::list({locality})}};
}

std::string assignment_warning(const Assignment& assignment, const proxycfg::Snapshot& snapshot) {
  const bool through_gateways = assignment.layout == Assignment::Layout::kGateways;
  for (std::size_t list = through_gateways ? 1 : 0; list < assignment.lists.size(); ++list) {
    for (const model::CheckServiceNode& instance : instances_of(snapshot, assignment.lists[list])) {
      const InstanceEndpoint endpoint = endpoint_of(instance, assignment.datacenter, false);
      if (is_dialable(endpoint)) continue;
      return concat({"instance ", base::go_quote(instance.service->id), " receives no traffic: ",
                     base::go_quote(endpoint.address), " is not an IP address with a valid port"});
    }
  }
  return {};
}

bool is_unknown(const Assignment& assignment, const proxycfg::Snapshot& snapshot) {
  const std::size_t needed = assignment.layout == Assignment::Layout::kGateways ? 2 : 1;
  for (std::size_t list = 0; list < std::min(needed, assignment.lists.size()); ++list) {
    if (&instances_of(snapshot, assignment.lists[list]) == proxycfg::unknown_instances().get()) return true;
  }
  return false;
}

std::string render_assignment(const Assignment& assignment, const proxycfg::Snapshot& snapshot) {
  const bool grpc = assignment.layout == Assignment::Layout::kGrpcRoundRobin ||
                    assignment.layout == Assignment::Layout::kGrpcRingHash;
  const Json result{
      {"cluster_name", assignment.name},
      {"endpoints", grpc ? grpc_localities(assignment, snapshot) : envoy_localities(assignment, snapshot)}};
  return result.text();
}

}  // namespace discovery::envoy
