#pragma once

/// \file
/// The generators for each kind of consumer. Each has a source file of its own.

#include <vector>

#include "lib/frontend/envoy/context.h"

namespace discovery::envoy {

void add_sidecar(Context& context);
/// The outbound listener of a transparent sidecar, with the `upstreams` that have no listener of their own.
void add_transparent_proxy(Context& context, const std::vector<const proxycfg::Upstream*>& upstreams);
void add_ingress_gateway(Context& context);
void add_api_gateway(Context& context);
void add_terminating_gateway(Context& context);
void add_mesh_gateway(Context& context);
void add_grpc_client(Context& context);

}  // namespace discovery::envoy
