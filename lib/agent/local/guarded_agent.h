#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>

#include "lib/agent/local/write_queue.h"
#include "lib/model/acl/identity.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/event.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/backend.h"

namespace discovery::agent {

class NodeAgent;

/// Resolves the tokens of an agent's callers. Threads: the loop's.
struct Callers {
  model::Backend& backend;
  /// Whether ACLs apply to a request that reads, or writes. If not, the caller may do everything.
  std::function<bool(bool writes)> enforced = [](bool) { return true; };
};

/// An agent as callers from outside may use it: who has the right to register a service may register it, and
/// see it (https://developer.hashicorp.com/consul/docs/security/acl/acl-rules). Who they are is asked of a
/// Backend. Threads and errors: as model::LocalAgent, and kPermissionDenied.
class GuardedAgent final : public model::LocalAgent {
 public:
  /// Both outlive it. `node` is the agent's. With `conceal`, services and checks that a caller may not read
  /// are answered for as if they were absent.
  GuardedAgent(NodeAgent& agent, Callers callers, std::string node, bool conceal);

  Async<Unit> register_service(model::ServiceSpec spec, model::WaitingCall call) override;
  Async<Unit> deregister_service(std::string id, model::WaitingCall call) override;
  Async<Unit> register_check(model::CheckSpec spec, model::WaitingCall call) override;
  Async<Unit> deregister_check(std::string id, model::WaitingCall call) override;
  Async<Unit> update_check(std::string id, std::string status, std::string output,
                           model::WaitingCall call) override;
  Async<std::vector<model::AgentService>> services(std::string filter, Call call) override;
  Async<model::AgentService> service(std::string id, std::string hash, Duration wait, Call call) override;
  Async<std::vector<model::CheckPtr>> checks(std::string filter, Call call) override;
  Async<Unit> set_service_maintenance(std::string id, bool enable, std::string reason,
                                      model::WaitingCall call) override;
  Async<Unit> set_node_maintenance(bool enable, std::string reason, Call call) override;
  Async<model::CheckHistory> check_history(std::string id, Call call) override;
  Async<std::vector<model::ServiceHealth>> service_health_by_id(std::string id, Call call) override;
  Async<std::vector<model::ServiceHealth>> service_health_by_name(std::string name, Call call) override;
  model::AgentSelf self() const override;
  Async<std::vector<model::Member>> members(bool wan, std::string filter, Call call) override;
  Async<bool> hides_some(Listing listing, const Call& call) override;

 private:
  /// The right to a service or a check that is there; of others the agent mostly says that they are not.
  /// Where something may be concealed that is said here, by `unknown`, so that both get the same words.
  Status may_use_service(const acl::Identity& who, acl::Access wanted, const std::string& id,
                         Status (*unknown)(std::string_view id));
  Status may_use_check(const acl::Identity& who, acl::Access wanted, const std::string& id,
                       bool registers = false);
  bool conceals(const acl::Identity& who, std::string_view service) const;
  Status may_register(const acl::Identity& who, const model::ServiceSpec& spec);

  NodeAgent& agent_;
  const Callers callers_;
  const std::string node_;
  const bool conceal_;
  WriteQueue writes_;
};

/// Events for those only who may fire or see them. Likewise.
class GuardedEvents final : public model::EventBus {
 public:
  /// Both outlive it.
  GuardedEvents(model::EventBus& events, Callers callers) : events_(events), callers_(std::move(callers)) {}

  Async<model::UserEvent> fire(model::UserEvent event, Call call) override;
  Async<model::UserEvents> list(model::EventRead read, Call call) override;
  /// Of this process; whoever passes events on asks list() for what a caller may see.
  std::unique_ptr<Subscription> subscribe(std::string name, OnEvent on_event) override {
    return events_.subscribe(std::move(name), std::move(on_event));
  }

 private:
  model::EventBus& events_;
  const Callers callers_;
};

}  // namespace discovery::agent
