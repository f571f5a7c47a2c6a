#pragma once

#include <set>
#include <string>

#include "lib/frontend/envoy/context.h"

namespace discovery::envoy {

/// The JWT providers of one filter chain. Their filter only verifies tokens and records the claims; the RBAC
/// filter after it decides.
class JwtVerifier {
 public:
  explicit JwtVerifier(Context& context) : context_(context) {}

  /// An RBAC permission that holds if a request meets a `JWT` block; absent if that names no provider.
  Json require(const Part& requirement);
  /// The HTTP filter for all that was required, or absent. Adds the clusters of remote key sets.
  Json filter();

 private:
  Context& context_;
  std::set<std::string> providers_;
};

}  // namespace discovery::envoy
