#include <set>
#include <utility>

#include "lib/frontend/xds/stream.h"

namespace discovery::xds {
namespace {

constexpr std::size_t kMaxTargets = 256;
constexpr std::size_t kMaxTargetBytes = 256;
/// An estimate for a target's watches and resources.
constexpr std::size_t kBytesPerTarget = std::size_t{16} << 10;

class GrpcClientStream final : public Stream, private proxycfg::Observer {
 public:
  GrpcClientStream(StreamContext& shared, grpc::ServerCall& call)
      : Stream(shared, call, Protocol::kStateOfTheWorld) {}

 private:
  void on_node(const Node& node) override {
    if (node.envoy_version)
      return close(grpc::StatusCode::kUnimplemented, "Envoy must use api_type DELTA_GRPC");
    offer_token(node.token);  // gRPC's bootstrap cannot add metadata to the call
  }

  void on_request(const Request& request) override {
    if (request.type != kListeners) return;
    if (request.subscribe.size() > kMaxTargets)
      return close(grpc::StatusCode::kResourceExhausted,
                   "a stream may request at most " + std::to_string(kMaxTargets) + " listeners");
    std::set<std::string> targets;
    for (const std::string_view name : request.subscribe) {
      if (name.empty() || name == "*" || name.size() > kMaxTargetBytes)
        return close(grpc::StatusCode::kInvalidArgument, "a listener's name must be the name of a service");
      if (name.find("xds.resource.listening_address=") != std::string_view::npos)
        return close(grpc::StatusCode::kUnimplemented, "listeners for gRPC servers are not supported");
      targets.emplace(name);
    }
    targets_changed_ = targets_changed_ || targets != targets_;
    targets_ = std::move(targets);
  }

  void watch() override {
    if (!std::exchange(targets_changed_, false)) return;
    auto proxy = std::make_shared<model::ConnectProxy>();
    for (const std::string& name : targets_) {
      model::Upstream& upstream = proxy->upstreams.emplace_back();
      upstream.destination_type = "service";
      upstream.destination_name = name;
    }
    auto service = std::make_shared<model::ServiceInstance>();
    service->id = service->name = "grpc-client";
    service->proxy = std::move(proxy);
    proxycfg::Registration registration{std::move(service), token(), proxycfg::Consumer::kGrpcClient};
    if (watch_) {
      watch_->update(std::move(registration));
    } else {
      watch_ = context().manager.watch(std::move(registration), *this);
    }
  }

  std::size_t watch_bytes() const override { return targets_.size() * kBytesPerTarget; }

  void on_snapshot(const proxycfg::SnapshotPtr& snapshot) override { set_snapshot(snapshot); }
  void on_status(const Status& status) override {
    if (!status.ok()) log(Level::kWarn, "Cannot read the services of a gRPC client", status.message());
    check_token();
  }

  std::set<std::string> targets_;
  bool targets_changed_ = false;
  std::unique_ptr<proxycfg::ProxyWatch> watch_;
};

}  // namespace

std::unique_ptr<grpc::CallHandler> serve_grpc_client(StreamContext& context, grpc::ServerCall& call) {
  return std::make_unique<GrpcClientStream>(context, call);
}

}  // namespace discovery::xds
