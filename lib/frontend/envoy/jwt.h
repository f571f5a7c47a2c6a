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

  /// An RBAC permission that holds if a request meets a `JWT` block; absent if that names no provider. Fails
  /// for a provider that Envoy would reject. A provider that does not exist accepts no token; `exists` is
  /// then cleared.
  Json require(const Part& requirement, bool* exists = nullptr);
  /// Makes `value` become `fallback` if Envoy rejects a provider that was required since the last call.
  Json depending(Json value, const Json& fallback);
  /// The HTTP filter for all that was required, or absent. Adds the clusters of remote key sets.
  Json filter();

 private:
  PartName part_of(const std::string& provider) const;

  Context& context_;
  std::set<std::string> providers_, recent_;
};

}  // namespace discovery::envoy
