#include "lib/cluster/state/gateways.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "lib/cluster/state/catalog.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/field_checks.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/topology.h"

namespace discovery::state {
namespace {

using model::ConfigEntry;
using model::ConfigEntryPtr;
using model::GatewayService;
using model::GatewayServicePtr;
using model::GatewayServices;
using model::Part;
using model::checks::kAnyName;

/// \name The two orders of the table
/// @{
constexpr std::string_view kByGateway = "g";
constexpr std::string_view kByService = "s";
/// @}

constexpr std::string_view kService = "service";
constexpr std::string_view kDestination = "destination";

std::string key_of(const GatewayService& row, std::string_view order) {
  const std::string port = number_key(static_cast<std::uint32_t>(row.port));
  return order == kByGateway ? table_key({order, row.gateway, row.service, port})
                             : table_key({order, row.service, row.gateway, port});
}

GatewayServices rows_in(TreeView<GatewayTable::Leaf> table, std::string_view order, std::string_view name) {
  GatewayServices rows;
  if (table.empty()) return rows;
  table.scan(order == kByGateway && name.empty() ? std::string(order) : table_key({order, name, ""}),
             [&](const GatewayTable::Leaf& leaf) { rows.push_back(leaf.value()); });
  return rows;
}

bool is_ingress(const GatewayService& row) { return row.gateway_kind == model::kIngressGateway; }

bool is_destination(const ConfigEntryPtr& entry) {
  return entry && entry->kind->name == model::kServiceDefaults && entry->root().has("Destination");
}

/// The parts of a gateway's entry that name services.
std::vector<Part> parts_with_services(const ConfigEntry& gateway) {
  if (gateway.kind->name == model::kIngressGateway) return gateway.root().records("Listeners");
  return {gateway.root()};
}

/// Writes the rows.
class Links {
 public:
  /// `index`: what the rows that change will carry.
  Links(Transaction& tx, Index index) : tx_(tx), index_(index) {}

  /// Makes all rows of a gateway anew; without an entry it has none.
  void set_gateway(std::string_view name, const ConfigEntry* entry) {
    const GatewayServices before = rows(kByGateway, name);
    for (const GatewayServicePtr& row : before) erase(*row);
    if (entry != nullptr) {
      for (const Part& part : parts_with_services(*entry)) {
        for (const Part& service : part.records("Services")) add(*entry, part, service);
      }
    }
    for (const GatewayServicePtr& row : before) {
      if (find(*row) == nullptr) note_extinction();
    }
    tx_.bump(kGatewayRow);
  }

  /// Has every `*` that can reach a service lead to it. `coming`: an instance that is not there yet.
  void offer(std::string_view service, std::string_view kind, const model::ServiceInstance* coming) {
    const bool comes_to_mesh = coming != nullptr && !mesh_destination(*coming).empty();
    const bool comes_outside = coming != nullptr && !comes_to_mesh;
    for (const GatewayServicePtr& any : rows(kByService, kAnyName)) {
      const bool reaches = is_ingress(*any) ? comes_to_mesh || is_in_mesh(service)
                                            : comes_outside || kind == kDestination || is_outside(service);
      if (!reaches) continue;
      GatewayService row = instead_of_any(*any, service);
      if (const GatewayService* named = find(row); named != nullptr && !named->from_wildcard) row = *named;
      row.service_kind = kind;
      write(std::move(row));
    }
  }

  /// Says what a service is. Consul's servers tell only the first of its rows.
  void tell_kind(std::string_view service, std::string_view kind) {
    const GatewayServices all = rows(kByService, service);
    if (all.empty()) return;
    GatewayService row = *all.front();
    row.service_kind = kind;
    write(std::move(row));
  }

  /// Takes a service from every `*` that can reach it no more. `as_destination`: it is still one.
  void withdraw(std::string_view service, bool as_destination) {
    for (const GatewayServicePtr& row : rows(kByService, service)) {
      if (!row->from_wildcard) {
        tell_kind(service, kind_of(service));
      } else if (is_ingress(*row) ? !is_in_mesh(service) : !as_destination && !is_outside(service)) {
        erase(*row);
        note_extinction();
      }
    }
  }

  /// Which services an ingress gateway shows for `*` depends on what they speak.
  void note_protocols() {
    for (const GatewayServicePtr& any : rows(kByService, kAnyName)) {
      if (is_ingress(*any)) touch_gateway(*any);
    }
  }

  void put(const GatewayServicePtr& row) {
    for (const std::string_view order : {kByGateway, kByService})
      tx_.put<GatewayTable>(key_of(*row, order), row);
  }

  bool has_instances(std::string_view service) const {
    return tx_.table<InstanceTable>().any(table_key({service, ""}));
  }
  bool is_in_mesh(std::string_view service) const {
    return tx_.table<ConnectTable>().any(table_key({service, ""}));
  }
  bool has_destination(std::string_view service) const {
    return is_destination(find_config_entry(tx_, model::kServiceDefaults, service));
  }

 private:
  GatewayServices rows(std::string_view order, std::string_view name) const {
    return rows_in(tx_.table<GatewayTable>(), order, name);
  }
  /// The row in the place of this one, or null.
  const GatewayService* find(const GatewayService& row) const {
    const auto* leaf = tx_.table<GatewayTable>().find(key_of(row, kByGateway));
    return leaf == nullptr ? nullptr : leaf->value().get();
  }

  /// Whether an instance of a service does not speak for itself in the mesh.
  bool is_outside(std::string_view service) const {
    bool found = false;
    tx_.table<InstanceTable>().scan(table_key({service, ""}), [&](const InstanceTable::Leaf& leaf) {
      found = !leaf.value()->connect.native;
      return !found;
    });
    return found;
  }
  std::string_view kind_of(std::string_view service) const {
    if (has_instances(service)) return kService;
    return has_destination(service) ? kDestination : std::string_view();
  }

  static GatewayService instead_of_any(GatewayService row, std::string_view service) {
    row.service = service;
    row.from_wildcard = true;
    return row;
  }

  /// `part`: the listener, of an ingress gateway.
  void add(const ConfigEntry& entry, const Part& part, const Part& service) {
    GatewayService row;
    row.gateway = entry.name;
    row.service = service.text("Name");
    row.gateway_kind = entry.kind->name;
    if (is_ingress(row)) {
      row.port = part.integer("Port");
      row.protocol = part.text("Protocol");
      for (const std::string_view host : service.texts("Hosts")) row.hosts.emplace_back(host);
    } else {
      row.ca_file = service.text("CAFile");
      row.cert_file = service.text("CertFile");
      row.key_file = service.text("KeyFile");
      row.sni = service.text("SNI");
      row.service_kind = kind_of(row.service);
    }
    if (row.service == kAnyName) spread(row);
    store(std::move(row), index_);
  }

  /// Makes rows for the services that are there when `*` is written: not for those that have only a proxy.
  void spread(const GatewayService& any) {
    const auto take = [&](std::string_view service, std::string_view kind) {
      GatewayService row = instead_of_any(any, service);
      row.service_kind = kind;
      if (find(row) == nullptr) store(std::move(row), index_);
    };
    std::string_view last;
    tx_.table<InstanceTable>().scan("", [&](const InstanceTable::Leaf& leaf) {
      const model::ServiceInstance& instance = *leaf.value();
      if (!instance.kind.empty() || instance.name == model::kConsulService || instance.name == last) return;
      last = instance.name.view();
      if (is_ingress(any) ? is_in_mesh(last) : is_outside(last)) take(last, any.service_kind);
    });
    for (const ConfigEntryPtr& defaults : config_entries_of(tx_, model::kServiceDefaults)) {
      if (is_destination(defaults)) take(defaults->name, kDestination);
    }
  }

  /// While an entry stays, nothing of a row can change but its kind.
  void write(GatewayService row) {
    const GatewayService* const before = find(row);
    if (before != nullptr && before->service_kind == row.service_kind) return;
    store(std::move(row), before == nullptr ? index_ : before->index.create);
  }
  void store(GatewayService row, Index created) {
    row.index = {created, index_};
    touch(row);
    put(std::make_shared<const GatewayService>(std::move(row)));
  }
  void erase(const GatewayService& row) {
    touch(row);
    for (const std::string_view order : {kByGateway, kByService}) tx_.erase<GatewayTable>(key_of(row, order));
  }

  void touch_gateway(const GatewayService& row) {
    tx_.touched().add(Topic::kGateway);
    tx_.touched().add(Topic::kGateway, lower(row.gateway));
  }
  void touch(const GatewayService& row) {
    tx_.bump(kGatewayRow);
    touch_gateway(row);
    tx_.touched().add(Topic::kGatewaysTo, lower(row.service));
  }
  void note_extinction() {
    tx_.bump(kGatewayExtinctionRow);
    tx_.touched().add(Topic::kGatewaysTo);
  }

  Transaction& tx_;
  Index index_;
};

}  // namespace

GatewayServices rows_of_gateway(const Snapshot& snapshot, std::string_view gateway) {
  return rows_in(snapshot.table<GatewayTable>(), kByGateway, gateway);
}

GatewayServices rows_to_service(const Snapshot& snapshot, std::string_view service) {
  return rows_in(snapshot.table<GatewayTable>(), kByService, service);
}

bool is_behind_gateway(const Transaction& tx, std::string_view service, std::string_view except) {
  const GatewayServices rows = rows_in(tx.table<GatewayTable>(), kByService, service);
  return std::any_of(rows.begin(), rows.end(), [&](const GatewayServicePtr& row) {
    return !is_ingress(*row) && lower(row->gateway) != lower(except);
  });
}

void link_entry(Transaction& tx, const ConfigEntryPtr& before, const ConfigEntryPtr& after) {
  const ConfigEntry& entry = after ? *after : *before;
  const std::string_view kind = entry.kind->name;
  Links links(tx, tx.index());
  if (kind == model::kIngressGateway || kind == model::kTerminatingGateway) {
    const std::string_view field = kind == model::kIngressGateway ? "Listeners" : "Services";
    if (!before || !after || before->root().records(field) != after->root().records(field))
      links.set_gateway(entry.name, after.get());
    return;
  }
  if (kind == model::kServiceDefaults || kind == model::kProxyDefaults) links.note_protocols();
  if (!is_destination(after ? after : before)) return;
  const std::string_view becomes = links.has_instances(entry.name) ? kService : after ? kDestination : "";
  links.offer(entry.name, becomes, nullptr);
  if (!after) links.withdraw(entry.name, false);
  links.tell_kind(entry.name, becomes);
}

void link_instance(Transaction& tx, const model::ServiceInstance& instance) {
  Links links(tx, tx.index());
  if (instance.kind.empty() && instance.name != model::kConsulService) {
    links.offer(instance.name, kService, &instance);
    links.tell_kind(instance.name, kService);
  }
  if (const std::string_view destination = mesh_destination(instance); !destination.empty())
    links.offer(destination, kService, &instance);
}

void unlink_instance(Transaction& tx, const model::ServiceInstance& instance) {
  Links links(tx, tx.index());
  const std::string_view destination = mesh_destination(instance);
  if (!destination.empty() && !links.is_in_mesh(destination))
    links.withdraw(destination, links.has_destination(destination));
  links.withdraw(instance.name, links.has_destination(instance.name));
}

void put_back_gateway_rows(Transaction& tx, const GatewayServices& rows) {
  for (const GatewayServicePtr& row : rows) {
    if (row) Links(tx, 0).put(row);
  }
  if (!rows.empty()) return;
  for (const std::string_view kind : {model::kIngressGateway, model::kTerminatingGateway}) {
    for (const ConfigEntryPtr& entry : config_entries_of(tx, kind))
      Links(tx, entry->index.modify).set_gateway(entry->name, entry.get());
  }
}

bool names_service(const model::ConfigEntry& gateway, std::string_view service) {
  const std::vector<Part> parts = parts_with_services(gateway);
  return std::any_of(parts.begin(), parts.end(), [&](const Part& part) {
    const std::vector<Part> services = part.records("Services");
    return std::any_of(services.begin(), services.end(),
                       [&](const Part& one) { return lower(one.text("Name")) == lower(service); });
  });
}

std::string protocol_of(const Snapshot& snapshot, const std::string& service) {
  const auto find = [&](std::string_view kind, std::string_view name) {
    const bool counts = kind == model::kServiceDefaults || kind == model::kProxyDefaults;
    return counts ? find_config_entry(snapshot, kind, name) : nullptr;
  };
  const auto chain =
      model::compile_chain({.service = service, .datacenter = "dc1", .trust_domain = ""}, find);
  return chain.ok() ? chain->protocol : std::string();
}

}  // namespace discovery::state
