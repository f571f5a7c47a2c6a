#include "lib/frontend/envoy/context.h"

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/endpoints.h"
#include "lib/model/mesh/authority.h"

namespace discovery::envoy {

Context::Context(const proxycfg::Snapshot& snapshot)
    : config(*snapshot.config),
      proxy(*config.service->proxy),
      trust_domain(config.authority->trust_domain()),
      settings(*this, "the proxy's config", proxy.config.json),
      mesh(entry(model::kMesh, "mesh")),
      snapshot_(snapshot) {
  warnings.insert(config.warnings.begin(), config.warnings.end());
}

Part Context::entry(std::string_view kind, std::string_view name) const {
  const model::ConfigEntryPtr found = config.entry(kind, name);
  return found ? found->root() : Part();
}

const proxycfg::Identity& Context::identity(std::string_view service) {
  const auto found = config.identities.find(std::string(service));
  if (found != config.identities.end() && found->second.leaf) return found->second;
  fail("there is no certificate for service " + base::go_quote(service));
  return no_identity_;
}

const model::CheckServiceNodes& Context::instances(const proxycfg::InstanceKey& key) {
  read_instances_ = true;
  return instances_of(snapshot_, key);
}

Json Context::ads() const {
  return {{"ads", Json::object()},
          {"initial_fetch_timeout", settings.milliseconds("xds_fetch_timeout_ms")},
          {"resource_api_version", "V3"}};
}

std::string Context::datacenter_sni(std::string_view datacenter) const {
  return concat({datacenter, ".internal.", trust_domain});
}

std::string Context::service_sni(std::string_view service, std::string_view subset) const {
  return concat({subset, subset.empty() ? "" : ".", service, ".default.", datacenter_sni(config.datacenter)});
}

std::string Context::destination_sni(std::string_view service, std::string_view address) const {
  std::string label(address);
  for (char& c : label) {
    if (c == '.' || c == ':') c = '-';
  }
  return "destination." + service_sni(service, label);
}

void Context::add_cluster(const std::string& name, const Json& fields, std::optional<Assignment> assignment,
                          std::string origin) {
  Resource& cluster = clusters_[name];
  cluster = {name, Json{{"name", name}}.extend(fields).text(), {}, std::move(origin)};
  if (!assignment) return;
  cluster.children.push_back(assignment->name);
  assignments_[cluster.children.front()] = *std::move(assignment);
}

void Context::add_listener(const std::string& name, const Json& fields) {
  std::string json = Json{{"name", name}}.extend(fields).text();
  Resource& listener = listeners_[name];
  if (!listener.json.empty() && listener.json != json)
    fail("two listeners are named " + base::go_quote(name));
  listener = {
      name, std::move(json), {next_routes_.begin(), next_routes_.end()}, std::exchange(next_origin_, {})};
  next_routes_.clear();
}

void Context::add_routes(const std::string& name, const Json& virtual_hosts) {
  const Json routes{{"name", name},
                    {"virtual_hosts", virtual_hosts},
                    {"validate_clusters", when(mesh.flag("ValidateClusters"), true)}};
  routes_[name] = {name, routes.text()};
}

Result<Resources> Context::finish() {
  if (!failure.ok()) return failure;
  Resources result{.depend_on_instances = read_instances_, .warnings = {warnings.begin(), warnings.end()}};
  for (auto& [name, cluster] : clusters_) {
    for (const std::string& child : cluster.children) {
      if (auto node = assignments_.extract(child)) result.assignments.push_back(std::move(node.mapped()));
    }
    result.clusters.push_back(std::move(cluster));
  }
  for (auto& [name, listener] : listeners_) {
    // An override may get its routes from elsewhere.
    std::erase_if(listener.children, [this](const std::string& child) { return !routes_.contains(child); });
    result.listeners.push_back(std::move(listener));
  }
  for (auto& [name, routes] : routes_) result.routes.push_back(std::move(routes));
  return result;
}

}  // namespace discovery::envoy
