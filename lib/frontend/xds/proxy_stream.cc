#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/xds/stream.h"

namespace discovery::xds {
namespace {

constexpr std::pair<std::uint64_t, std::uint64_t> kOldestEnvoy = {1, 23};

class ProxyStream final : public Stream, private proxycfg::Directory::Subscriber {
 public:
  ProxyStream(StreamContext& shared, grpc::ServerCall& call) : Stream(shared, call, Protocol::kDelta) {
    check_token();
  }

 private:
  void on_node(const Node& node) override {
    if (node.envoy_version && *node.envoy_version < kOldestEnvoy)
      return close(grpc::StatusCode::kInvalidArgument, "this Envoy is too old: 1.23 or later is required");
    if (!node.node_name.empty() &&
        !base::equal_ignoring_case(node.node_name, context().manager.settings().node_name))
      close(grpc::StatusCode::kUnimplemented,
            "node_name names another node: an agent serves only its own proxies");
  }

  void watch() override {
    if (!subscription_) subscription_ = context().directory.subscribe(node_id(), *this);
  }
  void report(const Status& outcome) override { subscription_->report(outcome); }

  void on_registered(const std::string& service) override { require_service(service); }
  void on_snapshot(const proxycfg::SnapshotPtr& snapshot) override { set_snapshot(snapshot); }

  std::unique_ptr<proxycfg::Directory::Subscription> subscription_;
};

}  // namespace

std::unique_ptr<grpc::CallHandler> serve_proxy(StreamContext& context, grpc::ServerCall& call) {
  return std::make_unique<ProxyStream>(context, call);
}

}  // namespace discovery::xds
