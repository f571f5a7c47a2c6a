#include "lib/sdk/api/registered_service.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/agent/remote/ownership.h"
#include "lib/sdk/api/mode_stack.h"
#include "lib/sdk/api/service_conversion.h"

namespace discovery::api {
namespace {

/// How often a lease is renewed in its time.
constexpr int kRenewals = 3;
/// After so many times its lease a service is removed; Consul does so after a minute at the earliest.
constexpr int kLeasesUntilRemoval = 10;

/// For each of the two requests of drain().
constexpr Duration kDrainStepTimeout = std::chrono::seconds(5);

void forget_result(const Result<Unit>&) {}

/// Deregisters a service, unless it has a newer owner. Threads: the loop's.
void remove_service(AgentCore& core, const std::string& id, std::uint64_t owner, const Call& call,
                    Async<Unit>::Callback done) {
  core.owners().when_owner_known(id, [&core, id, owner, call, done = std::move(done)]() mutable {
    if (!core.owners().owns(id, owner)) return done(Unit());
    core.owners().disown(id, owner);
    ModeStack::of(core.parts()).deregister_service(id, call, std::move(done));
  });
}

}  // namespace

model::CheckSpec lease_check(const std::string& service_id, Duration lease) {
  model::CheckSpec check;
  check.id = remote::lease_of(service_id);
  check.name = "Lease held by the program that registered the service";
  check.status = model::kPassing;
  check.ttl = lease;
  check.deregister_critical_service_after =
      std::max<Duration>(kLeasesUntilRemoval * lease, std::chrono::minutes(1));
  return check;
}

/// Renews a lease as long as it lives. Threads: the loop's.
class RegisteredService::Lease final : public Attached {
 public:
  Lease(AgentCore& core, const Definition& service, std::uint64_t owner)
      : core_(core),
        service_(service.id),
        owner_(owner),
        check_(remote::lease_of(service.id)),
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
      if (!core_.owners().owns(service_, owner_)) return;  // the lease may now be a successor's
      core_.parts().local->update_check(check_, std::string(model::kPassing), {}, call_).then(forget_result);
      arm();
    });
  }

  AgentCore& core_;
  const std::string service_;
  const std::uint64_t owner_;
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
                     lease = std::move(lease_), released = released_, call = call()]() mutable {
    lease.reset();
    // Still its owner if deregister() or drain() was cancelled before it began.
    released ? core->owners().disown(id, owner) : remove_service(*core, id, owner, call, forget_result);
    for (const std::uint64_t number : running) core->function_checks().remove(number);
  });
}

bool RegisteredService::begin() {
  if (!core_->attached()) {
    ModeStack::of(core_->parts()).deregister_service(id(), call(), forget_result);
    return false;
  }
  owner_ = core_->owners().own(id(), definition_.token, handover_);
  for (const Function& function : definition_.functions) {
    running_.push_back(core_->function_checks().add(function.check_id, function.check, definition_.token));
  }
  if (has_lease()) lease_ = std::make_shared<Lease>(*core_, definition_, owner_);
  return true;
}

Status RegisteredService::report(Health health, std::string text, std::string_view check_id) {
  const std::vector<std::string>& ttl_checks = definition_.ttl_checks;
  std::string check(check_id);
  if (check.empty()) {
    if (ttl_checks.size() != 1)
      return invalid_argument("\"" + id() + "\" has " + std::to_string(ttl_checks.size()) +
                              " TTL checks: specify the ID of the one to update");
    check = ttl_checks.front();
  } else if (std::find(ttl_checks.begin(), ttl_checks.end(), check) == ttl_checks.end()) {
    return invalid_argument("\"" + id() + "\" has no TTL check \"" + check + "\"");
  }
  const bool begun = core_->post(
      [self = shared_from_this(), check = std::move(check), health, text = std::move(text)]() mutable {
        if (!self->core_->owners().owns(self->id(), self->owner_)) return;
        ModeStack::of(self->core_->parts())
            .owned_checks()
            .update_check(std::move(check), std::string(status_word(health)), std::move(text), self->call())
            .then(forget_result);
      });
  return begun ? Status() : agent_stopped();
}

/// Calls `work(local, completion)` on the loop, if the id is still this one's.
template <class Work>
Async<Unit> RegisteredService::change(const Call& limits, Work work) {
  if (Status status = check_only_limits(limits, call()); !status.ok()) return status;
  return core_->ask<Unit>(
      limits, CallKind::kWrite,
      [self = shared_from_this(), work = std::move(work)](const AgentCore::Parts& parts,
                                                          Completion<Unit> done) mutable {
        self->core_->owners().when_owner_known(
            self->id(), [self, &parts, work = std::move(work), done = std::move(done)]() mutable {
              self->core_->owners().owns(self->id(), self->owner_) ? work(*parts.local, std::move(done))
                                                                   : done(Unit());
            });
      });
}

Async<Unit> RegisteredService::set_maintenance(bool enable, std::string reason, const Call& limits) {
  return change(limits, [this, enable, reason = std::move(reason), timeout = limits.timeout](
                            model::LocalAgent&, Completion<Unit> done) {
    ModeStack::of(core_->parts()).set_maintenance(id(), enable, reason, call(timeout), std::move(done));
  });
}

Async<Unit> RegisteredService::deregister(const Call& limits) {
  return change(limits, [this](model::LocalAgent&, Completion<Unit> done) {
    remove_service(*core_, id(), owner_, call(), std::move(done));
  });
}

Async<Unit> RegisteredService::drain(Duration grace, std::string reason, const Call& limits) {
  return change(limits, [this, grace, reason = std::move(reason)](model::LocalAgent&, Completion<Unit> done) {
    draining_ = shared_from_this();
    core_->add(*this);
    ModeStack::of(core_->parts())
        .set_maintenance(id(), true, reason, call(kDrainStepTimeout),
                         [self = shared_from_this(), grace, reason,
                          done = std::move(done)](const Result<Unit>& result) mutable {
                           self->repeat_maintenance(reason, result.status());
                           if (self->draining_) self->finish_drain(grace, result.status(), std::move(done));
                         });
  });
}

void RegisteredService::repeat_maintenance(const std::string& reason, const Status& previous) {
  constexpr Duration kPause = std::chrono::milliseconds(500);
  if (previous.ok() || !draining_) return;
  const auto repeat = [self = shared_from_this(), reason] {
    if (!self->core_->owners().owns(self->id(), self->owner_)) return;
    ModeStack::of(self->core_->parts())
        .set_maintenance(self->id(), true, reason, self->call(kDrainStepTimeout),
                         [self, reason](const Result<Unit>& result) {
                           self->repeat_maintenance(reason, result.status());
                         });
  };
  core_->post_after(kPause, [this, repeat] { core_->owners().when_owner_known(id(), repeat); });
}

/// The service is removed even if maintenance mode could not be enabled.
void RegisteredService::finish_drain(Duration grace, const Status& maintenance, Completion<Unit> done) {
  auto finish = [maintenance, done = std::move(done)](const Result<Unit>& removed) mutable {
    removed.ok() && base::is_rejection(maintenance) ? done(maintenance) : done(removed);
  };
  core_->post_after(grace, [self = shared_from_this(), finish = std::move(finish)]() mutable {
    self->core_->remove(*self);
    self->draining_.reset();
    remove_service(*self->core_, self->id(), self->owner_, self->call(kDrainStepTimeout), std::move(finish));
  });
}

void RegisteredService::end() {
  const auto self = std::move(draining_);
  remove_service(*core_, id(), owner_, call(), forget_result);
}

void RegisteredService::keep() {
  released_ = true;
  (void)core_->post_essential([core = core_, id = id(), owner = owner_] {
    if (core->owners().owns(id, owner)) ModeStack::of(core->parts()).release_service(id);
  });
  if (!has_lease()) return;
  change({}, [this](model::LocalAgent& local, Completion<Unit> done) {
    local.deregister_check(remote::lease_of(id()), call()).then(std::move(done));
  }).then(forget_result);
}

}  // namespace discovery::api
