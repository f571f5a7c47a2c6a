#pragma once

#include <string>
#include <vector>

#include <discovery/status.h>

namespace discovery::proxycfg {

/// The certificates in a peer's PEM texts, encoded anew, sorted and distinct. Envoy rejects a whole listener
/// for one root that it cannot parse, and is stricter than OpenSSL, so only X.509 v3 in plain DER passes.
/// kInvalidArgument: none, more than 32, or a malformed or oversized one. Blocks as
/// tls::inspect_certificate().
Result<std::vector<std::string>> normalize_peer_roots(const std::vector<std::string>& pems);

}  // namespace discovery::proxycfg
