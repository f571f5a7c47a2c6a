#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/model/agent/event.h"
#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends {

/// Stands where the API expects an agent. It passes reports on checks to the driver and refuses the rest;
/// registrations go through the stack. Threads: the loop's.
class AbsentAgent final : public model::LocalAgent, public model::EventBus {
 public:
  /// The references outlive it.
  AbsentAgent(Driver& driver, LogSink& log, std::string node)
      : driver_(driver), log_(log), node_(std::move(node)) {}

  model::AgentSelf self() const override {
    model::AgentSelf self;
    self.node_name = node_;
    return self;
  }
  Async<Unit> update_check(std::string id, std::string status, std::string, model::WaitingCall) override {
    if (driver_.registrar() == nullptr) return refusal();
    driver_.registrar()->report(id, status);
    return Unit{};
  }
  Async<std::vector<model::Member>> members(bool, std::string, Call) override {
    return driver_.unsupported("listing cluster members");
  }

  Async<model::UserEvent> fire(model::UserEvent, Call) override { return driver_.unsupported("events"); }
  Async<model::UserEvents> list(model::EventRead, Call) override { return driver_.unsupported("events"); }
  /// A subscription has no way to report an error.
  std::unique_ptr<Subscription> subscribe(std::string, OnEvent) override {
    log_.write(Level::kError, driver_.name(), driver_.unsupported("events").message());
    return std::make_unique<Subscription>();
  }

  Async<Unit> register_service(model::ServiceSpec, model::WaitingCall) override { return refusal(); }
  Async<Unit> deregister_service(std::string, model::WaitingCall) override { return refusal(); }
  Async<Unit> register_check(model::CheckSpec, model::WaitingCall) override { return refusal(); }
  Async<Unit> deregister_check(std::string, model::WaitingCall) override { return refusal(); }
  Async<std::vector<model::AgentService>> services(std::string, Call) override { return refusal(); }
  Async<model::AgentService> service(std::string, std::string, Duration, Call) override { return refusal(); }
  Async<std::vector<model::CheckPtr>> checks(std::string, Call) override { return refusal(); }
  Async<Unit> set_service_maintenance(std::string, bool, std::string, model::WaitingCall) override {
    return refusal();
  }
  Async<Unit> set_node_maintenance(bool, std::string, Call) override { return refusal(); }
  Async<model::CheckHistory> check_history(std::string, Call) override { return refusal(); }
  Async<std::vector<model::ServiceHealth>> service_health_by_id(std::string, Call) override {
    return refusal();
  }
  Async<std::vector<model::ServiceHealth>> service_health_by_name(std::string, Call) override {
    return refusal();
  }

 private:
  Status refusal() const { return driver_.unsupported("the calls of Consul's agent API"); }

  Driver& driver_;
  LogSink& log_;
  const std::string node_;
};

}  // namespace discovery::backends
