#pragma once

/// \file
/// Decisions about a peer whose certificate chain has been verified. Pure.

#include <string>
#include <string_view>

#include "lib/agent/proxycfg/snapshot.h"

namespace discovery::proxycfg {

struct Decision {
  bool allowed = false;
  std::string reason{};
};

/// Whether the holder of a SPIFFE ID may connect to the service of `config`. Only the connection is known, so
/// an intention with HTTP permissions or a JWT requirement denies it.
Decision authorize(const ProxyConfig& config, std::string_view peer_uri);

/// Whether two SPIFFE IDs name the same service in the same datacenter and trust domain.
bool same_service(std::string_view a, std::string_view b);

/// The certificates that peers are verified against, as PEM.
std::string trusted_roots(const ProxyConfig& config);

}  // namespace discovery::proxycfg
