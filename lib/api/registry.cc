#include <utility>

#include <discovery/registry.h>

#include "lib/api/agent_core.h"
#include "lib/api/instances.h"
#include "lib/api/registered_service.h"
#include "lib/api/watch_source.h"
#include "lib/model/catalog/prepared_query.h"

namespace discovery::inline v0 {

using api::AgentCore;
using api::CallKind;
using api::Completion;
using api::RegisteredService;

namespace {

/// A service on its way to the agent, and what its Registration will hold.
struct Prepared {
  model::ServiceSpec spec;
  std::shared_ptr<RegisteredService> held;
};

Result<Prepared> prepare(const std::shared_ptr<AgentCore>& core, const ServiceSpec& service,
                         const Call& call) {
  Result<model::ServiceSpec> spec = api::to_model(service);
  if (!spec.ok()) return spec.status();
  spec->token = call.token;
  RegisteredService::Definition kept{.id = spec->service.id.str(), .token = call.token};
  if (!core->in_process()) kept.lease = service.lease;
  for (std::size_t i = 0; i < service.checks.size(); ++i) {
    const CheckSpec& check = service.checks[i];
    if (std::holds_alternative<TtlCheck>(check.probe)) kept.ttl_checks.push_back(spec->checks[i].id);
    if (std::holds_alternative<CallCheck>(check.probe)) kept.functions.push_back({spec->checks[i].id, check});
  }
  if (kept.lease > Duration::zero()) spec->checks.push_back(api::lease_check(kept.id, kept.lease));
  return Prepared{*std::move(spec), std::make_shared<RegisteredService>(core, std::move(kept))};
}

model::ListServiceHealth to_query(std::string service, const Lookup& lookup) {
  model::ListServiceHealth query;
  query.service = std::move(service);
  query.tags = lookup.tags;
  query.passing_only = lookup.passing_only;
  return query;
}

model::Read to_read(Lookup lookup) {
  model::Read read = api::to_model(std::move(lookup.read));
  read.near = std::move(lookup.near);
  read.accept_last_known = true;
  return read;
}

/// The instances of an execution; null if there is no such query.
const model::CheckServiceNodes* nodes_of(const model::Value& value) {
  const auto& found = std::get<model::QueryExecutions>(value);
  return found.empty() ? nullptr : &found.front()->nodes;
}

}  // namespace

Registration::Registration(std::shared_ptr<RegisteredService> service) : service_(std::move(service)) {}
Registration::Registration(Registration&&) noexcept = default;
Registration& Registration::operator=(Registration&& other) noexcept {
  std::swap(service_, other.service_);
  return *this;
}
Registration::~Registration() {
  if (service_) service_->deregister().then([](const Result<Unit>&) {});
}

const std::string& Registration::id() const noexcept {
  static const std::string none;
  return service_ ? service_->id() : none;
}

Status Registration::report(Health health, std::string text, std::string_view check_id) {
  if (!service_) return {Code::kFailedPrecondition, "the registration was released"};
  return service_->report(health, std::move(text), check_id);
}

Async<Unit> Registration::deregister() {
  if (!service_) return Status(Code::kFailedPrecondition, "the registration was released");
  return std::exchange(service_, nullptr)->deregister();
}

Async<Unit> Registration::set_maintenance(bool enable, std::string reason) {
  if (!service_) return Status(Code::kFailedPrecondition, "the registration was released");
  return service_->set_maintenance(enable, std::move(reason));
}

Async<Unit> Registration::drain(Duration grace, std::string reason) {
  if (!service_) return Status(Code::kFailedPrecondition, "the registration was released");
  return std::exchange(service_, nullptr)->drain(grace, std::move(reason));
}

void Registration::release() noexcept {
  if (service_) service_->keep();
  service_.reset();
}

Registry::Registry(std::shared_ptr<AgentCore> core) : core_(std::move(core)) {}

Async<Registration> Registry::add(const ServiceSpec& service, const Call& call) {
  Result<Prepared> prepared = prepare(core_, service, call);
  if (!prepared.ok()) return prepared.status();
  // The time is the agent's affair, which knows whether anything was sent when it is over.
  return core_->ask<Registration>({.stop = call.stop}, CallKind::kWrite,
                                  [prepared = std::make_unique<Prepared>(*std::move(prepared)), call](
                                      const AgentCore::Parts& parts, Completion<Registration> done) mutable {
                                    parts.local->register_service(std::move(prepared->spec), call)
                                        .then([held = std::move(prepared->held),
                                               done = std::move(done)](const Result<Unit>& result) mutable {
                                          if (!result.ok()) return done(result.status());
                                          held->begin();
                                          done(Registration(std::move(held)));
                                        });
                                  });
}

Async<std::vector<Registration>> Registry::add_all(const std::vector<ServiceSpec>& services,
                                                   const Call& call) {
  struct Batch {
    std::vector<model::ServiceSpec> specs;
    std::vector<std::shared_ptr<RegisteredService>> held;
  };
  auto batch = std::make_unique<Batch>();
  for (const ServiceSpec& service : services) {
    Result<Prepared> prepared = prepare(core_, service, call);
    if (!prepared.ok()) {
      return Status(prepared.status().code(),
                    "\"" + service.name + "\": " + std::string(prepared.status().message()));
    }
    batch->specs.push_back(std::move(prepared->spec));
    batch->held.push_back(std::move(prepared->held));
  }
  return core_->ask<std::vector<Registration>>(
      call, CallKind::kWrite,
      [batch = std::move(batch), call](const AgentCore::Parts& parts,
                                       Completion<std::vector<Registration>> done) mutable {
        parts.local->register_services(std::move(batch->specs), call)
            .then(
                [held = std::move(batch->held), done = std::move(done)](const Result<Unit>& result) mutable {
                  if (!result.ok()) return done(result.status());
                  std::vector<Registration> registrations;
                  registrations.reserve(held.size());
                  for (auto& service : held) {
                    service->begin();
                    registrations.push_back(Registration(std::move(service)));
                  }
                  done(std::move(registrations));
                });
      });
}

Async<View<Instances>> Registry::find(std::string service, Lookup lookup) {
  const Call call = lookup.read.call;
  model::ListServiceHealth query = to_query(std::move(service), lookup);
  return core_->ask<View<Instances>>(
      call, CallKind::kRead,
      [query = std::move(query), read = to_read(std::move(lookup))](
          const AgentCore::Parts& parts, Completion<View<Instances>> done) mutable {
        parts.backend->query(std::move(query), std::move(read))
            .then([done = std::move(done)](const Result<model::Answer>& answer) mutable {
              if (!answer.ok()) return done(answer.status());
              const auto& rows = std::get<model::CheckServiceNodes>(answer->value());
              done(View<Instances>{answer->meta, api::InstanceViews().next(rows)});
            });
      });
}

Watch<Instances> Registry::watch(std::string service, Lookup lookup) {
  auto convert = [views = api::InstanceViews()](const model::Value& value) mutable {
    return views.next(std::get<model::CheckServiceNodes>(value));
  };
  model::ListServiceHealth query = to_query(std::move(service), lookup);
  return api::make_watch<Instances>(core_, std::move(query), to_read(std::move(lookup)), std::move(convert));
}

Async<View<Instances>> Registry::execute(std::string prepared_query, Read read) {
  const Call call = read.call;
  return core_->ask<View<Instances>>(
      call, CallKind::kRead,
      [query = model::ExecutePreparedQuery{std::move(prepared_query)}, read = api::to_model(std::move(read))](
          const AgentCore::Parts& parts, Completion<View<Instances>> done) mutable {
        parts.backend->query(std::move(query), std::move(read))
            .then([done = std::move(done)](const Result<model::Answer>& answer) mutable {
              if (!answer.ok()) return done(answer.status());
              const model::CheckServiceNodes* rows = nodes_of(answer->value());
              if (rows == nullptr) return done(Status(Code::kNotFound, "Query not found"));
              done(View<Instances>{answer->meta, api::InstanceViews().next(*rows)});
            });
      });
}

Watch<Instances> Registry::watch_query(std::string prepared_query, Read read) {
  auto convert = [views = api::InstanceViews()](const model::Value& value) mutable {
    const model::CheckServiceNodes* rows = nodes_of(value);
    return views.next(rows == nullptr ? model::CheckServiceNodes() : *rows);
  };
  return api::make_watch<Instances>(core_, model::ExecutePreparedQuery{std::move(prepared_query)},
                                    api::to_model(std::move(read)), std::move(convert));
}

Async<View<std::map<std::string, std::vector<std::string>>>> Registry::services(Read read) {
  using Services = std::map<std::string, std::vector<std::string>>;
  const Call call = read.call;
  return core_->ask<View<Services>>(
      call, CallKind::kRead,
      [read = api::to_model(std::move(read))](const AgentCore::Parts& parts,
                                              Completion<View<Services>> done) mutable {
        parts.backend->query(model::ListServices{}, std::move(read))
            .then([done = std::move(done)](const Result<model::Answer>& answer) mutable {
              if (!answer.ok()) return done(answer.status());
              auto services = std::make_shared<Services>();
              for (const auto& [name, tags] : std::get<model::ServiceTags>(answer->value())) {
                std::vector<std::string>& list = (*services)[name.str()];
                for (const model::Text& tag : tags) list.push_back(tag.str());
              }
              done(View<Services>{answer->meta, std::move(services)});
            });
      });
}

}  // namespace discovery::inline v0
