#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lib/frontend/envoy/context.h"

namespace discovery::envoy {

/// Matches `principal` unless one in the list `exceptions` matches. The list may be absent.
Json principal_except(const Json& principal, const Json& exceptions);
/// Matches if one in the list does. Absent if the list is.
Json any_principal(const Json& principals);

/// RBAC principals for the callers of one service. A peer's service shows its own certificate, or is named by
/// a local mesh gateway in the header x-forwarded-client-cert.
class Principals {
 public:
  /// `peers` are those that the service is exported to.
  Principals(const Context& context, const std::vector<proxycfg::PeerTrust>& peers, bool http)
      : context_(context), peers_(peers), http_(http) {}

  /// The source of an intention; `service` may be "*". Absent if the peer is not trusted.
  Json source(std::string_view peer, std::string_view service) const;
  /// A caller that a local mesh gateway does not attribute to a trusted peer.
  Json unattributed() const;
  /// A list for certificates with names in two trust domains. Envoy verifies the first name but lets any
  /// match a principal, so a peer's CA could add the name of somebody else.
  Json ambiguous() const;

 private:
  Json mesh_gateway() const;
  Json all_peers() const;
  Json of_peer(const std::string& domain_prefix, const std::string& path_pattern) const;

  const Context& context_;
  const std::vector<proxycfg::PeerTrust>& peers_;
  const bool http_;
};

}  // namespace discovery::envoy
