#include "lib/sdk/backends/kubernetes/endpoint_slices.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"

namespace discovery::backends::kubernetes {
namespace {

/// What the endpoints of a slice share.
struct SliceHead {
  std::string_view service;
  bool is_ip = true;
  std::map<std::string_view, std::uint16_t> ports{};
  std::set<std::string_view> not_tcp{};
  std::uint16_t port = 0;
  std::size_t digest = 0;
};

std::map<PortChoice, std::uint16_t> rank_ports(const SliceOptions& options, const SliceHead& head) {
  using Rank = PortChoice::Rank;
  const auto rank = [&](const auto& port) {
    if (!options.port.empty() && (port.first == options.port || std::to_string(port.second) == options.port))
      return Rank::kWanted;
    return port.first == "http" ? Rank::kHttp : head.not_tcp.contains(port.first) ? Rank::kOther : Rank::kTcp;
  };
  std::map<PortChoice, std::uint16_t> ranked;
  for (const auto& port : head.ports)
    ranked.emplace(PortChoice{rank(port), std::string(rank(port) == Rank::kWanted ? "" : port.first)},
                   port.second);
  if (ranked.empty()) ranked.emplace(PortChoice(), 0);
  return ranked;
}

Result<Instance> read_endpoint(const Message& given, const SliceHead& head) {
  bool malformed = false;
  const Message endpoint = given.judged_by(malformed);
  const std::vector<std::string_view> addresses = endpoint.texts({1, "addresses"});
  if (addresses.empty()) return invalid_argument("an endpoint has no address");
  const std::string_view address = addresses.front();  // the API gives no meaning to others
  if (head.is_ip && !base::is_ip_address(address))
    return invalid_argument(base::go_quote(address) + " is not an IP address");
  const Message target = endpoint.child({4, "targetRef"});
  const std::string_view pod = target.text({1, "kind"}) == "Pod" ? target.text({3, "name"}) : "";
  Instance instance{
      .node = std::string(endpoint.text({6, "nodeName"})),
      .id = pod.empty() ? HostPort{std::string(address), head.port}.to_string() : std::string(pod),
      .name = std::string(head.service),
      .address = std::string(address),
      .port = head.port};

  const Message conditions = endpoint.child({2, "conditions"});
  const bool terminating = conditions.flag({3, "terminating"}).value_or(false);
  // With publishNotReadyAddresses, a terminating endpoint is ready too.
  if (!conditions.flag({1, "ready"}).value_or(!terminating))
    instance.health = terminating ? Health::kMaintenance : Health::kCritical;
  instance.weight = instance.health == Health::kPassing ? 1 : 0;
  if (const std::string_view zone = endpoint.text({7, "zone"}); !zone.empty())
    instance.meta.emplace("zone", zone);
  if (const std::string_view host = endpoint.text({3, "hostname"}); !host.empty())
    instance.meta.emplace("hostname", host);
  for (const auto& [name, port] : head.ports) {
    if (!name.empty()) instance.tagged_addresses.emplace(name, TaggedAddress{instance.address, port});
  }
  if (malformed) return invalid_argument("the endpoint " + instance.address + " is malformed");
  return instance;
}

}  // namespace

SliceInstances read_slice(const Message& given, const SliceOptions& options,
                          std::span<const InstancePtr> known, std::span<const std::size_t> known_digests) {
  bool malformed = false;
  const Message slice = given.judged_by(malformed);
  SliceInstances result;
  const auto skip = [&](const Status& problem) {
    if (result.problem.ok())
      result.problem =
          in_context("kubernetes: the EndpointSlice " + base::go_quote(meta_of(slice).name), problem);
  };
  const std::string_view type = slice.text({4, "addressType"});
  if (options.family != Family::kBoth && type != (options.family == Family::kIpv4 ? "IPv4" : "IPv6"))
    return result;
  SliceHead head{.service = label_of(slice, kServiceLabel), .is_ip = type != "FQDN"};
  head.digest = std::hash<std::string_view>()(head.service);
  for (const Message& port : slice.children({3, "ports"})) {
    const std::int64_t number = port.number({3, "port"}).value_or(0);
    if (number < 0 || number > UINT16_MAX)
      skip(invalid_argument("the port " + std::to_string(number) + " is out of range"));
    if (number > 0 && number <= UINT16_MAX)
      head.ports[port.text({1, "name"})] = static_cast<std::uint16_t>(number);
    if (const std::string_view protocol = port.text({2, "protocol"}); !protocol.empty() && protocol != "TCP")
      head.not_tcp.insert(port.text({1, "name"}));
    head.digest = head.digest * 31 + port.digest();
  }
  const std::vector<Message> endpoints = slice.children({2, "endpoints"});
  if (malformed) {
    skip(invalid_argument("it is malformed"));
    return result;
  }
  result.ports = rank_ports(options, head);
  head.port = result.ports.begin()->second;
  if (!options.port.empty() && !result.ports.contains({PortChoice::Rank::kWanted}) && !endpoints.empty()) {
    if (options.port_required || head.ports.size() > 1)
      skip(invalid_argument("it has no port " + base::go_quote(options.port)));
    if (options.port_required) return result;
  }

  result.instances.reserve(endpoints.size());
  result.digests.reserve(endpoints.size());
  for (const Message& endpoint : endpoints) {
    const std::size_t own = endpoint.digest();
    const std::size_t digest = own == 0 ? 0 : own * 31 + head.digest;
    const auto same =
        digest == 0 ? known_digests.end() : std::find(known_digests.begin(), known_digests.end(), digest);
    if (same != known_digests.end()) {
      result.instances.push_back(known[static_cast<std::size_t>(same - known_digests.begin())]);
    } else if (Result<Instance> instance = read_endpoint(endpoint, head); instance.ok()) {
      result.instances.push_back(std::make_shared<const Instance>(*std::move(instance)));
    } else {
      skip(instance.status());
      continue;
    }
    const Health health = result.instances.back()->health;
    if (health == Health::kPassing) ++result.ready;
    if (health == Health::kMaintenance &&
        endpoint.child({2, "conditions"}).flag({2, "serving"}).value_or(true))
      result.still_serving.push_back(result.digests.size());
    result.digests.push_back(digest);
  }
  return result;
}

PortChoice choose_port(std::span<const SliceInstances* const> slices) {
  std::map<PortChoice, std::pair<std::size_t, std::size_t>> endpoints;  // ready, and still serving
  for (const SliceInstances* slice : slices) {
    if (slice->instances.empty()) continue;
    const PortChoice& first = slice->ports.begin()->first;
    if (first.rank == PortChoice::Rank::kWanted) return first;
    if (first.rank == PortChoice::Rank::kNone) continue;
    endpoints[first].first += slice->ready;
    endpoints[first].second += slice->still_serving.size();
  }
  const auto best = std::ranges::max_element(endpoints, {}, [](const auto& entry) { return entry.second; });
  return best == endpoints.end() ? PortChoice() : best->first;
}

InstancePtr at_port(const InstancePtr& endpoint, std::uint16_t port) {
  if (endpoint->port == port) return endpoint;
  auto moved = std::make_shared<Instance>(*endpoint);
  if (moved->id == HostPort{moved->address, moved->port}.to_string())
    moved->id = HostPort{moved->address, port}.to_string();
  moved->port = port;
  return moved;
}

InstancePtr merge_endpoints(std::span<const InstancePtr> duplicates) {
  std::array<Instances, 2> families;
  for (const InstancePtr& each : duplicates)
    families[each->address.find(':') == std::string::npos ? 0 : 1].push_back(each);
  if (families[0].empty() || families[1].empty()) return InstanceTable::healthiest(duplicates);
  const InstancePtr v4 = InstanceTable::healthiest(families[0]), v6 = InstanceTable::healthiest(families[1]);
  auto merged = std::make_shared<Instance>(*v4);
  merged->tagged_addresses["lan_ipv4"] = {v4->address, v4->port};
  merged->tagged_addresses["lan_ipv6"] = {v6->address, v6->port};
  return merged;
}

}  // namespace discovery::backends::kubernetes
