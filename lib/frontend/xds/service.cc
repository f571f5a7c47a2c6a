#include "lib/frontend/xds/service.h"

#include "lib/frontend/xds/stream.h"

namespace discovery::xds {
namespace {

constexpr const char* kDeltaMethod =
    "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources";
constexpr const char* kSotwMethod =
    "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources";

}  // namespace

Service::Service(const Parts& parts) : parts_(parts) {
  parts_.server.add_method(kDeltaMethod,
                           [this](grpc::ServerCall& call) { return serve_proxy(context(), call); });
  parts_.server.add_method(kSotwMethod,
                           [this](grpc::ServerCall& call) { return serve_grpc_client(context(), call); });
}

Service::~Service() {
  parts_.server.remove_method(kDeltaMethod);
  parts_.server.remove_method(kSotwMethod);
}

StreamContext& Service::context() {
  if (context_) return *context_;
  context_ = std::make_shared<StreamContext>(parts_);
  parts_.metrics.on_collect([weak = std::weak_ptr(context_)] {
    const std::shared_ptr<StreamContext> shared = weak.lock();
    if (!shared) return;
    metrics::Registry& registry = shared->metrics;
    registry.set(registry.series(metrics::Kind::kGauge, "xds.server.streams", {{"version", "v3"}}),
                 shared->streams);
    registry.set(registry.series(metrics::Kind::kGauge, "xds.server.streamsUnauthenticated"),
                 shared->streams - shared->streams_with_token);
  });
  return *context_;
}

}  // namespace discovery::xds
