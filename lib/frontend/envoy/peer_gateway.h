#pragma once

#include <string_view>

#include "lib/frontend/envoy/context.h"

namespace discovery::envoy {

/// Adds a mesh gateway's clusters and routes for exported services, imported services and peering streams.
/// Returns the list of filter chains that lead to them, for the listener that is added next.
Json add_peer_routes(Context& context, std::string_view listener);

}  // namespace discovery::envoy
