#pragma once

/// \file
/// Intentions as RBAC filters. RBAC policies have no order, so precedence is spelled out: they list exactly
/// the requests whose outcome differs from the default.

#include <string_view>

#include "lib/frontend/envoy/context.h"

namespace discovery::envoy {

inline constexpr std::string_view kHttpRbacFilter = "envoy.filters.http.rbac";

/// The network filter for connections to `service`. Intentions with permissions or a JWT requirement deny.
Json connection_authorization(Context& context, std::string_view service);
/// The network filter that denies every caller.
Json deny_connections();

/// The list of HTTP filters for requests to `service`.
Json request_authorization(Context& context, std::string_view service);

}  // namespace discovery::envoy
