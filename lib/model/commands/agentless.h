#pragma once

/// \file
/// The declaration of the command for agentless registrations.

#include <string>

#include "lib/model/catalog/agentless.h"
#include "lib/model/commands/traits.h"

namespace discovery::model::commands {

template <>
struct Traits<AgentlessCommand> : WrittenLocally, AcquiresNoLock, MaySkipLog, StampedIfAnyPolicy, Untimed {
  using Kind = AgentlessChange::Verb;

  static Status validate(const AgentlessCommand& command) { return model::validate(*command.change); }
  static Activity activity(const AgentlessCommand& command) {
    const AgentlessChange& change = *command.change;
    return {.operation = "agentless." + std::string(change.verb_name()),
            .target = change.service ? change.service->id.str() : change.id,
            .routine = is_routine(change)};
  }
  /// Existing instances must be able to fail and leave, whichever server has joined.
  static Feature feature(const AgentlessCommand& command) {
    return command.change->registers() ? Feature{7, "agentless registrations"} : Feature{};
  }
  static LoadControl load_control(const AgentlessCommand& command) {
    return is_routine(*command.change) ? LoadControl::kNone : LoadControl::kShed;
  }
  /// As at an agent, no permission on the node is needed. The state machine refuses to take over the ID of
  /// another service or of its checks.
  static Status permit(const AgentlessCommand& command, const WriteCheck& check) {
    const AgentlessChange& change = *command.change;
    if (Status status = validate(command); !status.ok()) return status;
    if (change.needs_no_token()) return {};
    if (change.report) return check.write(Resource::kAcl);  // the servers' own token has it
    if (change.service) return check.write(Resource::kService, change.service->name);
    const CheckPtr named = change.names_check() ? check.state.check(kAgentlessNode, change.id) : nullptr;
    if (change.names_check() && !named) return change.not_found();
    const ServicePtr service =
        check.state.service(kAgentlessNode, named ? named->service_id.view() : std::string_view(change.id));
    if (service && !check.hides(Resource::kService, service->name))
      return check.write(Resource::kService, service->name);
    if (named || check.caller.rights->allows_any(Resource::kService, acl::Access::kWrite))
      return change.not_found();
    return check.caller.denied(Resource::kService, acl::Access::kWrite, change.id);
  }

 private:
  static bool is_routine(const AgentlessChange& change) {
    return change.verb == Kind::kUpdateCheck || change.is_from_server();
  }
};

}  // namespace discovery::model::commands
