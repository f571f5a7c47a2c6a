#pragma once

/// \file
/// Validates what cluster peers send before it enters a snapshot. Threads: any.

#include <optional>
#include <string_view>
#include <vector>

#include "lib/agent/proxycfg/snapshot.h"

namespace discovery::proxycfg {

/// Whether a text is safe as a host name, a TLS server name and a part of a resource name.
bool is_plain_name(std::string_view name);
/// Whether it has the form "server.DATACENTER.peering.TRUST_DOMAIN".
bool is_peering_server_name(std::string_view name);
/// Reads "HOST:PORT" or "[HOST]:PORT". The host is not validated.
std::optional<model::ServiceAddress> parse_server_address(std::string_view text);

/// One result per bundle, the oldest first. A trust domain has the roots of the oldest bundle that claims it;
/// a later one is accepted only if it has all of those roots. Blocks as normalize_peer_roots().
std::vector<Result<PeerTrust>> check_bundles(model::TrustBundles bundles);

/// How to call a service, by the first of its imported instances that tells. kNotFound: none does.
/// kInvalidArgument: its names are malformed or outside the peer's trust domain.
Result<ImportedService> check_import(const model::CheckServiceNodes& instances, const PeerTrust& peer);

}  // namespace discovery::proxycfg
