#pragma once

/// \file
/// Turns a snapshot into xDS resources, in the JSON mapping of Envoy's v3 API. Pure.

#include <compare>
#include <string>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/proxycfg/snapshot.h"

namespace discovery::envoy {

struct Resource {
  std::string name{};
  std::string json{};  ///< without a top-level "@type"
  /// The assignment that a cluster needs, or the route configurations that a listener needs.
  std::vector<std::string> children{};
  std::string origin{};  ///< the setting that user-supplied JSON in it came from, for error messages
};

/// How to render a ClusterLoadAssignment. Equal values with the same lists give equal text, so that proxies
/// can share the result.
struct Assignment {
  std::string name{};
  std::vector<proxycfg::InstanceKey> lists{};  ///< all that render_assignment() reads of the snapshot
  auto operator<=>(const Assignment&) const = default;
};

struct Resources {
  std::vector<Resource> clusters{};
  std::vector<Assignment> assignments{};
  std::vector<Resource> listeners{};
  std::vector<Resource> routes{};
  /// Whether the above depend on instances. If not, they hold while `Snapshot::config` is the same.
  bool depend_on_instances = false;
  std::vector<std::string> warnings{};  ///< optional settings that were not applied
};

/// For a gRPC client, each upstream gives an API listener named after its service. kInvalidArgument, naming
/// the setting, if one cannot be honoured: nothing of this snapshot may then be sent.
Result<Resources> generate(const proxycfg::Snapshot& snapshot);

std::string render_assignment(const Assignment& assignment, const proxycfg::Snapshot& snapshot);

}  // namespace discovery::envoy
