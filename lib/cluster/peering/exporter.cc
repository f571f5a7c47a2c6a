#include "lib/cluster/peering/exporter.h"

#include <algorithm>
#include <functional>

#include "lib/cluster/peering/local_cluster.h"
#include "lib/model/config/config_entry.h"

namespace discovery::peering {

void Exporter::subscribe(ResourceType type) {
  if (!subscriptions_.insert(type).second) return;
  rules_stale_ = rules_stale_ || type == ResourceType::kService;
  for (const Task task : {Task::kBundle, Task::kAddresses, Task::kGateways, Task::kList}) enqueue(task);
}

void Exporter::enqueue(Task task, const std::string& key) {
  // As in Consul, the list comes with a subscription to services.
  ResourceType type = ResourceType::kService;
  if (task == Task::kBundle) type = ResourceType::kTrustBundle;
  if (task == Task::kAddresses) type = ResourceType::kServerAddresses;
  if (subscriptions_.contains(type) && queued_.emplace(task, key).second) queue_.emplace_back(task, key);
}

void Exporter::on_commit(const state::Touched& touched) {
  for (const auto& [topic, name, instance] : touched) {
    switch (topic) {
      case state::Topic::kService:
        if (name == model::kConsulService) enqueue(Task::kAddresses);
        if (rules_.wildcard || exported_.contains(name)) enqueue(Task::kInstances, name);
        break;
      case state::Topic::kMeshService:
      case state::Topic::kGatewaysTo:
        if (name.empty()) enqueue(Task::kAllProxies);
        if (exported_.contains(name)) enqueue(Task::kProxies, name);
        break;
      case state::Topic::kAuthority:
        enqueue(Task::kBundle);
        enqueue(Task::kGateways);
        break;
      case state::Topic::kFederation:
        enqueue(Task::kAddresses);
        enqueue(Task::kGateways);
        break;
      case state::Topic::kConfig:
        on_config(name);
        break;
      default:
        break;
    }
  }
}

void Exporter::on_config(std::string_view subject) {
  const std::string_view kind = subject.substr(0, subject.find('\0'));
  const bool routing =
      kind == model::kServiceRouter || kind == model::kServiceSplitter || kind == model::kServiceResolver;
  if (kind == model::kMesh) enqueue(Task::kAddresses);
  if (routing || kind == model::kServiceDefaults || kind == model::kProxyDefaults) enqueue(Task::kAllProxies);
  if ((routing || kind == model::kExportedServices) && subscriptions_.contains(ResourceType::kService)) {
    rules_stale_ = true;
    enqueue(Task::kList);
  }
}

std::optional<Resource> Exporter::step(const state::Snapshot& snapshot) {
  // First, so that nothing is sent after its export was withdrawn.
  if (std::exchange(rules_stale_, false)) update_rules(snapshot);
  const Work work = std::move(queue_.front());
  queue_.pop_front();
  queued_.erase(work);
  switch (work.first) {
    case Task::kGateways:
      update_gateways(snapshot);
      break;
    case Task::kAllProxies:
      for (const auto& [key, name] : exported_) enqueue(Task::kProxies, key);
      break;
    case Task::kList:
      return if_changed(work,
                        {ResourceType::kServiceList, "exported-service-list", encode_names(services())});
    case Task::kInstances:
      return read_instances(snapshot, work);
    case Task::kProxies:
      if (const auto name = exported_.find(work.second); name != exported_.end()) {
        return if_changed(work, {ResourceType::kService, name->second + std::string(kProxySuffix),
                                 encode_instances(exported_proxies(snapshot, mesh_, name->second))});
      }
      break;
    case Task::kBundle:
      if (const auto bundle = own_bundle(snapshot))
        return if_changed(work, {ResourceType::kTrustBundle, "roots", encode_bundle(*bundle)});
      break;
    case Task::kAddresses:
      if (const auto addresses = own_addresses(snapshot, mesh_.datacenter); addresses.ok())
        return if_changed(work, {ResourceType::kServerAddresses, "server-addrs", encode_names(*addresses)});
      break;
  }
  return std::nullopt;
}

model::Names Exporter::services() const {
  model::Names names;
  for (const auto& [key, name] : exported_) names.push_back(name);
  return names;
}

void Exporter::update_rules(const state::Snapshot& snapshot) {
  rules_ = state::export_rules(snapshot, mesh_.peer);
  const state::ServiceNames wanted = state::exported_names(snapshot, rules_);
  for (const auto& [key, name] : state::ServiceNames(exported_)) {
    if (!wanted.contains(key)) set_exported(key, std::nullopt);
  }
  for (const auto& [key, name] : wanted) set_exported(key, name);
}

void Exporter::update_gateways(const state::Snapshot& snapshot) {
  model::CheckServiceNodes gateways;
  for (const model::CheckServiceNode& gateway : mesh_gateways(snapshot, mesh_.datacenter))
    gateways.push_back(exported_row(gateway));
  std::string trust_domain = own_bundle(snapshot).value_or(model::TrustBundle()).trust_domain;
  if (trust_domain == mesh_.trust_domain && encode_instances(gateways) == encode_instances(mesh_.gateways))
    return;
  mesh_.gateways = std::move(gateways);
  mesh_.trust_domain = std::move(trust_domain);
  enqueue(Task::kAllProxies);
}

void Exporter::set_exported(const std::string& key, const std::optional<std::string>& name) {
  const auto known = exported_.find(key);
  if (known == exported_.end() ? !name : name == known->second) return;
  if (name) {
    exported_[key] = *name;
  } else {
    exported_.erase(known);
  }
  for (const Task task : {Task::kInstances, Task::kProxies}) {
    sent_.erase({task, key});
    if (name) enqueue(task, key);
  }
  // Even an unchanged list is sent again: the service may have come and gone since the last one.
  sent_.erase({Task::kList, {}});
  enqueue(Task::kList);
}

std::optional<Resource> Exporter::read_instances(const state::Snapshot& snapshot, const Work& work) {
  const std::string& key = work.second;
  const std::optional<std::string> name = state::exported_name(snapshot, rules_, key);
  set_exported(key, name);
  if (!name || key.ends_with(kProxySuffix)) return std::nullopt;
  model::CheckServiceNodes rows;
  // A record that changed and changed back may have been replaced at the peer by way of another service.
  Index version = 0;
  for (const model::CheckServiceNode& row : instances_of(snapshot, key)) {
    if (!row.service->kind.empty()) continue;
    version = std::max({version, row.node->index.modify, row.service->index.modify});
    rows.push_back(exported_row(row));
  }
  return if_changed(work, {ResourceType::kService, *name, encode_instances(rows)}, version);
}

std::optional<Resource> Exporter::if_changed(const Work& work, Resource resource, Index version) {
  const std::pair current(std::hash<std::string>()(resource.payload), version);
  const auto [last, is_first] = sent_.try_emplace(work, current);
  if (!is_first && std::exchange(last->second, current) == current) return std::nullopt;
  return resource;
}

}  // namespace discovery::peering
