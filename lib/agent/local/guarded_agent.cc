#include "lib/agent/local/guarded_agent.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>

#include "lib/agent/local/local_agent.h"
#include "lib/agent/local/local_state.h"
#include "lib/agent/local/sidecar.h"
#include "lib/foundation/base/and_then.h"
#include "lib/model/permission_watch.h"

namespace discovery::agent {
namespace {

using acl::Access;
using acl::Identity;
using acl::Resource;

/// What an operation gives that is done at once, as those of this process are.
template <class T>
Result<T> now(Async<T> operation) {
  const auto result = std::make_shared<std::optional<Result<T>>>();
  operation.then([result](Result<T> given) { *result = std::move(given); });
  return *result ? **std::move(result) : Result<T>(Status(Code::kUnavailable, "the agent is busy"));
}

bool sees_service(const Identity& who, std::string_view name) {
  return name.empty() || who.allows(Resource::kService, Access::kRead, name);
}

bool sees_check(const Identity& who, std::string_view node, const model::HealthCheck& check) {
  return check.service_name.empty() ? who.allows(Resource::kNode, Access::kRead, node)
                                    : sees_service(who, check.service_name);
}

bool sees_all(const Identity& who, std::string_view node) {
  return who.rights->allows_all(Resource::kService, Access::kRead) &&
         who.rights->allows(Resource::kNode, Access::kRead, node);
}

/// Who has a right to no service at all is refused as if the one that he names were there. Others have to
/// learn that theirs is not: its ID need not be its name.
Status may_miss_service(const Identity& who, Access wanted, std::string_view id) {
  return who.rights->allows_any(Resource::kService, wanted) ? Status()
                                                            : who.denied(Resource::kService, wanted, id);
}

const Identity& unrestricted() {
  static const Identity identity{
      .rights = std::make_shared<const acl::Authorizer>(acl::Rules(), acl::Authorizer::Default::kAllow)};
  return identity;
}

/// Calls `next` with who asks, which returns an Async<T>, or a Status that it does not come to.
template <class T, class Next>
Async<T> as_caller(const Callers& callers, const Call& call, Next next,
                   Consistency consistency = Consistency::kDefault) {
  constexpr bool kWrites = std::is_same_v<T, Unit> || std::is_same_v<T, model::UserEvent>;
  if (!callers.enforced(kWrites)) return next(unrestricted());
  model::Read read;
  read.call.token = call.token;
  read.consistency = consistency;
  return base::and_then_at_once<T>(callers.backend.query(model::GetIdentity{}, std::move(read)),
                                   [next = std::move(next)](const model::Answer& answer) mutable -> Async<T> {
                                     const acl::IdentityPtr who = model::identity_in(answer);
                                     return next(who ? *who : unrestricted());
                                   });
}

/// The permission that a write needs from one token.
struct Requirement {
  Call call;
  std::function<Status(const Identity&)> permit;
  /// Whether the servers must be asked instead of the token cache; null: no. For a change that may reach the
  /// catalog with another token, so that the servers would not notice a revocation.
  std::function<bool()> needs_verification{};
  Identity who{};  ///< from the latest lookup
  bool verified = false;

  bool lacks_verification() const { return !verified && needs_verification && needs_verification(); }
};
using Requirements = std::shared_ptr<std::vector<Requirement>>;

/// Checks the requirements from `at` on: all by the token cache, or those to verify with the servers.
Async<Unit> authorize(const Callers& callers, const Requirements& all, bool verifying, std::size_t at = 0) {
  while (at < all->size() && verifying && !(*all)[at].lacks_verification()) ++at;
  if (at == all->size()) return Unit{};
  const auto check = [&callers, all, verifying, at](const Identity& who) {
    (*all)[at].who = who;
    (*all)[at].verified = verifying;
    const Status status = (*all)[at].permit(who);
    return status.ok() ? authorize(callers, all, verifying, at + 1) : Async<Unit>(status);
  };
  return as_caller<Unit>(callers, (*all)[at].call, check,
                         verifying ? Consistency::kConsistent : Consistency::kDefault);
}

/// Only a caller whom the token cache permits causes a verification, or takes a place in the queue.
Async<Unit> as_writer(const Callers& callers, WriteQueue& queue, std::vector<Requirement> requirements,
                      WriteQueue::Change change) {
  const auto all = std::make_shared<std::vector<Requirement>>(std::move(requirements));
  // An earlier write may have given the ID to another service, or added a check.
  auto if_permitted = [all, change = std::move(change)]() -> Async<Unit> {
    for (const Requirement& each : *all) {
      if (Status status = each.permit(each.who); !status.ok()) return status;
      if (each.lacks_verification())
        return Status(Code::kUnavailable, "a concurrent request has changed the checks; retry");
    }
    return change();
  };
  return base::and_then_at_once<Unit>(authorize(callers, all, false),
                                      [&callers, &queue, all, next = std::move(if_permitted)](Unit) mutable {
                                        return queue.add(authorize(callers, all, true), std::move(next));
                                      });
}

std::string id_of(const model::ServiceSpec& spec) {
  return spec.service.id.empty() ? spec.service.name.str() : spec.service.id.str();
}

/// Whether registering this check takes it away from another service, or from the node.
bool moves_check(NodeAgent& agent, const std::string& id, std::string_view service_id) {
  const Result<model::CheckPtr> found = now(agent.find_check(id));
  return found.ok() && *found && (*found)->service_id != service_id;
}

/// A registration that removes checks needs a verified token, as their deregistration does.
bool removes_checks(NodeAgent& agent, const model::ServiceSpec& spec) {
  const std::string id = id_of(spec);
  std::vector<std::string> removed;
  if (spec.replace_existing_checks && !id.empty()) removed = agent.check_ids(id);
  for (std::size_t at = 0; at < spec.checks.size(); ++at) {
    const std::string check = check_id_of(spec, at);
    if (moves_check(agent, check, id)) return true;
    std::erase(removed, check);
  }
  return !removed.empty();
}

}  // namespace

GuardedAgent::GuardedAgent(NodeAgent& agent, Callers callers, std::string node, bool conceal)
    : agent_(agent), callers_(std::move(callers)), node_(std::move(node)), conceal_(conceal) {}

model::AgentSelf GuardedAgent::self() const { return agent_.self(); }

bool GuardedAgent::conceals(const Identity& who, std::string_view service) const {
  return conceal_ && !who.rights->allows(Resource::kService, Access::kRead, service);
}

Status GuardedAgent::may_register(const Identity& who, const model::ServiceSpec& spec) {
  const model::ServiceInstance& service = spec.service;
  if (Status status = who.require(Resource::kService, Access::kWrite, service.name); !status.ok())
    return status;
  const std::string id = service.id.empty() ? service.name.str() : service.id.str();
  if (const auto replaced = now(agent_.service(id, {}, {}, {})); replaced.ok()) {
    if (conceals(who, replaced->service->name)) return acl::permission_denied();
    Status status = who.require(Resource::kService, Access::kWrite, replaced->service->name);
    if (!status.ok()) return status;
  }
  for (std::size_t at = 0; at < spec.checks.size(); ++at) {  // each takes the place of the one with its ID
    if (Status status = may_use_check(who, Access::kWrite, check_id_of(spec, at), true); !status.ok())
      return status;
  }
  if (service.kind != model::kConnectProxy || !service.proxy) return {};
  return who.require(Resource::kService, Access::kWrite, service.proxy->destination_service_name);
}

Status GuardedAgent::may_use_service(const Identity& who, Access wanted, const std::string& id,
                                     Status (*unknown)(std::string_view id)) {
  const auto there = now(agent_.service(id, {}, {}, {}));
  if (there.ok() && !conceals(who, there->service->name))
    return who.require(Resource::kService, wanted, there->service->name);
  if (Status status = may_miss_service(who, wanted, id); !status.ok()) return status;
  return conceal_ && !who.rights->allows_all(Resource::kService, Access::kRead) ? unknown(id) : Status();
}

/// Who `registers` needs no check to be there, and has to learn that its ID is taken.
Status GuardedAgent::may_use_check(const Identity& who, Access wanted, const std::string& id,
                                   bool registers) {
  const Result<model::CheckPtr> found = now(agent_.find_check(id));
  if (!found.ok()) return found.status();
  const model::CheckPtr& check = *found;
  if (!check) return conceal_ && !registers && !sees_all(who, node_) ? unknown_check(id) : Status();
  if (conceal_ && !sees_check(who, node_, *check))
    return registers ? acl::permission_denied() : unknown_check(id);
  return check->service_name.empty() ? who.require(Resource::kNode, wanted, node_)
                                     : who.require(Resource::kService, wanted, check->service_name);
}

Async<Unit> GuardedAgent::register_service(model::ServiceSpec spec, model::WaitingCall call) {
  if (spec.token.empty()) spec.token = call.token;  // the catalog is told in the caller's name
  std::vector<Requirement> requirements;
  const auto require = [&](const std::shared_ptr<model::ServiceSpec>& service) {
    requirements.push_back({call,
                            [this, service](const Identity& who) { return may_register(who, *service); },
                            [this, service] { return removes_checks(agent_, *service); }});
  };
  const auto service = std::make_shared<model::ServiceSpec>(std::move(spec));
  require(service);
  // A sidecar is a service like any other, but may bring a token of its own.
  if (service->sidecar) {
    model::ServiceSpec parent = *service;
    parent.service.id = id_of(parent);
    require(std::make_shared<model::ServiceSpec>(expand_sidecar(parent)));
    if (!service->sidecar->token.empty()) requirements.back().call.token = service->sidecar->token;
  }
  return as_writer(callers_, writes_, std::move(requirements),
                   [this, service, call] { return agent_.register_service(std::move(*service), call); });
}

Async<Unit> GuardedAgent::deregister_service(std::string id, model::WaitingCall call) {
  const auto permit = [this, id](const Identity& who) {
    return may_use_service(who, Access::kWrite, id, unknown_service);
  };
  return as_writer(callers_, writes_, {{call, permit}},
                   [this, id, call] { return agent_.deregister_service(id, call); });
}

Async<Unit> GuardedAgent::register_check(model::CheckSpec spec, model::WaitingCall call) {
  if (spec.token.empty()) spec.token = call.token;
  const std::string id = spec.id.empty() ? spec.name : spec.id;
  const auto moves = [this, id, service = spec.service_id] { return moves_check(agent_, id, service); };
  const auto permit = [this, id, service = spec.service_id](const Identity& who) {
    const Status status = service.empty()
                              ? who.require(Resource::kNode, Access::kWrite, node_)
                              : may_use_service(who, Access::kWrite, service, unknown_service_of_check);
    return status.ok() ? may_use_check(who, Access::kWrite, id, true) : status;
  };
  return as_writer(callers_, writes_, {{call, permit, moves}},
                   [this, spec = std::move(spec), call] { return agent_.register_check(spec, call); });
}

Async<Unit> GuardedAgent::deregister_check(std::string id, model::WaitingCall call) {
  const auto permit = [this, id](const Identity& who) { return may_use_check(who, Access::kWrite, id); };
  // Anybody may name an absent check, and must not hold up the queue by that.
  const auto exists = [this, id] {
    const Result<model::CheckPtr> found = now(agent_.find_check(id));
    return found.ok() && *found;
  };
  return as_writer(callers_, writes_, {{call, permit, exists}},
                   [this, id, call] { return agent_.deregister_check(id, call); });
}

/// It does not wait for other writes, because the check's TTL could expire meanwhile.
Async<Unit> GuardedAgent::update_check(std::string id, std::string status, std::string output,
                                       model::WaitingCall call) {
  return as_caller<Unit>(callers_, call,
                         [this, id, status, output, call](const Identity& who) -> Async<Unit> {
                           const Status may = may_use_check(who, Access::kWrite, id);
                           return may.ok() ? agent_.update_check(id, status, output, call) : Async<Unit>(may);
                         });
}

Async<std::vector<model::AgentService>> GuardedAgent::services(std::string filter, Call call) {
  using Services = std::vector<model::AgentService>;
  return as_caller<Services>(callers_, call, [this, filter](const Identity& who) -> Async<Services> {
    return agent_.list_services(filter, [&](const auto& service) { return sees_service(who, service.name); });
  });
}

Async<model::AgentService> GuardedAgent::service(std::string id, std::string hash, Duration wait, Call call) {
  return as_caller<model::AgentService>(
      callers_, call, [this, id, hash, wait, call](const Identity& who) -> Async<model::AgentService> {
        if (Status status = may_use_service(who, Access::kRead, id, no_service_to_show); !status.ok())
          return status;
        // During the wait, another service may take the ID, and the token may be revoked.
        return base::and_then_at_once<model::AgentService>(
            agent_.service(id, hash, wait, call), [this, id, call](model::AgentService found) {
              return as_caller<model::AgentService>(
                  callers_, call,
                  [this, id, found = std::move(found)](const Identity& later) -> Async<model::AgentService> {
                    if (conceals(later, found.service->name)) return no_service_to_show(id);
                    Status shown = later.require(Resource::kService, Access::kRead, found.service->name);
                    if (!shown.ok()) return shown;
                    return Result<model::AgentService>(found);
                  });
            });
      });
}

Async<std::vector<model::CheckPtr>> GuardedAgent::checks(std::string filter, Call call) {
  using Checks = std::vector<model::CheckPtr>;
  return as_caller<Checks>(callers_, call, [this, filter](const Identity& who) -> Async<Checks> {
    return agent_.list_checks(filter, [&](const auto& check) { return sees_check(who, node_, check); });
  });
}

Async<Unit> GuardedAgent::set_service_maintenance(std::string id, bool enable, std::string reason,
                                                  model::WaitingCall call) {
  const auto permit = [this, id](const Identity& who) {
    return may_use_service(who, Access::kWrite, id, unknown_service);
  };
  return as_writer(
      callers_, writes_, {{call, permit, [] { return true; }}},
      [this, id, enable, reason, call] { return agent_.set_service_maintenance(id, enable, reason, call); });
}

Async<Unit> GuardedAgent::set_node_maintenance(bool enable, std::string reason, Call call) {
  const auto permit = [this](const Identity& who) {
    return who.require(Resource::kNode, Access::kWrite, node_);
  };
  return as_writer(callers_, writes_, {{call, permit, [] { return true; }}}, [this, enable, reason, call] {
    return agent_.set_node_maintenance(enable, reason, call);
  });
}

Async<model::CheckHistory> GuardedAgent::check_history(std::string id, Call call) {
  return as_caller<model::CheckHistory>(
      callers_, call, [this, id, call](const Identity& who) -> Async<model::CheckHistory> {
        const Status status = may_use_check(who, Access::kRead, id);
        return status.ok() ? agent_.check_history(id, call) : Async<model::CheckHistory>(status);
      });
}

Async<std::vector<model::ServiceHealth>> GuardedAgent::service_health_by_id(std::string id, Call call) {
  using Health = std::vector<model::ServiceHealth>;
  return as_caller<Health>(callers_, call, [this, id, call](const Identity& who) -> Async<Health> {
    Result<Health> found = now(agent_.service_health_by_id(id, call));
    if (!found.ok()) return found;
    if (!found->empty() && conceals(who, found->front().service->name)) found->clear();
    const Status status = found->empty()
                              ? may_miss_service(who, Access::kRead, id)
                              : who.require(Resource::kService, Access::kRead, found->front().service->name);
    return status.ok() ? std::move(found) : Result<Health>(status);
  });
}

Async<std::vector<model::ServiceHealth>> GuardedAgent::service_health_by_name(std::string name, Call call) {
  using Health = std::vector<model::ServiceHealth>;
  return as_caller<Health>(callers_, call, [this, name, call](const Identity& who) -> Async<Health> {
    const Status status = who.require(Resource::kService, Access::kRead, name);
    return status.ok() ? agent_.service_health_by_name(name, call) : Async<Health>(status);
  });
}

Async<std::vector<model::Member>> GuardedAgent::members(bool wan, std::string filter, Call call) {
  using Members = std::vector<model::Member>;
  return as_caller<Members>(callers_, call, [this, wan, filter](const Identity& who) -> Async<Members> {
    return agent_.list_members(wan, filter, [&](const auto& member) {
      return who.allows(Resource::kNode, Access::kRead, member.name);
    });
  });
}

Async<bool> GuardedAgent::hides_some(Listing listing, const Call& call) {
  return as_caller<bool>(callers_, call, [this, listing](const Identity& who) -> Async<bool> {
    const auto any = [](const auto& hidden) { return Result<bool>(hidden.ok() && !hidden->empty()); };
    if (who.rights->allows_all(Resource::kService, Access::kRead) &&
        who.rights->allows_all(Resource::kNode, Access::kRead))
      return Result<bool>(false);
    if (listing == Listing::kServices)
      return any(
          agent_.list_services({}, [&](const auto& service) { return !sees_service(who, service.name); }));
    if (listing == Listing::kChecks)
      return any(agent_.list_checks({}, [&](const auto& check) { return !sees_check(who, node_, check); }));
    return any(agent_.list_members(listing == Listing::kWanMembers, {}, [&](const auto& member) {
      return !who.allows(Resource::kNode, Access::kRead, member.name);
    }));
  });
}

Async<model::UserEvent> GuardedEvents::fire(model::UserEvent event, Call call) {
  return as_caller<model::UserEvent>(
      callers_, call,
      [this, event = std::move(event), call](const Identity& who) mutable -> Async<model::UserEvent> {
        if (!who.allows(Resource::kEvent, Access::kWrite, event.name)) return acl::permission_denied();
        return events_.fire(std::move(event), std::move(call));
      });
}

/// Who waits may be woken by an event that he does not see, and then has the same list at another index.
Async<model::UserEvents> GuardedEvents::list(model::EventRead read, Call call) {
  using model::UserEvents;
  // The token is resolved before the wait, to refuse at once, and again after it.
  return as_caller<UserEvents>(callers_, call, [this, read = std::move(read), call](const Identity&) mutable {
    return base::and_then_at_once<UserEvents>(
        events_.list(std::move(read), call), [this, call](UserEvents found) {
          return as_caller<UserEvents>(
              callers_, call, [found = std::move(found)](const Identity& who) mutable -> Async<UserEvents> {
                found.filtered = std::erase_if(found.events, [&](const model::UserEventPtr& event) {
                                   return !who.allows(Resource::kEvent, Access::kRead, event->name);
                                 }) != 0;
                return std::move(found);
              });
        });
  });
}

}  // namespace discovery::agent
