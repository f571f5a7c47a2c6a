#pragma once

/// \file
/// Addresses, and the health and weight of instances.

#include <cstdint>
#include <string>
#include <string_view>

#include "lib/frontend/envoy/json.h"
#include "lib/frontend/envoy/resources.h"

namespace discovery::envoy {

/// An instance as a proxy sees it. A view of the instance.
struct InstanceEndpoint {
  std::string_view address{};
  std::int64_t port = 0;
  std::int64_t weight = 1;  ///< at least 1
  bool healthy = true;
};

/// Instances outside `datacenter`, and those of peers, have their WAN address.
InstanceEndpoint endpoint_of(const model::CheckServiceNode& instance, std::string_view datacenter,
                             bool only_passing);
/// Empty if the snapshot has no such list.
const model::CheckServiceNodes& instances_of(const proxycfg::Snapshot& snapshot,
                                             const proxycfg::InstanceKey& key);

bool is_ip(std::string_view address);
/// Whether it is a well-formed name, and not an IP address.
bool is_host_name(std::string_view address);
/// An IP address in its shortest form; empty for anything else.
std::string canonical_ip(std::string_view address);
/// The CidrRange of one IP address.
Json host_range(std::string_view ip);
Json socket_address(std::string_view host, std::int64_t port);
/// A ClusterLoadAssignment with one endpoint.
Json single_endpoint(std::string_view cluster, const Json& address, bool healthy = true);

}  // namespace discovery::envoy
