#pragma once

/// \file
/// The local agent and its events as the C++ API reaches them while there is an audit log. Threads: the
/// loop's.

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/audit/entry.h"
#include "lib/model/agent/event.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::node {

/// Begins the audit entry of a call by the host program.
using BeginAudit = std::function<std::shared_ptr<audit::Entry>(model::Activity activity, const Call& call)>;

class AuditedAgent final : public model::LocalAgent {
 public:
  AuditedAgent(model::LocalAgent& agent, BeginAudit begin) : agent_(agent), begin_(std::move(begin)) {}

  Async<Unit> register_service(model::ServiceSpec spec, model::WaitingCall call) override {
    auto entry = begin_({"agent.service.register", spec.service.id.str()}, call);
    return audit::recorded(std::move(entry), agent_.register_service(std::move(spec), std::move(call)));
  }
  Async<Unit> deregister_service(std::string id, model::WaitingCall call) override {
    auto entry = begin_({"agent.service.deregister", id}, call);
    return audit::recorded(std::move(entry), agent_.deregister_service(std::move(id), std::move(call)));
  }
  Async<Unit> register_check(model::CheckSpec spec, model::WaitingCall call) override {
    auto entry = begin_({"agent.check.register", spec.id}, call);
    return audit::recorded(std::move(entry), agent_.register_check(std::move(spec), std::move(call)));
  }
  Async<Unit> deregister_check(std::string id, model::WaitingCall call) override {
    auto entry = begin_({"agent.check.deregister", id}, call);
    return audit::recorded(std::move(entry), agent_.deregister_check(std::move(id), std::move(call)));
  }
  Async<Unit> update_check(std::string id, std::string status, std::string output,
                           model::WaitingCall call) override {
    auto entry = begin_({"agent.check.update", id}, call);
    return audit::recorded(std::move(entry), agent_.update_check(std::move(id), std::move(status),
                                                                 std::move(output), std::move(call)));
  }
  Async<Unit> set_service_maintenance(std::string id, bool enable, std::string reason,
                                      model::WaitingCall call) override {
    auto entry =
        begin_({enable ? "agent.service.maintenance.enable" : "agent.service.maintenance.disable", id}, call);
    return audit::recorded(std::move(entry), agent_.set_service_maintenance(
                                                 std::move(id), enable, std::move(reason), std::move(call)));
  }
  Async<Unit> set_node_maintenance(bool enable, std::string reason, Call call) override {
    auto entry = begin_({enable ? "agent.maintenance.enable" : "agent.maintenance.disable"}, call);
    return audit::recorded(std::move(entry),
                           agent_.set_node_maintenance(enable, std::move(reason), std::move(call)));
  }

  Async<std::vector<model::AgentService>> services(std::string filter, Call call) override {
    return agent_.services(std::move(filter), std::move(call));
  }
  Async<model::AgentService> service(std::string id, std::string hash, Duration wait, Call call) override {
    return agent_.service(std::move(id), std::move(hash), wait, std::move(call));
  }
  Async<std::vector<model::CheckPtr>> checks(std::string filter, Call call) override {
    return agent_.checks(std::move(filter), std::move(call));
  }
  Async<model::CheckHistory> check_history(std::string id, Call call) override {
    return agent_.check_history(std::move(id), std::move(call));
  }
  Async<std::vector<model::ServiceHealth>> service_health_by_id(std::string id, Call call) override {
    return agent_.service_health_by_id(std::move(id), std::move(call));
  }
  Async<std::vector<model::ServiceHealth>> service_health_by_name(std::string name, Call call) override {
    return agent_.service_health_by_name(std::move(name), std::move(call));
  }
  model::AgentSelf self() const override { return agent_.self(); }
  Async<std::vector<model::Member>> members(bool wan, std::string filter, Call call) override {
    return agent_.members(wan, std::move(filter), std::move(call));
  }

 private:
  model::LocalAgent& agent_;
  const BeginAudit begin_;
};

class AuditedEvents final : public model::EventBus {
 public:
  AuditedEvents(model::EventBus& events, BeginAudit begin) : events_(events), begin_(std::move(begin)) {}

  Async<model::UserEvent> fire(model::UserEvent event, Call call) override {
    auto entry = begin_({"event.fire", event.name}, call);
    return audit::recorded(std::move(entry), events_.fire(std::move(event), std::move(call)));
  }
  Async<model::UserEvents> list(model::EventRead read, Call call) override {
    return events_.list(std::move(read), std::move(call));
  }
  std::unique_ptr<Subscription> subscribe(std::string name, OnEvent on_event) override {
    return events_.subscribe(std::move(name), std::move(on_event));
  }

 private:
  model::EventBus& events_;
  const BeginAudit begin_;
};

}  // namespace discovery::node
