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
  parts_.metrics.declare(metrics::Kind::kSample, "xds.server.streamStart");
  parts_.metrics.on_collect(lifetime_.guard([this] { collect_metrics(); }));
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
  if (!context_) context_ = std::make_unique<StreamContext>(parts_);
  return *context_;
}

void Service::collect_metrics() const {
  metrics::Registry& registry = parts_.metrics;
  registry.set(registry.series(metrics::Kind::kGauge, "xds.server.streams", {{"version", "v3"}}),
               context_ ? context_->streams : 0);
  registry.set(registry.series(metrics::Kind::kGauge, "xds.server.streamsUnauthenticated"),
               context_ ? context_->streams - context_->streams_with_token : 0);
  for (std::size_t cause = 0; cause < kCauseNames.size(); ++cause) {
    registry.set(registry.series(metrics::Kind::kGauge, "xds.server.degradedProxies",
                                 {{"cause", std::string(kCauseNames[cause])}}),
                 context_ ? context_->degraded[cause] : 0);
  }
}

}  // namespace discovery::xds
