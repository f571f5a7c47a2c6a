#pragma once

/// \file
/// Instances from EndpointSlices (https://kubernetes.io/docs/concepts/services-networking/endpoint-slices/).
/// Pure.

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "lib/backends/driver/instance_table.h"
#include "lib/backends/kubernetes/message.h"

namespace discovery::backends::kubernetes {

inline constexpr std::string_view kServiceLabel = "kubernetes.io/service-name";

struct SliceOptions {
  std::string port{};          ///< a name or number; empty: "http", else the first by name, preferring TCP
  bool port_required = false;  ///< if false, a service without that port gets the default
  Family family = Family::kBoth;
};

/// The port that a slice would serve. The least of a service's slices is the service's port.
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
  Instances instances{};
  std::vector<std::size_t> digests{};  ///< of each instance's endpoint and the slice's ports; 0: unknown
  Status problem{};                    ///< what was skipped
  PortChoice port{};
  bool has_ready = false;
  std::vector<std::size_t>
      still_serving{};  ///< the positions of terminating instances that pass their probes
};

/// Endpoints whose digest is in `known_digests` keep their object from `known`, and are not decoded again.
SliceInstances read_slice(const Message& slice, const SliceOptions& options,
                          std::span<const InstancePtr> known = {},
                          std::span<const std::size_t> known_digests = {});

/// A pod is in a slice for each IP family, and in two while it is being moved. The result has its IPv4
/// address, and both as the tagged addresses "lan_ipv4" and "lan_ipv6".
InstancePtr merge_endpoints(std::span<const InstancePtr> duplicates);

}  // namespace discovery::backends::kubernetes
