#pragma once

/// \file
/// Finds out a cluster's default policies. Our servers state them; for Consul's and those before 0.3, they
/// follow from what ACL.Authorize and Intention.Check answer about a name that nothing has.

#include <optional>
#include <string>

#include "lib/cluster/rpc/client.h"

namespace discovery::client {

/// What the servers reveal. An empty value could not be determined.
struct RevealedDefaults {
  bool acls_enabled = true;
  std::optional<bool> acl_allow{};
  std::optional<bool> intention_allow{};
};

/// `unused_name` is a random name. `token` is tried if the anonymous token may not read intentions. Fails if
/// the servers cannot be asked. Threads: the loop's. `servers` completes its calls before it is destroyed.
Async<RevealedDefaults> probe_defaults(rpc::Client& servers, const std::string& unused_name,
                                       const std::string& token);

}  // namespace discovery::client
