#include "lib/cluster/state/virtual_ips.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <utility>
#include <vector>

#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/imports.h"
#include "lib/model/config/config_entry.h"

namespace discovery::state {
namespace {

constexpr std::uint32_t kFirst = 0xF0000000;                 // 240.0.0.0
constexpr std::uint32_t kNumbers = 0x0FFFFFFE;               // below 255.255.255.255
constexpr std::string_view kGatewayTag = "consul-virtual:";  // and the service's name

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

std::string address_key(std::string_view service, std::string_view peer) {
  return peer.empty() ? lower(service) : imports::key(imports::By::kService, {peer, service});
}

const VirtualAddress* stored_address(const Transaction& tx, std::string_view service, std::string_view peer) {
  if (peer.empty()) return find_virtual_address(tx, service);
  const auto* leaf = tx.table<ImportedAddressTable>().find(address_key(service, peer));
  return leaf == nullptr ? nullptr : &leaf->value();
}

void touch(Transaction& tx, std::string_view service, std::string_view peer = {}) {
  tx.bump(kVirtualAddressRow);
  tx.touched().add(Topic::kVirtualAddress, address_key(service, peer));
  if (peer.empty()) return;
  tx.bump(kImportedAddressRow);
  tx.touched().add(Topic::kImported, kImportedAddressRow);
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

void put_address(Transaction& tx, VirtualAddress address) {
  const std::string key = address_key(address.service, address.peer);
  if (address.peer.empty()) return tx.put<VirtualAddressTable>(key, std::move(address));
  tx.put<ImportedAddressTable>(key, std::move(address));
}

std::optional<std::string> assign_address(Transaction& tx, std::string_view service, std::string_view peer) {
  if (tx.table<SystemMetadataTable>().find(kVirtualAddressesKey) == nullptr) return std::nullopt;
  if (const VirtualAddress* own = stored_address(tx, service, peer)) return to_address(own->number);
  const std::uint32_t number = take_number(tx);
  if (number == 0) return std::nullopt;
  put_address(tx, {std::string(service), number, {}, {tx.index(), tx.index()}, std::string(peer)});
  touch(tx, service, peer);
  return to_address(number);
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

void release_imported_address(Transaction& tx, std::string_view service, std::string_view peer) {
  const VirtualAddress* const own = stored_address(tx, service, peer);
  if (own == nullptr ||
      tx.table<ImportedServiceTable>().any(imports::key(imports::By::kService, {peer, service})) ||
      is_configured(tx, service) || is_behind_gateway(tx, service, {}))
    return;
  give_back(tx, own->number);
  tx.erase<ImportedAddressTable>(address_key(service, peer));
  touch(tx, service, peer);
}

std::optional<std::vector<std::string>> set_manual_addresses(Transaction& tx, const std::string& service,
                                                             const std::vector<std::string>& addresses,
                                                             std::string_view peer) {
  const auto is_taken = [&](const std::string& address) {
    return std::find(addresses.begin(), addresses.end(), address) != addresses.end();
  };
  std::vector<VirtualAddress> losers;
  const auto collect = [&](const VirtualAddressTable::Leaf& leaf) {
    const VirtualAddress& other = leaf.value();
    if (lower(other.service) == lower(service)) return;
    if (std::any_of(other.manual.begin(), other.manual.end(), is_taken)) losers.push_back(other);
  };
  tx.table<VirtualAddressTable>().scan("", collect);
  tx.table<ImportedAddressTable>().scan("", collect);
  const VirtualAddress* const found = stored_address(tx, service, peer);
  if (found == nullptr) return std::nullopt;
  VirtualAddress own = *found;
  own.manual = addresses;
  own.index.modify = tx.index();
  std::vector<std::string> names;
  for (VirtualAddress& loser : losers) {
    std::erase_if(loser.manual, is_taken);
    loser.index.modify = tx.index();
    names.push_back(loser.service);
    touch(tx, loser.service, loser.peer);
    put_address(tx, std::move(loser));
  }
  put_address(tx, std::move(own));
  touch(tx, service, peer);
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
