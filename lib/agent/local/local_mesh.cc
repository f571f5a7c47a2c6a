// The changes that LocalProxies makes to the agent's services and checks.

#include <utility>

#include "lib/agent/local/local_agent.h"
#include "lib/agent/local/local_proxies.h"

namespace discovery::agent {

SyncUnit* LocalState::set_proxy(std::string_view id, std::shared_ptr<const model::ConnectProxy> proxy) {
  const auto found = units_.find(id);
  if (found == units_.end() || !found->second.service) return nullptr;
  SyncUnit& changed = found->second;
  auto service = std::make_shared<model::ServiceInstance>(*changed.service);
  service->proxy = std::move(proxy);
  if (service->same_content(*changed.service)) return nullptr;
  changed.service = std::move(service);
  mark_dirty(changed);
  options_.service_changed(changed.id);
  return &changed;
}

SyncUnit* LocalState::set_exposed_port(const std::string& check_id, std::int64_t port) {
  OwnCheck& check = checks_.at(check_id);
  if (check.record->exposed_port == port) return nullptr;
  auto record = std::make_shared<model::HealthCheck>(*check.record);
  record->exposed_port = port;
  check.record = std::move(record);
  SyncUnit& changed = unit(check.service_id);
  mark_dirty(changed, check_id, check);
  return &changed;
}

void NodeAgent::set_proxy(const std::string& id, std::shared_ptr<const model::ConnectProxy> proxy) {
  if (SyncUnit* const unit = state_.set_proxy(id, std::move(proxy))) after_change(unit);
}

std::vector<std::string> NodeAgent::check_ids(const std::string& service_id) {
  const auto found = state_.units().find(service_id);
  if (found == state_.units().end()) return {};
  return {found->second.checks.begin(), found->second.checks.end()};
}

void NodeAgent::reroute_check(const model::CheckSpec& spec, std::int64_t exposed_port) {
  checker_.add(spec, state_.checks().at(spec.id).max_output);
  after_change(state_.set_exposed_port(spec.id, exposed_port));
}

Async<Unit>::Callback NodeAgent::once_merged(std::string proxy_id, Async<Unit>::Callback done) {
  if (proxy_id.empty()) return done;
  return [this, life = lifetime_.token(), id = std::move(proxy_id),
          done = std::move(done)](const Result<Unit>& result) mutable {
    if (!result.ok() || life.expired() || proxies_ == nullptr) return done(result);
    proxies_->when_merged(id, [done = std::move(done)]() mutable { done(Unit{}); });
  };
}

}  // namespace discovery::agent
