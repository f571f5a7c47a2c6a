#include "lib/model/catalog/validation.h"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/uuid.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {
namespace {

constexpr std::string_view kWildcard = "*";
constexpr std::string_view kReservedPrefix = "consul-";

using Errors = std::vector<std::string>;

/// One message of many, as Consul lays it out.
Status to_status(const Errors& errors) {
  if (errors.empty()) return {};
  return invalid_argument(base::join_errors(errors));
}

/// What an upstream leads to, as messages name it.
std::string destination_of(const Upstream& upstream) {
  const std::pair<const char*, const std::string&> parts[] = {
      {"[type=", upstream.destination_type},
      {", name=", upstream.destination_name},
      {", partition=", upstream.destination_partition},
      {", namespace=", upstream.destination_namespace},
      {", peer=", upstream.destination_peer},
      {", datacenter=", upstream.datacenter}};
  std::string text;
  for (const auto& [name, value] : parts) text += name + base::go_quote(value);
  return text + "]";
}

/// Where the proxy listens for one upstream.
std::string bind_address(const Upstream& upstream) {
  if (!upstream.local_bind_socket_path.empty()) return upstream.local_bind_socket_path;
  const std::string address =
      upstream.local_bind_address.empty() ? std::string("127.0.0.1") : upstream.local_bind_address;
  const bool v6 = address.find(':') != std::string::npos;
  return (v6 ? "[" + address + "]" : address) + ":" + std::to_string(upstream.local_bind_port);
}

std::string upstream_error(const Upstream& upstream) {
  const auto& type = upstream.destination_type;
  if (!type.empty() && type != "service" && type != "prepared_query")
    return "unknown upstream destination type: " + base::go_quote(type);
  if (upstream.destination_name.empty()) return "upstream destination name cannot be empty";
  if (upstream.destination_name == kWildcard && !upstream.centrally_configured)
    return "upstream destination name cannot be a wildcard";
  if (!upstream.destination_peer.empty() && !upstream.datacenter.empty())
    return "upstream cannot specify both destination peer and datacenter";
  if (upstream.centrally_configured) return {};
  const bool has_port = upstream.local_bind_port != 0;
  if (!has_port && upstream.local_bind_socket_path.empty())
    return "upstream local bind port or local socket path must be defined and nonzero";
  if (has_port && !upstream.local_bind_socket_path.empty())
    return "only one of upstream local bind port or local socket path can be defined and nonzero";
  return {};
}

void check_upstreams(const std::vector<Upstream>& upstreams, Errors& errors) {
  std::set<std::string> addresses, destinations;
  for (const auto& upstream : upstreams) {
    if (auto error = upstream_error(upstream); !error.empty()) {
      errors.push_back(std::move(error));
      continue;
    }
    const std::string destination = destination_of(upstream);
    if (!destinations.insert(destination).second) {
      errors.push_back("upstreams cannot contain duplicates of " + destination);
      continue;
    }
    if (upstream.centrally_configured) continue;
    const std::string address = bind_address(upstream);
    if (!addresses.insert(address).second) {
      errors.push_back("upstreams cannot contain duplicates by local bind address and port or unix path; " +
                       base::go_quote(address) + " is specified twice");
    }
  }
}

void check_exposed_paths(const std::vector<ExposePath>& paths, Errors& errors) {
  std::set<std::int64_t> known_ports;
  for (const auto& path : paths) {
    if (path.path.empty()) errors.emplace_back("expose.paths: empty path exposed");
    if (!known_ports.insert(path.listener_port).second) {
      errors.emplace_back("expose.paths: duplicate listener ports exposed");
    }
    if (path.listener_port <= 0 || path.listener_port > 65535) {
      errors.push_back("expose.paths: invalid listener port: " + std::to_string(path.listener_port));
    }
    const std::string protocol = base::to_lower(path.protocol);
    if (!protocol.empty() && protocol != "http" && protocol != "http2") {
      errors.push_back("protocol '" + protocol + "' not supported for path: " + path.path +
                       ", must be in: [http http2]");
    }
  }
}

bool listens(const ServiceInstance& service) { return service.port != 0 || !service.socket_path.empty(); }

void check_proxy(const ServiceInstance& service, const ConnectProxy& proxy, Errors& errors) {
  if (!listens(service)) errors.emplace_back("Port or SocketPath must be set for a connect-proxy");
  if (base::trim(proxy.destination_service_name).empty()) {
    errors.emplace_back("Proxy.DestinationServiceName must be non-empty for Connect proxy services");
  }
  if (proxy.destination_service_name == kWildcard) {
    errors.emplace_back("Proxy.DestinationServiceName must not be a wildcard for Connect proxy services");
  }
  if (service.connect.native) {
    errors.emplace_back("A Proxy cannot also be Connect Native, only typical services");
  }
  check_upstreams(proxy.upstreams, errors);
  check_exposed_paths(proxy.expose.paths, errors);
}

void check_gateway(const ServiceInstance& service, const ConnectProxy& proxy, Errors& errors) {
  if (service.port == 0 && service.kind != "ingress-gateway" && service.kind != "api-gateway") {
    errors.push_back("Port must be non-zero for a " + service.kind);
  }
  const auto refuse = [&](bool set, const char* field) {
    if (set)
      errors.push_back(std::string("The Proxy.") + field + " configuration is invalid for a " + service.kind);
  };
  refuse(!proxy.destination_service_name.empty(), "DestinationServiceName");
  refuse(!proxy.destination_service_id.empty(), "DestinationServiceID");
  refuse(!proxy.local_service_address.empty(), "LocalServiceAddress");
  refuse(proxy.local_service_port != 0, "LocalServicePort");
  refuse(!proxy.local_service_socket_path.empty(), "LocalServiceSocketPath");
  refuse(!proxy.upstreams.empty(), "Upstreams");
}

/// The first thing that is wrong with a service's named ports; empty if nothing is.
std::string ports_error(const ServiceInstance& service) {
  constexpr std::int64_t kHighestPort = 65535;
  if (service.ports.empty()) return {};
  if (!service.kind.empty()) return "Ports cannot be set for a " + service.kind;
  if (service.connect.native) return "Ports cannot be set for a Connect native service";
  std::set<std::string> names;  // DNS ignores case
  bool has_default = false;
  for (const ServicePort& port : service.ports) {
    if (base::trim(port.name).empty()) return "Ports.Name cannot be empty";
    if (port.port <= 0 || port.port > kHighestPort)
      return "Ports.Port must be greater than zero and at most 65535";
    if (!names.insert(base::to_lower(port.name)).second)
      return "Ports.Name " + base::go_quote(port.name) + " has to be unique";
    if (port.is_default && has_default) return "Only one port can be marked as default";
    has_default = has_default || port.is_default;
  }
  if (!has_default) return "One of the Ports must be marked as Default";
  return service.port == default_port(service.ports) ? "" : "Cannot set both Port and Ports";
}

bool is_meta_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
}

std::string meta_error(std::string_view key, std::string_view value, std::string_view kind) {
  if (key.empty()) return "Key cannot be blank";
  if (!std::all_of(key.begin(), key.end(), is_meta_character)) return "Key contains invalid characters";
  if (key.size() > kMaxMetaKeySize) {
    return "Key is too long (limit: " + std::to_string(kMaxMetaKeySize) + " characters)";
  }
  // By this key a mesh gateway says that it leads to the servers.
  const bool is_granted = kind == "mesh-gateway" && key == "consul-wan-federation";
  if (key.starts_with(kReservedPrefix) && !is_granted) {
    return "Key prefix '" + std::string(kReservedPrefix) + "' is reserved for internal use";
  }
  if (value.size() > kMaxMetaValueSize) {
    return "Value is too long (limit: " + std::to_string(kMaxMetaValueSize) + " characters)";
  }
  return {};
}

}  // namespace

std::int64_t default_port(const std::vector<ServicePort>& ports) {
  for (const ServicePort& port : ports) {
    if (port.is_default) return port.port;
  }
  return 0;
}

bool is_check_status(std::string_view status) {
  return status == kPassing || status == kWarning || status == kCritical;
}

bool is_any_address(std::string_view address) {
  return address == "0.0.0.0" || address == "::" || address == "[::]";
}

Status validate_service(const ServiceInstance& service) {
  const ConnectProxy none;
  const ConnectProxy& proxy = service.proxy ? *service.proxy : none;
  Errors errors;
  if (service.kind == kConnectProxy) {
    check_proxy(service, proxy, errors);
  } else if (service.kind == "mesh-gateway" || service.kind == "terminating-gateway" ||
             service.kind == "ingress-gateway" || service.kind == "api-gateway") {
    check_gateway(service, proxy, errors);
  }
  if (std::string error = ports_error(service); !error.empty()) errors.push_back(std::move(error));
  // Nobody here looks into these, but Consul's servers end at anything but a map in their log.
  const auto is_map = [](const codec::Opaque& value) {
    return value.empty() || value.json.starts_with('{') || value.json == "null";
  };
  bool all_maps = is_map(proxy.config);
  for (const Upstream& upstream : proxy.upstreams) all_maps &= is_map(upstream.config);
  for (const EnvoyExtension& extension : proxy.envoy_extensions) all_maps &= is_map(extension.arguments);
  if (!all_maps) errors.emplace_back("Config and Arguments of a proxy must be maps");
  if (service.connect.native && !listens(service)) {
    errors.emplace_back("Port or SocketPath must be set for a Connect native service.");
  }
  return to_status(errors);
}

Status validate_sidecar(std::string_view parent_kind, bool has_id, bool has_sidecar) {
  Errors errors;
  if (parent_kind.ends_with("-gateway"))
    errors.push_back("A " + std::string(parent_kind) + " cannot have a sidecar service defined");
  if (has_id) errors.emplace_back("A SidecarService cannot specify an ID as this is managed by the agent");
  if (has_sidecar) errors.emplace_back("A SidecarService cannot have a nested SidecarService");
  return to_status(errors);
}

Status validate_meta(const Labels& meta, std::string_view kind) {
  if (meta.size() > kMaxMetaPairs) {
    return invalid_argument("Node metadata cannot contain more than " + std::to_string(kMaxMetaPairs) +
                            " key/value pairs");
  }
  for (const auto& [key, value] : meta) {
    if (const auto error = meta_error(key, value, kind); !error.empty()) {
      return invalid_argument("Couldn't load metadata pair ('" + key + "', '" + value + "'): " + error);
    }
  }
  return {};
}

Status validate_weights(const Weights& weights) {
  if (weights.passing < 1) return invalid_argument("Passing must be greater than 0");
  if (weights.warning < 0) return invalid_argument("Warning must be greater or equal than 0");
  if (weights.passing > kMaxWeight || weights.warning > kMaxWeight) {
    return invalid_argument("DNS Weight must be between 0 and " + std::to_string(kMaxWeight));
  }
  return {};
}

namespace {

constexpr std::size_t kUuidSize = 36;

}  // namespace

Status check_node(std::string_view name, std::string_view id) {
  if (name.empty()) return invalid_argument("Must provide node");
  if (id.empty() || base::is_uuid(id)) return {};
  return invalid_argument(id.size() != kUuidSize ? "Bad node ID: uuid string is wrong length"
                                                 : "Bad node ID: uuid is improperly formatted");
}

Status complete_service(ServiceInstance& service) {
  if (Status status = validate_service(service); !status.ok()) return status;
  if (service.id.empty()) service.id = service.name;
  if (service.name.empty() && !service.id.empty())
    return invalid_argument("Must provide service name (Service.Service) when service ID is provided");
  if (is_any_address(service.address)) return invalid_argument("Invalid service address");
  // Weights that mean nothing count as not given, as Consul has it.
  if (!validate_weights(service.weights).ok()) service.weights = {};
  return {};
}

void complete_check(HealthCheck& check) {
  if (check.check_id.empty()) check.check_id = check.name;
  if (check.status.empty()) check.status = kCritical;
  // A size that means nothing counts as not given: Consul's servers end at a negative one in their log.
  if (check.definition != nullptr && check.definition->output_max_size < 0) {
    auto definition = std::make_shared<CheckDefinition>(*check.definition);
    definition->output_max_size = 0;
    check.definition = std::move(definition);
  }
}

Status refuse_zero_bytes(std::initializer_list<std::string_view> names) {
  const bool found = std::any_of(names.begin(), names.end(), [](std::string_view name) {
    return name.find('\0') != std::string_view::npos;
  });
  return found ? invalid_argument("Names and IDs must not contain a zero byte") : Status();
}

Status check_coordinate(const Coordinate& coordinate) {
  constexpr std::size_t kDimensions = 8;
  const auto is_finite = [](double number) { return std::isfinite(number); };
  if (coordinate.vec.size() != kDimensions) return {Code::kInternal, "incompatible coordinate"};
  const bool good = std::all_of(coordinate.vec.begin(), coordinate.vec.end(), is_finite) &&
                    is_finite(coordinate.error) && is_finite(coordinate.adjustment) &&
                    is_finite(coordinate.height);
  return good ? Status() : Status(Code::kInternal, "invalid coordinate");
}

}  // namespace discovery::model
