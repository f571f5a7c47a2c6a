#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/config/address_template.h"

namespace discovery::config {

/// What the configuration asks of the machine; tests answer in its place. The functions may block for a
/// moment.
struct Host {
  std::function<Result<std::string>()> hostname;
  /// See private_ipv4() below.
  std::function<Result<std::vector<std::string>>()> private_ipv4;
  /// Addresses of interfaces that are up, of global scope and not unique-local.
  std::function<Result<std::vector<std::string>>()> public_ipv6;
  /// How many files this process may open at most; nothing if there is no limit.
  std::function<std::optional<std::uint64_t>()> max_open_files;
  /// The addresses of all interfaces: what templates choose from.
  std::function<Result<std::vector<InterfaceAddress>>()> interfaces;
};

/// Where other agents may find this one if nobody says: the addresses of interfaces that are up which are not
/// of the public Internet. Loopback ones only if there are no other interfaces with addresses.
std::vector<std::string> private_ipv4(const std::vector<InterfaceAddress>& interfaces);

/// The machine that this runs on.
Host this_host();

}  // namespace discovery::config
