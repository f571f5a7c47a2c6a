#pragma once

/// \file
/// What a secondary datacenter replicates (docs/operators/cluster.md). Threads: the loop's.

#include <memory>
#include <string>

#include "lib/cluster/ca/authority.h"
#include "lib/cluster/server/replication/replication.h"

namespace discovery::server {

/// Global tokens if `tokens` is set, then roles and policies
/// (https://developer.hashicorp.com/consul/docs/security/acl/acl-federated-datacenters).
std::unique_ptr<Replica> make_acl_replica(bool tokens);

/// Configuration entries, which include intentions. Entries that may have been written locally are saved in
/// `directory` before they are replaced.
std::unique_ptr<Replica> make_config_replica(std::string directory);

/// The federation states of the other datacenters. Also publishes that of `datacenter` in the primary.
std::unique_ptr<Replica> make_federation_replica(std::string datacenter);

/// The primary's CA roots, and an intermediate under the active one. `authority` outlives it.
std::unique_ptr<Replica> make_ca_replica(mesh::CertificateAuthority& authority);

}  // namespace discovery::server
