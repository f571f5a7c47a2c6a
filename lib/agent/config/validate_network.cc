#include "lib/agent/config/validate_network.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <tuple>

#include "lib/agent/config/explain.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/env.h"
#include "lib/model/catalog/validation.h"

namespace discovery::config {
namespace {

using agent::AddressesConfig;
using agent::Config;
using agent::ip_version;
using agent::kPortOff;
using agent::PoolConfig;
using agent::PortsConfig;

constexpr int kMaxPort = 65535;
constexpr std::string_view kUnixPrefix = "unix://";
constexpr std::string_view kUseCidr = R"(write each network in CIDR notation, such as "10.0.0.0/8")";

/// "127.0.0.1:8500", "[::1]:8500" or the path of a socket.
std::string endpoint(const std::string& address, int port) {
  if (address.starts_with(kUnixPrefix)) return address.substr(kUnixPrefix.size());
  return (ip_version(address) == 6 ? "[" + address + "]" : address) + ":" + std::to_string(port);
}

/// Finds two listeners at the same address.
class Endpoints {
 public:
  Status claim(std::string_view owner, const std::vector<std::string>& addresses, int port) {
    if (port == kPortOff) return {};
    for (const std::string& address : addresses) {
      const std::string name = endpoint(address, port);
      if (const auto [at, is_new] = taken_.emplace(name, owner); !is_new) {
        return invalid_config(
            std::string(owner) + " address " + name + " already configured for " + at->second,
            "give each listener its own address or port");
      }
    }
    return {};
  }

 private:
  std::map<std::string, std::string> taken_;
};

const std::vector<std::string>& listeners(const Config& config, const std::vector<std::string>& own) {
  return own.empty() ? config.client_addr : own;
}

bool is_network(const std::string& text) {
  const std::size_t slash = text.find('/');
  if (slash == std::string::npos) return false;
  const int version = ip_version(text.substr(0, slash));
  int length = -1;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data() + slash + 1, end, length);
  const bool in_range = length >= 0 && length <= (version == 4 ? 32 : 128);
  return version != 0 && error == std::errc() && stop == end && in_range;
}

Status check_ip(std::string_view key, const std::string& address) {
  if (ip_version(address) != 0) return {};
  return invalid_config(std::string(key) + ": invalid ip address: " + address,
                        "use an IP address, not a host name");
}

Status check_bind_address(const std::string& address) {
  constexpr std::string_view kRemedy = "use an IP address of this host, or 0.0.0.0 for all";
  if (address.empty()) return invalid_config("bind_addr cannot be empty", kRemedy);
  if (is_unix_socket(address)) return invalid_config("bind_addr cannot be a unix socket", kRemedy);
  if (ip_version(address) == 0) return invalid_config("bind_addr must be an ip address", kRemedy);
  return {};
}

Status check_listen_addresses(std::string_view key, const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) {
    if (Status status = check_listen_address(key, address); !status.ok()) return status;
  }
  return {};
}

Status check_advertised(std::string_view key, std::string_view title, const std::string& address) {
  if (address.empty()) return {};
  if (model::is_any_address(address)) {
    return invalid_config(std::string(title) + " address cannot be 0.0.0.0, :: or [::]",
                          "use the address at which other agents reach this one");
  }
  return check_ip(key, address);
}

/// `serf` and `gossip` begin the names of a pool's keys, and others end in `suffix`.
Status check_pool(const PoolConfig& pool, const std::string& serf, const std::string& gossip,
                  const std::string& suffix) {
  if (Status status = pool.bind_addr.empty() ? Status() : check_ip(serf, pool.bind_addr); !status.ok())
    return status;
  for (const std::string& network : pool.allowed_cidrs) {
    if (!is_network(network))
      return invalid_config(serf + "_allowed_cidrs: invalid CIDR address: " + network, kUseCidr);
  }
  constexpr Duration kShortest = std::chrono::milliseconds(10);  // more often would only keep processors busy
  for (const auto& [key, value] : {std::pair(gossip + ".gossip_interval", pool.gossip_interval),
                                   std::pair(gossip + ".probe_interval", pool.probe_interval),
                                   std::pair(gossip + ".probe_timeout", pool.probe_timeout),
                                   std::pair("retry_interval" + suffix, pool.retry_interval),
                                   std::pair("reconnect_timeout" + suffix, pool.reconnect_timeout)}) {
    if (value < kShortest) return invalid_argument(key + " must be at least 10ms");
  }
  for (const auto& [key, value] :
       {std::pair("gossip_nodes", pool.gossip_nodes), std::pair("retransmit_mult", pool.retransmit_mult),
        std::pair("suspicion_mult", pool.suspicion_mult)}) {
    if (value < 1) return invalid_argument(gossip + "." + key + " must be at least 1");
  }
  return {};
}

}  // namespace

bool is_unix_socket(std::string_view address) { return address.starts_with(kUnixPrefix); }

Status check_port(std::string_view name, int port) {
  if (port == kPortOff || (port >= 1 && port <= kMaxPort)) return {};
  return invalid_config("ports." + std::string(name) + ": invalid port: " + std::to_string(port),
                        "use a port from 1 to 65535, or -1 to disable it");
}

Status check_listen_address(std::string_view key, const std::string& address) {
  return is_unix_socket(address) && address.size() > kUnixPrefix.size() ? Status() : check_ip(key, address);
}

Status check_client_addresses(const std::vector<std::string>& addresses) {
  if (std::none_of(addresses.begin(), addresses.end(), is_unix_socket))
    return check_listen_addresses("client_addr", addresses);
  return invalid_config(
      "client_addr cannot be a unix socket",
      "put unix:// paths into addresses.http, addresses.https, addresses.grpc or addresses.grpc_tls");
}

Status check_ports(const PortsConfig& ports) {
  for (const auto& [name, member] : kPortKeys) {
    if (Status status = check_port(name, ports.*member); !status.ok()) return status;
  }
  const std::tuple<std::string_view, int, int> ranges[] = {
      {"proxy", ports.proxy_min_port, ports.proxy_max_port},
      {"sidecar", ports.sidecar_min_port, ports.sidecar_max_port},
      {"expose", ports.expose_min_port, ports.expose_max_port},
  };
  for (const auto& [name, min, max] : ranges) {
    if (max < min) {
      return invalid_config(std::string(name) + "_min_port must be less than " + std::string(name) +
                                "_max_port. To disable, set both to zero.",
                            "set both ends of the range, with the minimum at most the maximum");
    }
  }
  return {};
}

Status check_addresses(const Config& config, std::vector<std::string>& warnings) {
  for (const Status& status :
       {check_bind_address(config.bind_addr),
        check_advertised("advertise_addr", "Advertise", config.advertise_addr),
        check_advertised("advertise_addr_wan", "Advertise WAN", config.advertise_addr_wan),
        check_client_addresses(config.client_addr),
        check_listen_addresses("addresses.dns", config.addresses.dns),
        check_listen_addresses("addresses.http", config.addresses.http),
        check_listen_addresses("addresses.https", config.addresses.https),
        check_listen_addresses("addresses.grpc", config.addresses.grpc),
        check_listen_addresses("addresses.grpc_tls", config.addresses.grpc_tls)}) {
    if (!status.ok()) return status;
  }
  if (std::any_of(config.addresses.dns.begin(), config.addresses.dns.end(), is_unix_socket)) {
    return invalid_config("DNS address cannot be a unix socket", "set addresses.dns to IP addresses");
  }
  if (std::any_of(config.recursors.begin(), config.recursors.end(), model::is_any_address)) {
    return invalid_config("DNS recursor address cannot be 0.0.0.0, :: or [::]",
                          "use the IP address of a name server, with a port if it is not 53");
  }
  for (const std::string& recursor : config.recursors) {
    if (!env::Endpoint::parse(recursor, 0)) {
      return invalid_config("DNS recursor address is invalid: " + recursor,
                            "use the IP address of a name server, with a port if it is not 53");
    }
  }
  for (const std::string& network : config.http_config.allow_write_http_from) {
    if (!is_network(std::string(base::trim(network))))
      return invalid_config("allow_write_http_from: invalid cidr: " + network, kUseCidr);
  }
  for (const std::string& network : config.agentless.allowed_networks) {
    if (!base::Cidr::parse(network))
      return invalid_config("agentless.allowed_networks: invalid cidr: " + network, kUseCidr);
  }
  if (config.client_addr.empty()) {
    warnings.emplace_back(
        "client_addr is empty, client services (DNS, HTTP, HTTPS, GRPC) will not be listening for "
        "connections");
  }
  return {};
}

Status check_gossip(const Config& config) {
  constexpr std::string_view kRemedy =
      "use 16, 24 or 32 random bytes in base64; `discoveryd keygen` prints such a key";
  const Result<std::string> key = base::decode_base64(config.encrypt);
  if (!key.ok())
    return invalid_config("encrypt has invalid key: " + std::string(key.status().message()), kRemedy);
  if (const std::size_t size = key->size(); size != 0 && size != 16 && size != 24 && size != 32)
    return invalid_config("encrypt has invalid key: key size must be 16, 24 or 32 bytes", kRemedy);
  Status status = check_pool(config.lan, "serf_lan", "gossip_lan", "");
  return status.ok() ? check_pool(config.wan, "serf_wan", "gossip_wan", "_wan") : status;
}

Status check_endpoints(const Config& config) {
  const std::string& lan = config.advertise_addr.empty() ? config.bind_addr : config.advertise_addr;
  const std::string& wan = config.advertise_addr_wan.empty() ? lan : config.advertise_addr_wan;
  const AddressesConfig& addresses = config.addresses;
  const PortsConfig& ports = config.ports;
  Endpoints endpoints;
  for (const Status& status : {endpoints.claim("DNS", listeners(config, addresses.dns), ports.dns),
                               endpoints.claim("HTTP", listeners(config, addresses.http), ports.http),
                               endpoints.claim("HTTPS", listeners(config, addresses.https), ports.https),
                               endpoints.claim("gRPC", listeners(config, addresses.grpc), ports.grpc),
                               endpoints.claim("RPC Advertise", {lan}, ports.server),
                               endpoints.claim("Serf Advertise LAN", {lan}, ports.serf_lan),
                               endpoints.claim("Serf Advertise WAN", {wan}, ports.serf_wan)}) {
    if (!status.ok()) return status;
  }
  return {};
}

}  // namespace discovery::config
