#pragma once

/// \file
/// Builds snapshots from registrations and configuration entries in JSON. Certificates are placeholders.

#include <initializer_list>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "lib/agent/proxycfg/snapshot.h"
#include "lib/model/config/api_gateway.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"

namespace discovery::test {

/// A proxy on 127.0.0.1:21000 in dc1 of the trust domain "td.consul". Add entries before what depends on
/// them.
class SnapshotBuilder {
 public:
  using Source = proxycfg::InstanceKey::Source;

  explicit SnapshotBuilder(std::string_view kind = model::kConnectProxy, const std::string& name = "web") {
    service.kind = kind;
    service.id = service.name = name;
    service.address = "127.0.0.1";
    service.port = 21000;
    proxy.destination_service_name = name;
    proxy.local_service_port = 8080;
    auto authority = std::make_shared<model::Authority>();
    authority->config.cluster_id = "td";
    authority->roots.emplace_back().root_cert = "<root>";
    config.authority = authority;
    config.datacenter = "dc1";
    config.node_address = "192.0.2.1";
    config.identities[name] = {};
  }

  void entries(std::initializer_list<std::string_view> texts) {
    for (const std::string_view json : texts) {
      const auto entry = model::parse_config_entry(json);
      if (!entry) throw std::invalid_argument(entry.status().message() + " in " + std::string(json));
      config.entries[{std::string((*entry)->kind->name), (*entry)->name}] = *entry;
    }
  }
  void protocol(const std::string& name) {
    proxy.config.json = R"({"protocol":")" + name + "\"}";
    entries({R"({"Kind":"proxy-defaults","Name":"global","Config":)" + proxy.config.json + "}"});
  }
  void certificate(const std::string& name, const std::string& host) {
    auto entry = std::make_shared<model::ConfigEntry>(
        model::make_config_entry(*model::find_config_kind(model::kInlineCertificate), name));
    entry->edit().set("Certificate", "<certificate " + name + ">");
    entry->edit().set("PrivateKey", std::string("<key>"));
    config.entries[{"inline-certificate", name}] = entry;
    config.certificate_hosts[name] = {"", host, "shared.test"};
  }
  /// Does what a leader does after an API gateway or its routes change.
  void bind_routes() {
    const auto of_kind = [this](std::string_view kind) {
      model::ConfigEntries found;
      for (const auto& [key, entry] : config.entries) {
        if (key.first == kind) found.push_back(entry);
      }
      return found;
    };
    for (const auto& command : model::settle_api_gateways(of_kind, finder(), "2024-01-01T00:00:00Z"))
      config.entries[{std::string(command.entry->kind->name), command.entry->name}] = command.entry;
  }

  /// An upstream without a chain.
  proxycfg::Upstream& bare_upstream(const std::string& name, int port, const std::string& settings = {}) {
    proxycfg::Upstream& added = config.upstreams.emplace_back();
    added.definition.destination_name = name;
    added.definition.local_bind_port = port;
    added.definition.config.json = settings;
    return added;
  }
  proxycfg::Upstream& upstream(const std::string& name, int port = 0, const std::string& settings = {}) {
    auto chain = model::compile_chain({name, "dc1", "td.consul"}, finder());
    if (!chain) throw std::invalid_argument(chain.status().message());
    proxycfg::Upstream& added = bare_upstream(name, port, settings);
    chain->virtual_addresses = {"240.0.0." + std::to_string(config.upstreams.size())};
    for (const auto& [id, target] : chain->targets) {
      added.targets[id] =
          list({Source::kMesh, target.service, target.datacenter, target.filter, target.peer});
      if (target.mesh_gateway == "remote" && target.datacenter == "dc2") added.gateways[id] = gateways("dc2");
    }
    added.chain = std::make_shared<model::DiscoveryChain>(*std::move(chain));
    return added;
  }
  void ingress(const std::string& name, int port) {
    auto row = std::make_shared<model::GatewayService>();
    row->service = name;
    row->port = port;
    config.ingress_services.push_back(row);
    upstream(name);
  }
  model::GatewayService& link(const std::string& name, std::initializer_list<std::string> subsets = {""}) {
    auto row = std::make_shared<model::GatewayService>();
    config.linked_services[name].link = row;
    for (const std::string& subset : subsets)
      config.linked_services[name].subsets[subset] = list({Source::kMesh, name, "dc1", subset});
    config.identities[name] = {};
    return *row;
  }

  proxycfg::InstanceKey list(const proxycfg::InstanceKey& key) {
    snapshot_.instances.try_emplace(key, std::make_shared<model::CheckServiceNodes>());
    return key;
  }
  proxycfg::InstanceKey of(const std::string& name, const std::string& datacenter = "dc1") {
    return list({Source::kMesh, name, datacenter});
  }
  proxycfg::InstanceKey gateways(const std::string& datacenter) {
    return list({Source::kMeshGateways, "", datacenter});
  }
  model::ServiceInstance& instance(const proxycfg::InstanceKey& key, std::string_view address,
                                   std::string_view status = "passing") {
    auto node = std::make_shared<model::Node>();
    node->datacenter = key.datacenter;
    auto added = std::make_shared<model::ServiceInstance>();
    added->name = key.service;
    added->address = address;
    added->port = 20000;
    auto check = std::make_shared<model::HealthCheck>();
    check->status = status;
    auto all = std::make_shared<model::CheckServiceNodes>(*snapshot_.instances.at(key));
    all->push_back({node, added, {check}});
    snapshot_.instances[key] = all;
    return *added;
  }

  proxycfg::Snapshot build() const {
    auto registered = std::make_shared<model::ServiceInstance>(service);
    registered->proxy = std::make_shared<model::ConnectProxy>(proxy);
    auto result = std::make_shared<proxycfg::ProxyConfig>(config);
    result->service = registered;
    for (auto& [name, identity] : result->identities) {
      auto leaf = std::make_shared<model::Leaf>();
      leaf->certificate = "<certificate " + name + ">";
      leaf->private_key = "<key>";
      identity.leaf = leaf;
      for (const std::string& destination : {name, std::string("*")}) {
        const model::ConfigEntryPtr entry = config.entry(model::kServiceIntentions, destination);
        if (!entry) continue;
        for (const model::IntentionPtr& intention : model::intentions_of(*entry))
          identity.intentions.push_back(intention);
      }
      model::sort_by_precedence(identity.intentions);
    }
    return {result, snapshot_.instances};
  }

  model::ServiceInstance service;
  model::ConnectProxy proxy;
  proxycfg::ProxyConfig config;

 private:
  model::FindEntry finder() const {
    return [this](std::string_view kind, std::string_view name) { return config.entry(kind, name); };
  }

  proxycfg::Snapshot snapshot_;
};

}  // namespace discovery::test
