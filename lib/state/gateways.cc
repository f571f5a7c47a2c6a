#include "lib/state/gateways.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <utility>
#include <vector>

#include "lib/model/config_checks.h"
#include "lib/model/config_entry.h"
#include "lib/model/discovery_chain.h"
#include "lib/model/topology.h"

namespace discovery::state {
namespace {

using model::ConfigEntryPtr;
using model::Part;
using model::checks::kAnyName;

/// Collects what a gateway's entry says.
class GatewayRows {
 public:
  GatewayRows(const Snapshot& snapshot, const model::ConfigEntry& entry, std::string_view only)
      : snapshot_(snapshot), entry_(entry), only_(lower(only)) {}

  model::GatewayServices take() && {
    if (entry_.kind->name == model::kIngressGateway) {
      for (const Part& listener : entry_.root().records("Listeners")) {
        for (const Part& service : listener.records("Services")) add_ingress(listener, service);
      }
    } else {
      for (const Part& service : entry_.root().records("Services")) add_terminating(service);
    }
    for (const model::GatewayService& any : any_) spread(any);
    std::sort(rows_.begin(), rows_.end(), [](const auto& a, const auto& b) {
      return std::pair(std::string_view(a->service), a->port) <
             std::pair(std::string_view(b->service), b->port);
    });
    return std::move(rows_);
  }

 private:
  model::GatewayService row(const Part& service) const {
    model::GatewayService row;
    row.gateway = entry_.name;
    row.service = service.text("Name");
    row.gateway_kind = entry_.kind->name;
    row.index = {entry_.index.modify, entry_.index.modify};
    return row;
  }

  void add_ingress(const Part& listener, const Part& service) {
    model::GatewayService made = row(service);
    made.port = listener.integer("Port");
    made.protocol = listener.text("Protocol");
    for (const std::string_view host : service.texts("Hosts")) made.hosts.emplace_back(host);
    add(std::move(made));
  }

  void add_terminating(const Part& service) {
    model::GatewayService made = row(service);
    made.ca_file = service.text("CAFile");
    made.cert_file = service.text("CertFile");
    made.key_file = service.text("KeyFile");
    made.sni = service.text("SNI");
    if (made.service == kAnyName) {
      made.service_kind = "service";
    } else if (snapshot_.table<InstanceTable>().any(table_key({made.service, ""}))) {
      made.service_kind = "service";
    } else if (const ConfigEntryPtr defaults =
                   find_config_entry(snapshot_, model::kServiceDefaults, made.service);
               defaults && defaults->root().has("Destination")) {
      made.service_kind = "destination";
    }
    add(std::move(made));
  }

  void add(model::GatewayService made) {
    if (made.service == kAnyName) {
      any_.push_back(std::move(made));
    } else if (only_.empty() || lower(made.service) == only_) {
      rows_.push_back(std::make_shared<const model::GatewayService>(std::move(made)));
    }
  }

  /// Makes a row for each service that `*` stands for. What an entry names itself is not among them.
  void spread(const model::GatewayService& any) {
    const auto take = [&](const std::string& name) {
      const bool is_named = std::any_of(rows_.begin(), rows_.end(), [&](const auto& other) {
        return other->port == any.port && lower(other->service) == lower(name);
      });
      if (name == model::kConsulService || is_named || !fits(name)) return;
      model::GatewayService one = any;
      one.service = name;
      one.from_wildcard = true;
      rows_.push_back(std::make_shared<const model::GatewayService>(std::move(one)));
    };
    if (only_.empty()) {
      snapshot_.table<ServiceNameTable>().scan(
          "", [&](const ServiceNameTable::Leaf& leaf) { take(leaf.value()->name.str()); });
    } else if (const auto* leaf = snapshot_.table<ServiceNameTable>().find(only_); leaf != nullptr) {
      take(leaf->value()->name.str());
    }
  }

  bool fits(const std::string& name) const {
    if (entry_.kind->name == model::kIngressGateway)
      return snapshot_.table<ConnectTable>().any(table_key({name, ""}));
    bool is_plain = false;
    snapshot_.table<InstanceTable>().scan(table_key({name, ""}), [&](const InstanceTable::Leaf& leaf) {
      is_plain = leaf.value()->kind.empty() && !leaf.value()->connect.native;
      return !is_plain;
    });
    return is_plain;
  }

  const Snapshot& snapshot_;
  const model::ConfigEntry& entry_;
  std::string only_;
  model::GatewayServices rows_;
  std::vector<model::GatewayService> any_;
};

/// The parts of a gateway's entry that name services.
std::vector<Part> parts_with_services(const model::ConfigEntry& gateway) {
  if (gateway.kind->name == model::kIngressGateway) return gateway.root().records("Listeners");
  return {gateway.root()};
}

}  // namespace

model::GatewayServices services_behind(const Snapshot& snapshot, const model::ConfigEntry& gateway,
                                       std::string_view only) {
  return GatewayRows(snapshot, gateway, only).take();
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

// --- virtual addresses -------------------------------------------------------------------------------------

namespace {

constexpr std::uint32_t kFirst = 0xF0000000;                 // 240.0.0.0
constexpr std::uint32_t kNumbers = 0x0FFFFFFE;               // below 255.255.255.255
constexpr std::string_view kGatewayTag = "consul-virtual:";  // and the service's name

std::string number_key(std::uint32_t number) {
  std::array<char, 9> digits{};
  std::snprintf(digits.data(), digits.size(), "%08x", number);
  return digits.data();
}

/// What the key of the number that was given back begins with; it may be the last one that was given out.
constexpr std::string_view kGivenBack = "-";

/// Consul's servers remember only the latest.
void give_back(Transaction& tx, std::uint32_t number) {
  tx.erase_prefix<FreeAddressTable>(kGivenBack);
  tx.put<FreeAddressTable>(std::string(kGivenBack) + number_key(number), false);
}

std::uint32_t number_of(std::string_view key) {
  if (key.starts_with(kGivenBack)) key.remove_prefix(kGivenBack.size());
  std::uint32_t number = 0;
  std::from_chars(key.data(), key.data() + key.size(), number, 16);
  return number;
}

void touch(Transaction& tx, std::string_view service) {
  tx.bump(kVirtualAddressRow);
  tx.touched().add(Topic::kVirtualAddress, lower(service));
}

/// One that was given back, else the next one; 0 when there is none left.
std::uint32_t take_number(Transaction& tx) {
  std::optional<std::uint32_t> free;
  std::uint32_t last = 0;
  tx.table<FreeAddressTable>().scan("", [&](const FreeAddressTable::Leaf& leaf) {
    if (leaf.value()) {
      last = number_of(leaf.key());
    } else {
      free = number_of(leaf.key());
    }
    return !free;
  });
  if (free) {
    tx.erase_prefix<FreeAddressTable>(kGivenBack);
    return *free;
  }
  if (last + 1 >= kNumbers) return 0;
  if (last != 0) tx.erase<FreeAddressTable>(number_key(last));
  tx.put<FreeAddressTable>(number_key(last + 1), true);
  return last + 1;
}

/// Whether anything but instances gives a service an address.
bool is_configured(const Transaction& tx, std::string_view service) {
  constexpr std::array kKinds{model::kServiceResolver, model::kServiceRouter, model::kServiceSplitter,
                              model::kServiceDefaults, model::kServiceIntentions};
  return std::any_of(kKinds.begin(), kKinds.end(),
                     [&](std::string_view kind) { return find_config_entry(tx, kind, service) != nullptr; });
}

}  // namespace

std::string to_address(std::uint32_t number) {
  const std::uint32_t address = kFirst + number;
  std::array<char, 16> text{};
  std::snprintf(text.data(), text.size(), "%u.%u.%u.%u", address >> 24U, (address >> 16U) & 0xFFU,
                (address >> 8U) & 0xFFU, address & 0xFFU);
  return text.data();
}

std::optional<std::string> assign_address(Transaction& tx, std::string_view service) {
  if (tx.table<SystemMetadataTable>().find(kVirtualAddressesKey) == nullptr) return std::nullopt;
  if (const VirtualAddress* own = find_virtual_address(tx, service)) return to_address(own->number);
  const std::uint32_t number = take_number(tx);
  if (number == 0) return std::nullopt;
  tx.put<VirtualAddressTable>(lower(service),
                              VirtualAddress{std::string(service), number, {}, {tx.index(), tx.index()}});
  touch(tx, service);
  return to_address(number);
}

bool is_behind_gateway(const Transaction& tx, std::string_view service, std::string_view except) {
  const model::ConfigEntries gateways = config_entries_of(tx, model::kTerminatingGateway);
  return std::any_of(gateways.begin(), gateways.end(), [&](const model::ConfigEntryPtr& gateway) {
    return lower(gateway->name) != lower(except) && names_service(*gateway, service);
  });
}

void add_gateway_addresses(Transaction& tx, model::ServiceInstance& gateway) {
  if (tx.table<SystemMetadataTable>().find(kGatewayAddressesKey) == nullptr) return;
  const model::ConfigEntryPtr entry = find_config_entry(tx, model::kTerminatingGateway, gateway.name);
  if (!entry) return;
  for (const model::Part& service : entry->root().records("Services")) {
    const std::string name(service.text("Name"));
    if (std::optional<std::string> address = assign_address(tx, name))
      gateway.tagged_addresses[std::string(kGatewayTag) + name] = {*std::move(address), 0};
  }
}

void drop_gateway_addresses(model::ServiceInstance& gateway) {
  std::erase_if(gateway.tagged_addresses,
                [](const auto& tagged) { return tagged.first.starts_with(kGatewayTag); });
}

void release_address(Transaction& tx, std::string_view service, std::string_view gateway) {
  const VirtualAddress* const own = find_virtual_address(tx, service);
  if (own == nullptr || tx.table<InstanceTable>().any(table_key({service, ""})) ||
      is_configured(tx, service) || is_behind_gateway(tx, service, gateway))
    return;
  give_back(tx, own->number);
  tx.erase<VirtualAddressTable>(lower(service));
  touch(tx, service);
}

std::optional<std::vector<std::string>> set_manual_addresses(Transaction& tx, const std::string& service,
                                                             const std::vector<std::string>& addresses) {
  const auto is_taken = [&](const std::string& address) {
    return std::find(addresses.begin(), addresses.end(), address) != addresses.end();
  };
  std::vector<VirtualAddress> losers;
  tx.table<VirtualAddressTable>().scan("", [&](const VirtualAddressTable::Leaf& leaf) {
    const VirtualAddress& other = leaf.value();
    if (lower(other.service) == lower(service)) return;
    if (std::any_of(other.manual.begin(), other.manual.end(), is_taken)) losers.push_back(other);
  });
  const VirtualAddress* const found = find_virtual_address(tx, service);
  if (found == nullptr) return std::nullopt;
  VirtualAddress own = *found;
  own.manual = addresses;
  own.index.modify = tx.index();
  std::vector<std::string> names;
  for (VirtualAddress& loser : losers) {
    std::erase_if(loser.manual, is_taken);
    loser.index.modify = tx.index();
    names.push_back(loser.service);
    touch(tx, loser.service);
    tx.put<VirtualAddressTable>(lower(names.back()), std::move(loser));
  }
  tx.put<VirtualAddressTable>(lower(service), std::move(own));
  touch(tx, service);
  return names;
}

void for_each_free_address(const Snapshot& snapshot,
                           const std::function<void(std::uint32_t number, bool is_last)>& take) {
  snapshot.table<FreeAddressTable>().scan(
      "", [&](const FreeAddressTable::Leaf& leaf) { take(number_of(leaf.key()), leaf.value()); });
}

void put_back_free_address(Transaction& tx, std::uint32_t number, bool is_last) {
  if (!is_last) return give_back(tx, number);
  tx.put<FreeAddressTable>(number_key(number), true);
}

}  // namespace discovery::state
