#include "lib/agent/proxycfg/manager.h"

#include <utility>

#include "lib/agent/proxycfg/builder.h"
#include "lib/agent/proxycfg/shared_watches.h"
#include "lib/model/mesh/authority.h"

namespace discovery::proxycfg {
namespace {

/// gRPC clients use no certificates. Others would trust nobody with an empty list of roots.
bool has_roots(const ProxyConfig& config) {
  return config.authority && (config.consumer == Consumer::kGrpcClient || !config.authority->roots.empty());
}

class RunningProxyWatch final : public ProxyWatch {
 public:
  RunningProxyWatch(SharedWatches& watches, const AgentSettings& settings, Observer& observer)
      : settings_(settings), observer_(observer), computation_(watches, [this] { rebuild(); }) {}

  void update(Registration registration) override {
    if (!registration.service->proxy) {
      auto service = std::make_shared<model::ServiceInstance>(*registration.service);
      service->proxy = std::make_shared<const model::ConnectProxy>();
      registration.service = std::move(service);
    }
    if (registration_.service && registration_.service->same_content(*registration.service))
      registration.service = registration_.service;
    registration_ = std::move(registration);
    computation_.invalidate();
  }

 private:
  void rebuild() {
    Snapshot next;
    Status status;
    bool complete = false;
    computation_.run(registration_.token, [&](Inputs& inputs) {
      Reader reader(inputs);
      next = build_snapshot(registration_, settings_, reader);
      status = reader.status();
      return complete = reader.complete() && has_roots(*next.config);
    });
    const base::Lifetime::Token alive = lifetime_.token();
    if (status.message() != status_.message()) {
      status_ = status;
      observer_.on_status(status);
    }
    if (complete && !alive.expired()) publish(std::move(next));
  }

  void publish(Snapshot next) {
    if (latest_ && *latest_->config == *next.config) {
      if (latest_->instances == next.instances) return;
      next.config = latest_->config;
    }
    const SnapshotPtr snapshot = latest_ = std::make_shared<const Snapshot>(std::move(next));
    observer_.on_snapshot(snapshot);
  }

  const AgentSettings& settings_;
  Observer& observer_;
  Registration registration_;
  SnapshotPtr latest_;
  Status status_;
  Computation computation_;
  base::Lifetime lifetime_;
};

}  // namespace

Manager::Manager(env::Env& env, model::Backend& backend, model::LeafSource& leaves, AgentSettings settings)
    : settings_(std::move(settings)),
      watches_(std::make_unique<SharedWatches>(env, backend, leaves, !settings_.leaves_check_permission)) {}

Manager::~Manager() = default;

std::unique_ptr<ProxyWatch> Manager::watch(Registration registration, Observer& observer) {
  auto watch = std::make_unique<RunningProxyWatch>(*watches_, settings_, observer);
  watch->update(std::move(registration));
  return watch;
}

}  // namespace discovery::proxycfg
