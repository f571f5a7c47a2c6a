#include "lib/agent/config/host.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <initializer_list>
#include <map>
#include <memory>
#include <system_error>

#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/os/host.h"

namespace discovery::config {
namespace {

Status system_error(const std::string& what) {
  return {Code::kUnavailable, what + ": " + std::generic_category().message(errno)};
}

Result<std::string> read_hostname() {
  std::array<char, 256> name{};
  if (gethostname(name.data(), name.size() - 1) != 0) return system_error("gethostname");
  return std::string(name.data());
}

bool is_in_any(const base::IpAddress& address, std::initializer_list<std::string_view> blocks) {
  return std::any_of(blocks.begin(), blocks.end(), [&](std::string_view text) {
    const auto block = base::Cidr::parse(text);
    return block && block->contains(address);
  });
}

/// Whether it is in a block that is not routed on the internet (RFC 6890).
bool is_private_ipv4(const std::string& text) {
  const auto address = base::IpAddress::parse_exact(text);
  return address && address->is_v4() &&
         is_in_any(*address, {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8",
                              "169.254.0.0/16", "192.0.0.0/24", "192.0.2.0/24"});
}

bool is_public_ipv6(const std::string& text) {
  const auto address = base::IpAddress::parse_exact(text);
  return address && !address->is_v4() &&
         !is_in_any(*address, {"::/127", "fe80::/10", "ff00::/8", "fc00::/7"});
}

/// The text of an IP address; empty for any other.
std::string text_of(const sockaddr* generic) {
  const void* address = nullptr;
  if (generic->sa_family == AF_INET) address = &reinterpret_cast<const sockaddr_in*>(generic)->sin_addr;
  if (generic->sa_family == AF_INET6) address = &reinterpret_cast<const sockaddr_in6*>(generic)->sin6_addr;
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (address == nullptr || inet_ntop(generic->sa_family, address, text.data(), text.size()) == nullptr)
    return "";
  return text.data();
}

/// The length of a prefix, of a mask's leading bits.
template <class Bytes>
int prefix_of(const Bytes& mask) {
  const auto* const bytes = reinterpret_cast<const unsigned char*>(&mask);
  int length = 0;
  while (length < static_cast<int>(8 * sizeof mask) && (bytes[length / 8] & (0x80 >> length % 8)) != 0)
    ++length;
  return length;
}

Result<std::vector<InterfaceAddress>> interfaces() {
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) return system_error("getifaddrs");
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owner(first, &freeifaddrs);
  const std::string by_default = os::default_route_interface();
  std::vector<InterfaceAddress> found;
  std::map<std::string, unsigned> indexes;
  for (const ifaddrs* at = first; at != nullptr; at = at->ifa_next) {
    if (at->ifa_addr == nullptr) continue;
    InterfaceAddress address;
    const bool is_v4 = at->ifa_addr->sa_family == AF_INET;
    address.address = text_of(at->ifa_addr);
    if (address.address.empty()) continue;
    if (at->ifa_netmask != nullptr) {
      address.prefix = is_v4 ? prefix_of(reinterpret_cast<const sockaddr_in*>(at->ifa_netmask)->sin_addr)
                             : prefix_of(reinterpret_cast<const sockaddr_in6*>(at->ifa_netmask)->sin6_addr);
    }
    const auto has = [&](unsigned flag) { return (at->ifa_flags & flag) != 0; };
    const std::string_view label = at->ifa_name;
    address.name = label.substr(0, label.find(':'));  // the alias "eth0:1" is an address of eth0
    if (!indexes.contains(address.name)) indexes[address.name] = if_nametoindex(address.name.c_str());
    address.running = has(IFF_RUNNING);
    address.up = has(IFF_UP);
    address.loopback = has(IFF_LOOPBACK);
    address.broadcast = has(IFF_BROADCAST);
    address.multicast = has(IFF_MULTICAST);
    address.point_to_point = has(IFF_POINTOPOINT);
    address.is_default = address.name == by_default;
    found.push_back(std::move(address));
  }
  // getifaddrs() groups by address family, Go by interface.
  std::stable_sort(found.begin(), found.end(), [&](const InterfaceAddress& a, const InterfaceAddress& b) {
    return indexes.at(a.name) < indexes.at(b.name);
  });
  return found;
}

/// The addresses of interfaces that are up and `wanted`.
template <class Wanted>
std::vector<std::string> chosen(const std::vector<InterfaceAddress>& interfaces, Wanted wanted) {
  std::vector<std::string> found;
  for (const InterfaceAddress& address : interfaces) {
    if (address.up && wanted(address)) found.push_back(address.address);
  }
  return found;
}

std::optional<std::uint64_t> max_open_files() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_max == RLIM_INFINITY) return std::nullopt;
  return limit.rlim_max;
}

}  // namespace

std::vector<std::string> private_ipv4(const std::vector<InterfaceAddress>& interfaces) {
  const bool only_loopback =
      std::all_of(interfaces.begin(), interfaces.end(),
                  [](const InterfaceAddress& address) { return !address.up || address.loopback; });
  return chosen(interfaces, [&](const InterfaceAddress& address) {
    return address.loopback == only_loopback && is_private_ipv4(address.address);
  });
}

Host this_host() {
  const auto detecting = [](auto choose) {
    return [choose]() -> Result<std::vector<std::string>> {
      const Result<std::vector<InterfaceAddress>> all = interfaces();
      if (!all.ok()) return all.status();
      return choose(*all);
    };
  };
  return {read_hostname, detecting([](const auto& all) { return private_ipv4(all); }),
          detecting([](const auto& all) {
            return chosen(all, [](const InterfaceAddress& at) { return is_public_ipv6(at.address); });
          }),
          max_open_files, interfaces};
}

}  // namespace discovery::config
