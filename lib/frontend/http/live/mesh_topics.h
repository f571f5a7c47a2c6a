#pragma once

#include <span>

#include "lib/frontend/http/live/topics.h"

namespace discovery::http::live {

/// Topics for intentions, config entries, routing, topology and gateways. Rows have the HTTP API's format.
std::span<const Topic> mesh_topics();

}  // namespace discovery::http::live
