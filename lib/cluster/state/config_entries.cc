#include "lib/cluster/state/config_entries.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/state/catalog.h"
#include "lib/cluster/state/config_graph.h"
#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/virtual_ips.h"
#include "lib/model/config/config_entry.h"

namespace discovery::state {
namespace {

using model::ConfigEntry;
using model::ConfigEntryPtr;
using model::ConfigVerb;

void touch(Transaction& tx, const ConfigEntry& entry) {
  tx.bump(kConfigRow);
  tx.touched().add(Topic::kConfig);
  tx.touched().add(Topic::kConfig, config_subject(entry.kind->name));
  tx.touched().add(Topic::kConfig, config_subject(entry.kind->name, entry.name));
}

/// Whether an entry gives its service an address in the mesh.
bool gives_address(const ConfigEntry& entry) {
  const std::string_view kind = entry.kind->name;
  return kind == model::kServiceRouter || kind == model::kServiceResolver ||
         kind == model::kServiceSplitter || kind == model::kServiceDefaults ||
         (kind == model::kServiceIntentions && entry.name.find('*') == std::string::npos);
}

/// Whether a change that compares may happen.
bool wins(ConfigVerb verb, const ConfigEntry& wanted, const ConfigEntryPtr& before) {
  switch (verb) {
    case ConfigVerb::kSetIfIndex:
    case ConfigVerb::kSetStatus:
      return wanted.index.modify == (before ? before->index.modify : 0);
    case ConfigVerb::kDeleteIfIndex:
      return before && wanted.index.modify == before->index.modify;
    default:
      return true;
  }
}

/// Whoever writes an entry has no say in how it stands.
void keep_status(ConfigVerb verb, ConfigEntry& entry, const ConfigEntryPtr& before) {
  constexpr std::string_view kStatus = "Status";
  if (verb == ConfigVerb::kSetStatus || entry.kind->shape->find(kStatus) == nullptr) return;
  const hcl::Value* const status = before ? before->root().find(kStatus) : nullptr;
  const std::uint64_t hash = entry.hash != 0 ? entry.hash : model::hash_of(entry.root());
  entry.edit().set(kStatus, status == nullptr ? hcl::Value() : *status);
  entry.hash = hash;  // that of what was written, as on Consul's servers
}

/// Leaders of Consul 1.16.4 log proxy-defaults with an empty `Protocol`, and all its servers then hold them
/// against other entries as if they named none. Who shares their log must come to the same end. Takes that
/// mark, the last member, off the entry.
ConfigEntryPtr as_judged(const std::shared_ptr<ConfigEntry>& entry) {
  if (entry->kind->name != model::kProxyDefaults || entry->content.find("Protocol") == nullptr) return entry;
  entry->content.as_object()->pop_back();
  auto judged = std::make_shared<ConfigEntry>(*entry);
  judged->edit().set("Config", hcl::Value());
  return judged;
}

/// Instances of a terminating gateway carry the addresses of the services behind it.
void update_gateway_addresses(Transaction& tx, const ConfigEntry& gateway, const ConfigEntryPtr& before) {
  if (tx.table<SystemMetadataTable>().find(kGatewayAddressesKey) == nullptr) return;
  for (const model::Part& service : gateway.root().records("Services"))
    assign_address(tx, service.text("Name"));
  std::vector<model::ServicePtr> instances;
  std::vector<std::string> nodes;
  const std::string prefix = table_key({gateway.name, ""});
  tx.table<InstanceTable>().scan(prefix, [&](const InstanceTable::Leaf& leaf) {
    const std::string_view rest = leaf.key().substr(prefix.size());
    nodes.emplace_back(rest.substr(0, rest.find('\0')));
    instances.push_back(leaf.value());
  });
  for (std::size_t at = 0; at < instances.size(); ++at) {
    model::ServiceInstance instance = *instances[at];
    drop_gateway_addresses(instance);
    ensure_service(tx, *find_node(tx, nodes[at]), std::move(instance));
  }
  if (!before) return;
  for (const model::Part& service : before->root().records("Services")) {
    const std::string_view name = service.text("Name");
    if (!names_service(gateway, name) && !tx.table<ConnectTable>().any(table_key({name, ""})))
      release_address(tx, name, gateway.name);
  }
}

}  // namespace

std::string config_subject(std::string_view kind, std::string_view name) {
  std::string subject(kind);
  if (!name.empty()) subject.append(1, '\0').append(lower(name));
  return subject;
}

Result<bool> write_config_entry(Transaction& tx, const model::ConfigEntryCommand& command) {
  const ConfigEntry& wanted = *command.entry;
  const std::string key = table_key({wanted.kind->name, wanted.name});
  const ConfigEntryPtr before = find_config_entry(tx, wanted.kind->name, wanted.name);
  if (!wins(command.verb, wanted, before)) return false;
  if (command.verb == ConfigVerb::kDelete || command.verb == ConfigVerb::kDeleteIfIndex) {
    if (!before) return true;
    if (Status status = check_config_graph(tx, *wanted.kind, wanted.name, nullptr, before); !status.ok())
      return status;
    link_entry(tx, before, nullptr);
    tx.erase<ConfigEntryTable>(key);
    touch(tx, *before);
    if (gives_address(*before)) release_address(tx, before->name);
    return true;
  }
  auto entry = std::make_shared<ConfigEntry>(wanted);
  entry->index = {before ? before->index.create : tx.index(), tx.index()};
  keep_status(command.verb, *entry, before);
  if (Status status = check_config_graph(tx, *entry->kind, entry->name, as_judged(entry), before);
      !status.ok())
    return status;
  link_entry(tx, before, entry);
  tx.put<ConfigEntryTable>(key, ConfigEntryPtr(entry));
  touch(tx, *entry);
  if (gives_address(*entry)) assign_address(tx, entry->name);
  if (entry->kind->name == model::kTerminatingGateway) update_gateway_addresses(tx, *entry, before);
  return true;
}

void put_back(Transaction& tx, ConfigEntryPtr entry) {
  const std::string key = table_key({entry->kind->name, entry->name});
  tx.put<ConfigEntryTable>(key, std::move(entry));
}

}  // namespace discovery::state
