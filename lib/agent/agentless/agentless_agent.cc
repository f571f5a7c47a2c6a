#include "lib/agent/agentless/agentless_agent.h"

#include <utility>

#include "lib/agent/local/content_hash.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/stopped.h"
#include "lib/model/agent/agent_terms.h"
#include "lib/model/errors.h"

namespace discovery::agentless {
namespace {

using Request = model::AgentlessChange::Verb;
using Healths = std::vector<model::ServiceHealth>;

}  // namespace

struct AgentlessAgent::Reader {
  state::Snapshot snapshot;
  acl::IdentityPtr who;  ///< null without ACLs
  bool conceal;

  bool sees(std::string_view service) const {
    return !who || who->allows(acl::Resource::kService, acl::Access::kRead, service);
  }
  /// Null if it is absent or concealed. kPermissionDenied.
  Result<model::ServicePtr> find(std::string_view id) const {
    model::ServicePtr service = state::agentless_service(snapshot, id);
    if (!service || sees(service->name)) return service;
    if (conceal) return model::ServicePtr();
    return who->denied(acl::Resource::kService, acl::Access::kRead, service->name);
  }
  model::ServiceHealth with_health(const model::ServicePtr& service) const {
    model::ServiceHealth result{service, state::agentless_checks_of(snapshot, service->id), {}, true};
    result.status = model::aggregated_status(result.checks);
    return result;
  }
  template <class Table, class Visit>
  void scan(Visit visit) const {
    snapshot.table<Table>().scan(state::table_key({model::kAgentlessNode, ""}),
                                 [&](const typename Table::Leaf& leaf) { visit(leaf.value()); });
  }
};

// --- writes ------------------------------------------------------------------------------------------------

Async<Unit> AgentlessAgent::apply(model::AgentlessChange change, model::WaitingCall call) {
  if (Status status = complete(change); !status.ok()) return status;
  return Async<Unit>::pending(
      [this, change = std::move(change), call = std::move(call)](Async<Unit>::Callback done) mutable {
        sender_.send(std::move(change), std::move(call), std::move(done));
      });
}

Async<Unit> AgentlessAgent::register_service(model::ServiceSpec spec, model::WaitingCall call) {
  if (parts_.own.has_service(spec.service.id.empty() ? spec.service.name : spec.service.id))
    return parts_.guarded_own.register_service(std::move(spec), std::move(call));
  if (spec.sidecar)
    return invalid_argument("a service with a sidecar cannot be agentless: register it at a client agent");
  model::AgentlessChange change{.verb = Request::kRegisterService,
                                .service = std::move(spec.service),
                                .replace_checks = spec.replace_existing_checks};
  for (model::CheckSpec& check : spec.checks) change.checks.push_back({std::move(check)});
  return apply(std::move(change), std::move(call));
}

Async<Unit> AgentlessAgent::deregister_service(std::string id, model::WaitingCall call) {
  if (parts_.own.has_service(id))
    return parts_.guarded_own.deregister_service(std::move(id), std::move(call));
  return apply({Request::kDeregisterService, std::move(id)}, std::move(call));
}

Async<Unit> AgentlessAgent::register_check(model::CheckSpec spec, model::WaitingCall call) {
  if (spec.service_id.empty() || parts_.own.has_service(spec.service_id))
    return parts_.guarded_own.register_check(std::move(spec), std::move(call));
  model::AgentlessChange change{Request::kRegisterCheck, spec.service_id};
  change.checks.push_back({std::move(spec)});
  return apply(std::move(change), std::move(call));
}

Async<Unit> AgentlessAgent::deregister_check(std::string id, model::WaitingCall call) {
  if (parts_.own.has_check(id)) return parts_.guarded_own.deregister_check(std::move(id), std::move(call));
  return apply({Request::kDeregisterCheck, std::move(id)}, std::move(call));
}

Async<Unit> AgentlessAgent::update_check(std::string id, std::string status, std::string output,
                                         model::WaitingCall call) {
  if (parts_.own.has_check(id))
    return parts_.guarded_own.update_check(std::move(id), std::move(status), std::move(output),
                                           std::move(call));
  return apply({.verb = Request::kUpdateCheck,
                .id = std::move(id),
                .status = std::move(status),
                .output = std::move(output)},
               std::move(call));
}

Async<Unit> AgentlessAgent::set_service_maintenance(std::string id, bool enable, std::string reason,
                                                    model::WaitingCall call) {
  if (parts_.own.has_service(id))
    return parts_.guarded_own.set_service_maintenance(std::move(id), enable, std::move(reason),
                                                      std::move(call));
  return apply({.verb = enable ? Request::kStartMaintenance : Request::kEndMaintenance,
                .id = std::move(id),
                .output = std::move(reason)},
               std::move(call));
}

Async<Unit> AgentlessAgent::set_node_maintenance(bool enable, std::string reason, Call call) {
  return parts_.guarded_own.set_node_maintenance(enable, std::move(reason), std::move(call));
}

// --- reads -------------------------------------------------------------------------------------------------

template <class T>
Async<T> AgentlessAgent::read(const Call& call, std::function<Async<T>(const Reader&)> look) {
  auto as_caller = [this, life = lifetime_.token(),
                    look = std::move(look)](acl::IdentityPtr who) -> Async<T> {
    if (life.expired()) return base::agent_stopped();
    return look({parts_.server.store().snapshot(), std::move(who), parts_.conceal});
  };
  return base::and_then<T>(parts_.server.catch_up(call.stop),
                           [this, life = lifetime_.token(), token = call.token,
                            next = std::move(as_caller)](Unit) mutable -> Async<T> {
                             if (life.expired()) return base::agent_stopped();
                             return base::and_then<T>(parts_.server.identify(token), std::move(next));
                           });
}

template <class Row>
Async<std::vector<Row>> AgentlessAgent::list(Async<std::vector<Row>> own, const Call& call,
                                             std::function<Async<std::vector<Row>>(const Reader&)> look) {
  std::vector<Async<std::vector<Row>>> both;
  both.push_back(std::move(own));
  both.push_back(read<std::vector<Row>>(call, std::move(look)));
  return base::concatenate(std::move(both));
}

Async<std::vector<model::AgentService>> AgentlessAgent::services(std::string filter, Call call) {
  using Rows = std::vector<model::AgentService>;
  return list<model::AgentService>(parts_.guarded_own.services(filter, call), call,
                                   [this, filter](const Reader& reader) -> Async<Rows> {
                                     Rows rows;
                                     reader.scan<state::ServiceTable>([&](const model::ServicePtr& service) {
                                       if (reader.sees(service->name) && !parts_.own.has_service(service->id))
                                         rows.push_back({service, {}});
                                     });
                                     return parts_.own.filtered(std::move(rows), filter);
                                   });
}

Async<std::vector<model::CheckPtr>> AgentlessAgent::checks(std::string filter, Call call) {
  using Rows = std::vector<model::CheckPtr>;
  return list<model::CheckPtr>(parts_.guarded_own.checks(filter, call), call,
                               [this, filter](const Reader& reader) -> Async<Rows> {
                                 Rows rows;
                                 reader.scan<state::CheckTable>([&](const model::CheckPtr& check) {
                                   if (!check->service_id.empty() && reader.sees(check->service_name) &&
                                       !parts_.own.has_check(check->check_id))
                                     rows.push_back(check);
                                 });
                                 return parts_.own.filtered(std::move(rows), filter);
                               });
}

/// Like any blocking query, it may return unchanged: after a change of another instance of the service.
Async<model::AgentService> AgentlessAgent::service(std::string id, std::string hash, Duration wait,
                                                   Call call) {
  if (parts_.own.has_service(id))
    return parts_.guarded_own.service(std::move(id), std::move(hash), wait, std::move(call));
  using Found = model::AgentService;
  return read<Found>(call, [this, id, hash, wait, call](const Reader& reader) -> Async<Found> {
    const Result<model::ServicePtr> service = reader.find(id);
    if (!service.ok()) return service.status();
    if (!*service) return parts_.guarded_own.service(id, {}, {}, call);  // for its error
    Found found{*service, agent::content_hash(**service)};
    if (found.content_hash != hash) return found;
    model::Read blocking;
    blocking.wait = wait;
    blocking.min_index = reader.snapshot.last_index();
    blocking.call.stop = call.stop;
    model::ListServiceInstances instances;
    instances.service = found.service->name.str();
    return base::and_then<Found>(
        parts_.server.ask_itself(std::move(instances), std::move(blocking)),
        [this, life = lifetime_.token(), id, call](const model::Answer&) -> Async<Found> {
          if (life.expired()) return base::agent_stopped();
          return this->service(id, {}, {}, call);
        });
  });
}

Async<model::CheckHistory> AgentlessAgent::check_history(std::string id, Call call) {
  if (parts_.own.has_check(id)) return parts_.guarded_own.check_history(std::move(id), std::move(call));
  return read<model::CheckHistory>(
      call, [this, id, call](const Reader& reader) -> Async<model::CheckHistory> {
        const model::CheckPtr check = state::agentless_check(reader.snapshot, id);
        const Result<model::ServicePtr> service = reader.find(check ? check->service_id.view() : "");
        if (!service.ok()) return service.status();
        if (!*service) return parts_.guarded_own.check_history(id, call);  // for its error
        model::CheckHistory history;
        history.check_id = check->check_id.str();
        history.service_id = check->service_id.str();
        history.status = check->status.str();
        return history;
      });
}

Async<Healths> AgentlessAgent::service_health_by_id(std::string id, Call call) {
  if (parts_.own.has_service(id))
    return parts_.guarded_own.service_health_by_id(std::move(id), std::move(call));
  return read<Healths>(call, [this, id, call](const Reader& reader) -> Async<Healths> {
    const Result<model::ServicePtr> service = reader.find(id);
    if (!service.ok()) return service.status();
    if (!*service) return parts_.guarded_own.service_health_by_id(id, call);  // for its error
    return Healths{reader.with_health(*service)};
  });
}

Async<Healths> AgentlessAgent::service_health_by_name(std::string name, Call call) {
  return list<model::ServiceHealth>(parts_.guarded_own.service_health_by_name(name, call), call,
                                    [name](const Reader& reader) -> Async<Healths> {
                                      Healths rows;
                                      reader.snapshot.table<state::InstanceTable>().scan(
                                          state::table_key({name, model::kAgentlessNode, ""}),
                                          [&](const state::InstanceTable::Leaf& leaf) {
                                            if (leaf.value()->name == name && reader.sees(name))
                                              rows.push_back(reader.with_health(leaf.value()));
                                          });
                                      return rows;
                                    });
}

model::AgentSelf AgentlessAgent::self() const {
  model::AgentSelf self = parts_.own.self();
  self.agentless = true;
  return self;
}

Async<std::vector<model::Member>> AgentlessAgent::members(bool wan, std::string filter, Call call) {
  return parts_.guarded_own.members(wan, std::move(filter), std::move(call));
}

Async<bool> AgentlessAgent::hides_some(Listing listing, const Call& call) {
  if (lifetime_.token().expired()) return base::agent_stopped();  // a list was being rendered
  if (listing != Listing::kServices && listing != Listing::kChecks)
    return parts_.guarded_own.hides_some(listing, call);
  return read<bool>(call, [this, listing, call](const Reader& reader) -> Async<bool> {
    bool hides = false;
    if (listing == Listing::kServices) {
      reader.scan<state::ServiceTable>(
          [&](const auto& service) { hides = hides || !reader.sees(service->name); });
    } else {
      reader.scan<state::CheckTable>(
          [&](const auto& check) { hides = hides || !reader.sees(check->service_name); });
    }
    if (hides) return Result<bool>(true);
    return parts_.guarded_own.hides_some(listing, call);
  });
}

Async<std::string> AgentlessAgent::checking_server(const std::string& node, const std::string& check_id,
                                                   const Call& call) {
  return read<std::string>(
      call, [this, key = state::table_key({node, check_id})](const Reader& reader) -> Async<std::string> {
        const auto sees_node = [&](std::string_view name) {
          return !reader.who || reader.who->allows(acl::Resource::kNode, acl::Access::kRead, name);
        };
        const auto* leaf = reader.snapshot.table<state::CheckTable>().find(key);
        if (leaf == nullptr) return std::string();
        const model::HealthCheck& check = *leaf->value();
        const bool sees =
            sees_node(check.node) && (check.service_id.empty() || reader.sees(check.service_name));
        return sees ? parts_.checks.server_of(check) : std::string();
      });
}

}  // namespace discovery::agentless
