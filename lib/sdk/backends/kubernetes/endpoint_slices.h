#pragma once

/// \file
/// Instances from EndpointSlices (https://kubernetes.io/docs/concepts/services-networking/endpoint-slices/).
/// Pure.

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "lib/sdk/backends/driver/instance_table.h"
#include "lib/sdk/backends/kubernetes/message.h"

namespace discovery::backends::kubernetes {

inline constexpr std::string_view kServiceLabel = "kubernetes.io/service-name";

struct SliceOptions {
  std::string port{};          ///< a name or number; empty: see choose_port()
  bool port_required = false;  ///< if false, a service without that port gets the default
  Family family = Family::kBoth;
};

/// A port of a service. Lesser ones are preferred.
struct PortChoice {
  enum class Rank : std::uint8_t { kWanted, kHttp, kTcp, kOther, kNone };
  Rank rank = Rank::kNone;
  std::string name{};  ///< empty for the wanted port

  friend bool operator==(const PortChoice&, const PortChoice&) = default;
  friend bool operator<(const PortChoice& a, const PortChoice& b) {
    return a.rank != b.rank ? a.rank < b.rank : a.name < b.name;
  }
};

struct SliceInstances {
  Instances instances{};               ///< at the first of `ports`
  std::vector<std::size_t> digests{};  ///< of each instance's endpoint and the slice's ports; 0: unknown
  Status problem{};                    ///< what was skipped
  std::map<PortChoice, std::uint16_t> ports{};  ///< a slice without any has Rank::kNone
  std::size_t ready = 0;
  std::vector<std::size_t>
      still_serving{};  ///< the positions of terminating instances that pass their probes
};

/// Endpoints whose digest is in `known_digests` keep their object from `known`, and are not decoded again.
SliceInstances read_slice(const Message& slice, const SliceOptions& options,
                          std::span<const InstancePtr> known = {},
                          std::span<const std::size_t> known_digests = {});

/// The port of a service: the wanted one if any endpoint has it. Otherwise the one with the most ready
/// endpoints, then with the most that still serve, then the least. An endpoint counts only for its first
/// port, or one pod with just a monitoring port would draw all calls to that.
PortChoice choose_port(std::span<const SliceInstances* const> slices);

/// The same endpoint at another of its ports.
InstancePtr at_port(const InstancePtr& endpoint, std::uint16_t port);

/// A pod is in a slice for each IP family, and in two while it is being moved. The result has its IPv4
/// address, and both as the tagged addresses "lan_ipv4" and "lan_ipv6".
InstancePtr merge_endpoints(std::span<const InstancePtr> duplicates);

}  // namespace discovery::backends::kubernetes
