#include "lib/agent/remote/registrations.h"

#include <memory>
#include <utility>

#include "lib/agent/remote/agent_codec.h"
#include "lib/agent/remote/spelling.h"
#include "lib/foundation/base/encoding.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::remote {
namespace {

Request put(std::string target, std::string body = {}) {
  Request request;
  request.message.method = "PUT";
  request.message.target = std::move(target);
  request.message.body = std::move(body);
  return request;
}

template <class Item, class Id>
Result<std::set<std::string>> ids_of(const Result<std::vector<Item>>& items, Id id) {
  if (!items.ok()) return items.status();
  std::set<std::string> ids;
  for (const Item& item : *items) ids.emplace(id(item));
  return ids;
}

/// Adds the check that stands for maintenance mode, so that the service is never passing in between. Agents
/// recognize it by its ID. A registration accepts only checks with a type, hence the TTL.
void add_maintenance_check(model::ServiceSpec& spec, const std::string& reason) {
  const std::vector<std::string> ids = check_ids(spec);  // default IDs depend on the number of checks
  for (std::size_t i = 0; i < ids.size(); ++i) spec.checks[i].id = ids[i];
  model::CheckSpec& check = spec.checks.emplace_back();
  check.id = "_service_maintenance:" + id_of(spec);
  check.name = "Service Maintenance Mode";
  check.notes = reason;
  check.status = model::kCritical;
  check.ttl = std::chrono::hours(24 * 365);
}

}  // namespace

Request register_request(const model::ServiceSpec& spec) {
  std::string target = "/v1/agent/service/register";
  if (spec.replace_existing_checks) target += "?replace-existing-checks=true";
  return put(std::move(target), service_body(spec));
}

Request register_request(const model::CheckSpec& spec) {
  return put("/v1/agent/check/register", check_body(spec));
}

Request deregister_request(bool is_service, const std::string& id) {
  return put((is_service ? "/v1/agent/service/deregister/" : "/v1/agent/check/deregister/") +
             base::percent_encode(id));
}

Request maintenance_request(const std::string& service, bool enable, const std::string& reason) {
  Target target("/v1/agent/service/maintenance/" + base::percent_encode(service));
  target.add("enable", enable ? "true" : "false").add_if("reason", reason);
  return put(std::move(target).take());
}

Request report_request(const std::string& check, std::string_view status, std::string_view output) {
  return put("/v1/agent/check/update/" + base::percent_encode(check), check_update_body(status, output));
}

std::vector<std::string> check_ids(const model::ServiceSpec& spec) {
  const std::string service = id_of(spec);
  std::vector<std::string> ids;
  for (const model::CheckSpec& check : spec.checks) {
    std::string id = check.id;
    if (id.empty()) {
      id = "service:" + service;
      if (spec.checks.size() > 1) id += ":" + std::to_string(ids.size() + 1);
    }
    ids.push_back(std::move(id));
  }
  return ids;
}

/// One comparison. It is over when nothing that it has begun holds it any more.
struct Registrations::Round {
  explicit Round(Registrations& registrations)
      : owner(registrations), life(registrations.lifetime_.token()) {}
  ~Round() {
    if (!life.expired()) owner.finish(*this);
  }
  Round(const Round&) = delete;
  Round& operator=(const Round&) = delete;

  Registrations& owner;
  const base::Lifetime::Token life;
  bool failed = false;
};

Registrations::Registrations(Link& link)
    : link_(link),
      process_(std::to_string(link.env().random().next())),
      timer_(link.env().make_timer()),
      // Two URLs may lead to one agent, so a removed copy may have been the only one.
      copies_(
          link, [this](const std::string& id) { return services_.contains(id); },
          [this] { verify_soon(Duration::zero()); }) {}

Registrations::~Registrations() {
  lifetime_.end();
  if (observing_) link_.forget(*this);
  for (auto& done : std::exchange(waiting_, {})) done();
}

void Registrations::look_after() {
  if (nothing_to_do() == !observing_) return;
  observing_ = !observing_;
  if (observing_) {
    link_.observe(*this);
  } else {
    link_.forget(*this);
    timer_->cancel();
  }
}

void Registrations::keep(const model::ServiceSpec& spec, const Caller& caller) {
  const std::string id = id_of(spec);
  if (const auto former = services_.find(id); former != services_.end()) {
    for (const std::string& check : check_ids(former->second.spec)) owners_.erase(check);
  }
  for (const std::string& check : check_ids(spec)) {
    owners_[check] = id;
    reports_.erase(check);  // it begins anew
  }
  removed_services_.erase(id);
  services_.insert_or_assign(id, Service{spec, caller});
  copies_.note_present(id, caller, claim_of(spec, process_));
  look_after();
}

void Registrations::keep(const model::CheckSpec& spec, const Caller& caller) {
  const std::string id = spec.id.empty() ? spec.name : spec.id;
  owners_[id] = spec.service_id;
  reports_.erase(id);
  removed_checks_.erase(id);
  checks_.insert_or_assign(id, Check{spec, caller});
  look_after();
}

void Registrations::keep_report(const std::string& check, const std::string& status,
                                const std::string& output) {
  if (knows_check(check)) reports_.insert_or_assign(check, Report{status, output});
}

void Registrations::keep_maintenance(const std::string& id, std::optional<std::string> reason) {
  const auto found = services_.find(id);
  if (found == services_.end()) return;
  // The agent keeps the first reason.
  if (!reason || !found->second.maintenance) found->second.maintenance = std::move(reason);
}

void Registrations::sign(model::ServiceSpec& spec) const {
  sign_lease(spec, process_,
             std::chrono::duration_cast<Duration>(link_.env().clock().wall().time_since_epoch()));
}

std::optional<Registrations::Guard> Registrations::guard_of(bool is_service, const std::string& id) const {
  const auto owner = owners_.find(id);
  if (!is_service && owner == owners_.end()) return std::nullopt;
  const auto found = services_.find(is_service ? id : owner->second);
  if (found == services_.end()) return std::nullopt;
  return Guard{found->first, claim_of(found->second.spec, process_), found->second.replaced};
}

void Registrations::find_owner(const Guard& guard, const Call& call, bool precedes_change,
                               UniqueFunction<void(Result<Owner>)> done) {
  Request request = owner_request(guard.service);
  request.precedes_change = precedes_change;
  link_.call(std::move(request), call,
             [this, life = lifetime_.token(), guard, done = std::move(done)](const Ending& ending) mutable {
               if (life.expired()) return done(Status(Code::kCancelled, "the agent is stopping"));
               Result<Owner> owner = read_owner(ending, guard.service, guard.claim);
               const auto found = services_.find(guard.service);
               if (!owner.ok() || found == services_.end() ||
                   claim_of(found->second.spec, process_).notes != guard.claim.notes)
                 return done(std::move(owner));
               const bool replaced = *owner == Owner::kSuccessor;
               if (!std::exchange(found->second.replaced, replaced) && replaced) {
                 link_.env().log().write(Level::kInfo, "remote",
                                         "another process has registered the service ID \"" + guard.service +
                                             "\"; this process leaves it alone while that one runs");
               }
               done(std::move(owner));
             });
}

void Registrations::forget_service(const std::string& id) {
  services_.erase(id);
  std::erase_if(checks_, [&](const auto& entry) { return entry.second.spec.service_id == id; });
  std::erase_if(owners_, [&](const auto& entry) {
    if (entry.second != id) return false;
    reports_.erase(entry.first);
    return true;
  });
  look_after();
}

void Registrations::forget_check(const std::string& id) {
  checks_.erase(id);
  if (const auto owner = owners_.find(id); owner != owners_.end()) {
    // One that its service has brought must not come back with that.
    const auto service = services_.find(owner->second);
    if (service != services_.end())
      std::erase_if(service->second.spec.checks, [&](const auto& check) { return check.id == id; });
    owners_.erase(owner);
  }
  reports_.erase(id);
  look_after();
}

void Registrations::owe_removal(bool is_service, const std::string& id, const Caller& caller,
                                std::optional<Guard> guard) {
  (is_service ? removed_services_ : removed_checks_).insert_or_assign(id, Removal{caller, std::move(guard)});
  look_after();
}

void Registrations::on_token_changed() {
  for (auto& [id, service] : services_) service.has_old_token = service.caller.empty();
  if (const auto round = round_.lock()) round->failed = true;  // another one follows it
  if (!services_.empty()) verify_soon(Duration::zero());
}

void Registrations::on_up() { verify_soon(Duration::zero()); }

void Registrations::verify_soon(Duration delay) {
  timer_->start(delay, [this] { verify([] {}); });
}

void Registrations::verify(UniqueFunction<void()> done) {
  waiting_.push_back(std::move(done));
  if (!round_.expired()) return;
  const auto round = std::make_shared<Round>(*this);
  round_ = round;
  // Whoever may register something may see it.
  const Caller caller = !services_.empty() ? services_.begin()->second.caller
                        : !checks_.empty() ? checks_.begin()->second.caller
                                           : Caller();
  Request request;
  request.message.target = "/v1/agent/services";
  link_.call(std::move(request), {.token = caller}, [round, caller](Ending listed) {
    if (round->life.expired()) return;
    const auto services = listed.response.ok() && listed.response->status == 200
                              ? ids_of(read_services(listed.response->body),
                                       [](const auto& item) { return item.service->id.str(); })
                              : Result<std::set<std::string>>(Status(Code::kUnavailable, "no list"));
    if (!services.ok()) {
      round->failed = true;
      return;
    }
    Request more;
    more.message.target = "/v1/agent/checks";
    round->owner.link_.call(
        std::move(more), {.token = caller}, [round, services = *services](Ending listed_checks) {
          if (round->life.expired()) return;
          const auto checks = listed_checks.response.ok() && listed_checks.response->status == 200
                                  ? ids_of(read_checks(listed_checks.response->body),
                                           [](const auto& item) { return item->check_id.str(); })
                                  : Result<std::set<std::string>>(Status(Code::kUnavailable, "no list"));
          if (checks.ok()) return round->owner.compare(round, services, *checks);
          round->failed = true;
        });
  });
}

void Registrations::compare(const std::shared_ptr<Round>& round, std::set<std::string> services,
                            std::set<std::string> checks) {
  std::size_t forgotten = 0;
  for (const auto& [id, service] : services_) {
    if (!services.contains(id)) ++forgotten;
    restore_service(round, id, services.contains(id));
  }
  for (const auto& [id, check] : checks_) {
    const std::string& owner = check.spec.service_id;
    // One of a service that is put goes after it.
    if (checks.contains(id) || (services_.contains(owner) && !services.contains(owner))) continue;
    if (const auto guard = guard_of(true, owner); guard && guard->replaced) continue;
    ++forgotten;
    put_check(round, id);
  }
  for (const auto& [id, removal] : removed_services_) {
    if (services.contains(id)) remove(round, true, id, removal);
  }
  for (const auto& [id, removal] : removed_checks_) {
    if (checks.contains(id)) remove(round, false, id, removal);
  }
  std::erase_if(removed_services_, [&](const auto& entry) { return !services.contains(entry.first); });
  std::erase_if(removed_checks_, [&](const auto& entry) { return !checks.contains(entry.first); });
  if (forgotten > 0) {
    link_.env().log().write(
        Level::kInfo, "remote",
        "the agent has lost " + std::to_string(forgotten) + " registrations; registering them again");
  }
}

void Registrations::send(const std::shared_ptr<Round>& round, Request request, const Caller& caller,
                         UniqueFunction<void(bool done)> then) {
  link_.call(std::move(request), {.token = caller},
             [round, then = std::move(then)](const Ending& ending) mutable {
               const bool done = ending.response.ok() && ending.response->status == 200;
               if (!done) round->failed = true;
               if (!round->life.expired()) then(done);
             });
}

void Registrations::restore_service(const std::shared_ptr<Round>& round, const std::string& id, bool listed) {
  const Guard guard = *guard_of(true, id);
  find_owner(guard, {.token = services_.at(id).caller}, false,
             [this, round, id, listed, claim = guard.claim](const Result<Owner>& owner) {
               if (!owner.ok()) round->failed = true;
               if (!owner.ok() || *owner == Owner::kSuccessor) return;
               const auto found = services_.find(id);
               if (found == services_.end() || found->second.replaced) return;
               const Service& service = found->second;
               if (*owner == Owner::kNobody && !listed) copies_.note_absent(id);
               if (*owner != Owner::kSelf || service.has_old_token) return put_service(round, id, *owner);
               copies_.note_present(id, service.caller, claim);
               const auto renew = [this, round, id, caller = service.caller](bool) {
                 // A restarted agent may have restored the lease as critical.
                 if (knows_check(lease_of(id)))
                   send(round, report_request(lease_of(id), model::kPassing, {}), caller, [](bool) {});
               };
               if (!service.maintenance) return renew(true);
               // After a failover, this agent may hold a copy from before maintenance mode was enabled.
               send(round, maintenance_request(id, true, *service.maintenance), service.caller, renew);
             });
}

void Registrations::put_service(const std::shared_ptr<Round>& round, const std::string& id, Owner owner) {
  const Service& service = services_.at(id);
  model::ServiceSpec spec = service.spec;
  if (owner == Owner::kSelf) spec.replace_existing_checks = false;  // keeps maintenance mode
  if (owner != Owner::kSelf && service.maintenance) add_maintenance_check(spec, *service.maintenance);
  send(round, register_request(spec), service.caller,
       [this, round, id, caller = service.caller, claim = claim_of(spec, process_),
        token = link_.options().token](bool done) {
         if (!done) return;
         copies_.note_present(id, caller, claim);
         const auto found = services_.find(id);
         if (found == services_.end())  // deregistered meanwhile
           return remove(round, true, id, {caller, Guard{id, claim}});
         if (token == link_.options().token) found->second.has_old_token = false;
         put_reports(round, check_ids(found->second.spec), caller);
         for (const auto& [check, kept] : checks_) {
           if (kept.spec.service_id == id) put_check(round, check);
         }
       });
}

void Registrations::put_check(const std::shared_ptr<Round>& round, const std::string& id) {
  const Check& check = checks_.at(id);
  send(round, register_request(check.spec), check.caller,
       [this, round, id, caller = check.caller](bool done) {
         if (!done) return;
         if (!checks_.contains(id)) return remove(round, false, id, {caller, std::nullopt});
         put_reports(round, {id}, caller);
       });
}

void Registrations::put_reports(const std::shared_ptr<Round>& round, const std::vector<std::string>& checks,
                                const Caller& caller) {
  for (const std::string& check : checks) {
    const auto report = reports_.find(check);
    if (report == reports_.end()) continue;
    send(round, report_request(check, report->second.status, report->second.output), caller, [](bool) {});
  }
}

void Registrations::remove(const std::shared_ptr<Round>& round, bool is_service, const std::string& id,
                           const Removal& removal) {
  const auto settle = [this, is_service, id](bool done) {
    if (done) (is_service ? removed_services_ : removed_checks_).erase(id);
    look_after();
  };
  if (!removal.guard) return send(round, deregister_request(is_service, id), removal.caller, settle);
  find_owner(*removal.guard, {.token = removal.caller}, true,
             [this, round, is_service, id, caller = removal.caller, settle](const Result<Owner>& owner) {
               if (!owner.ok()) {
                 round->failed = true;
                 return;
               }
               const bool registered_again = is_service ? services_.contains(id) : knows_check(id);
               if (registered_again || *owner != Owner::kSelf) return settle(true);
               send(round, deregister_request(is_service, id), caller, settle);
             });
}

void Registrations::finish(Round& round) {
  const auto waiting = std::make_shared<std::vector<UniqueFunction<void()>>>(std::exchange(waiting_, {}));
  if (round.failed) {
    verify_soon(link_.retry_delay(failures_++));
  } else {
    failures_ = 0;
  }
  for (auto& done : *waiting) done();
}

}  // namespace discovery::remote
