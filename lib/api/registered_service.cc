#include "lib/api/registered_service.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/api/service_conversion.h"

namespace discovery::api {
namespace {

/// How often a lease is renewed in its time.
constexpr int kRenewals = 3;
/// After so many times its lease a service is removed; Consul does so after a minute at the earliest.
constexpr int kLeasesUntilRemoval = 10;

std::string lease_id(const std::string& service_id) { return "lease:" + service_id; }

void forget_result(const Result<Unit>&) {}

}  // namespace

model::CheckSpec lease_check(const std::string& service_id, Duration lease) {
  model::CheckSpec check;
  check.id = lease_id(service_id);
  check.name = "Lease of the program behind the service";
  check.status = model::kPassing;
  check.ttl = lease;
  check.deregister_critical_service_after =
      std::max<Duration>(kLeasesUntilRemoval * lease, std::chrono::minutes(1));
  return check;
}

/// Renews a lease as long as it lives. Threads: the loop's.
class RegisteredService::Lease final : public Attached {
 public:
  Lease(AgentCore& core, const Definition& service)
      : core_(core),
        check_(lease_id(service.id)),
        pause_(service.lease / kRenewals),
        call_({.token = service.token, .timeout = service.lease}),
        timer_(core.parts().env->make_timer()) {
    core_.add(*this);
    arm();
  }
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;
  ~Lease() override {
    if (timer_) core_.remove(*this);
  }
  void end() override { timer_.reset(); }

 private:
  void arm() {
    timer_->start(pause_, [this] {
      core_.parts().local->update_check(check_, std::string(model::kPassing), {}, call_).then(forget_result);
      arm();
    });
  }

  AgentCore& core_;
  const std::string check_;
  const Duration pause_;
  const Call call_;
  std::unique_ptr<env::Timer> timer_;
};

RegisteredService::RegisteredService(std::shared_ptr<AgentCore> core, Definition definition)
    : core_(std::move(core)), definition_(std::move(definition)) {}

RegisteredService::~RegisteredService() {
  if (owner_ == 0) return;
  (void)core_->post([core = core_, id = id(), owner = owner_, running = std::move(running_),
                     lease = std::move(lease_)]() mutable {
    lease.reset();
    core->disown(id, owner);
    for (const std::uint64_t number : running) core->function_checks().remove(number);
  });
}

void RegisteredService::begin() {
  if (!core_->attached()) return;
  owner_ = core_->own(id());
  for (const Function& function : definition_.functions) {
    running_.push_back(core_->function_checks().add(function.check_id, function.check, definition_.token));
  }
  if (has_lease()) lease_ = std::make_shared<Lease>(*core_, definition_);
}

Status RegisteredService::report(Health health, std::string text, std::string_view check_id) {
  const std::vector<std::string>& ttl_checks = definition_.ttl_checks;
  std::string check(check_id);
  if (check.empty()) {
    if (ttl_checks.size() != 1)
      return invalid_argument("\"" + id() + "\" has " + std::to_string(ttl_checks.size()) +
                              " TTL checks: say by its id which one is reported on");
    check = ttl_checks.front();
  } else if (std::find(ttl_checks.begin(), ttl_checks.end(), check) == ttl_checks.end()) {
    return invalid_argument("\"" + id() + "\" has no TTL check \"" + check + "\"");
  }
  const bool begun = core_->post([core = core_, check = std::move(check), health, text = std::move(text),
                                  call = call()]() mutable {
    core->parts()
        .local
        ->update_check(std::move(check), std::string(status_word(health)), std::move(text), std::move(call))
        .then(forget_result);  // a report that is lost is made good by the next one
  });
  return begun ? Status() : Status(Code::kCancelled, "the agent has stopped");
}

/// Calls `work(local, completion)` on the loop, if the id is still this one's.
template <class Work>
Async<Unit> RegisteredService::change(Work work) {
  return core_->ask<Unit>({.token = definition_.token}, CallKind::kWrite,
                          [self = shared_from_this(), work = std::move(work)](const AgentCore::Parts& parts,
                                                                              Completion<Unit> done) mutable {
                            self->core_->owns(self->id(), self->owner_) ? work(*parts.local, std::move(done))
                                                                        : done(Unit());
                          });
}

Async<Unit> RegisteredService::set_maintenance(bool enable, std::string reason) {
  return change(
      [this, enable, reason = std::move(reason)](model::LocalAgent& local, Completion<Unit> done) mutable {
        local.set_service_maintenance(id(), enable, std::move(reason), call()).then(std::move(done));
      });
}

Async<Unit> RegisteredService::deregister() {
  return change([this](model::LocalAgent& local, Completion<Unit> done) {
    core_->disown(id(), owner_);
    local.deregister_service(id(), call()).then([done = std::move(done)](Result<Unit> result) mutable {
      // Somebody else was faster: it is gone, as was wanted.
      result.status().code() == Code::kNotFound ? done(Unit()) : done(std::move(result));
    });
  });
}

Async<Unit> RegisteredService::drain(Duration grace, std::string reason) {
  return change([this, grace, reason = std::move(reason)](model::LocalAgent& local,
                                                          Completion<Unit> done) mutable {
    // It goes in any case, but who looks for it should know first.
    local.set_service_maintenance(id(), true, std::move(reason), call())
        .then([self = shared_from_this(), grace, done = std::move(done)](const Result<Unit>&) mutable {
          if (!self->core_->attached()) return;
          self->core_->post_after(
              grace, [self, done = std::move(done)]() mutable { self->deregister().then(std::move(done)); });
        });
  });
}

void RegisteredService::keep() {
  if (!has_lease()) return;
  change([this](model::LocalAgent& local, Completion<Unit> done) {
    local.deregister_check(lease_id(id()), call()).then(std::move(done));
  }).then(forget_result);
}

}  // namespace discovery::api
