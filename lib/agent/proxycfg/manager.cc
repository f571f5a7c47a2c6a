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

/// The last complete snapshot, with the certificates, intentions and instances of an incomplete one.
Snapshot with_security_updates(const Snapshot& last, const Snapshot& partial) {
  auto config = std::make_shared<ProxyConfig>(*last.config);
  const ProxyConfig& fresh = *partial.config;
  if (has_roots(fresh)) config->authority = fresh.authority;
  config->default_allow = fresh.default_allow;
  for (auto& [service, identity] : config->identities) {
    const auto found = fresh.identities.find(service);
    if (found == fresh.identities.end() || !found->second.leaf) continue;
    identity.leaf = found->second.leaf;
    identity.intentions = found->second.intentions;
  }
  for (const auto& [key, entry] : fresh.entries) {
    if (key.first == model::kJwtProvider) config->entries[key] = entry;
  }
  Snapshot result{std::move(config), last.instances};
  for (auto& [key, list] : result.instances) {
    const auto found = partial.instances.find(key);
    if (found != partial.instances.end() && found->second != unknown_instances()) list = found->second;
  }
  return result;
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
    std::string denial = registration_.denial;
    bool complete = false;
    computation_.run(registration_.token, [&](Inputs& inputs) {
      Reader reader(inputs);
      next = build_snapshot(registration_, settings_, reader);
      status = reader.status();
      if (!reader.denial().ok()) denial = reader.denial().message();
      return complete = reader.complete() && has_roots(*next.config) && settings_.default_allow;
    });
    const base::Lifetime::Token alive = lifetime_.token();
    if (status.message() != status_.message()) {
      status_ = status;
      observer_.on_status(status);
    }
    if (alive.expired()) return;
    if (!denial.empty()) return publish_denial(std::move(denial));
    if (complete) return publish(std::move(next));
    if (latest_ && latest_->config->denial.empty() && !status.ok())
      publish(with_security_updates(*latest_, next));
  }

  /// Without it, the proxy would go on with intentions that no longer change.
  void publish_denial(std::string reason) {
    const bool for_envoy = registration_.consumer == Consumer::kEnvoy;
    if (!for_envoy && !latest_) return;
    auto config = for_envoy ? std::make_shared<ProxyConfig>(ProxyConfig{.service = registration_.service})
                            : std::make_shared<ProxyConfig>(*latest_->config);
    config->denial = std::move(reason);
    config->imports.clear();
    Snapshot denied{std::move(config)};
    if (!for_envoy) {
      for (const auto& [key, list] : latest_->instances) denied.instances[key] = unknown_instances();
    }
    publish(std::move(denied));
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
    : settings_(std::move(settings)), watches_(std::make_unique<SharedWatches>(env, backend, leaves)) {}

Manager::~Manager() = default;

void Manager::set_default_allow(bool allow) {
  if (std::exchange(settings_.default_allow, allow) != allow) watches_->invalidate_all();
}

std::unique_ptr<ProxyWatch> Manager::watch(Registration registration, Observer& observer) {
  auto watch = std::make_unique<RunningProxyWatch>(*watches_, settings_, observer);
  watch->update(std::move(registration));
  return watch;
}

}  // namespace discovery::proxycfg
