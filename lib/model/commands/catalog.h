#pragma once

/// \file
/// Declarations of the commands for the catalog and prepared queries.

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>

#include "lib/model/catalog/prepared_query.h"
#include "lib/model/catalog/protection.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/commands/catalog_permissions.h"
#include "lib/model/commands/traits.h"

namespace discovery::model::commands {

inline Feature service_feature(const ServiceInstance& service) {
  return service.ports.empty() ? Feature{} : Feature{2, "multi-port services"};
}

inline Feature check_feature(const HealthCheck& check) {
  const bool names_session = check.definition && !check.definition->session_name.empty();
  return names_session ? Feature{2, "session checks"} : Feature{};
}

/// "node", or "node/id" for a service instance or a check.
inline std::string catalog_target(std::string_view node, std::string_view id) {
  return id.empty() ? std::string(node) : std::string(node).append("/").append(id);
}

inline std::string_view id_or_name(const ServiceInstance& service) {
  return service.id.empty() ? service.name.view() : service.id.view();
}
inline std::string_view id_or_name(const HealthCheck& check) {
  return check.check_id.empty() ? check.name.view() : check.check_id.view();
}

/// Validation has moved `check` to `checks` by the time that the command is logged.
template <>
struct Traits<RegisterCommand> : Validated, WrittenLocally, AcquiresNoLock, AlwaysLogged, Shed {
  static constexpr std::string_view kTimer = "catalog.register";
  static Status permit(const RegisterCommand& command, const WriteCheck& check) {
    return permit_registration(command, check);
  }
  static Activity activity(const RegisterCommand& command) {
    Activity activity{"catalog.register", command.node};
    const auto add = [&](const char* operation, const auto& record) {
      // Without the node, whose name would be copied for each of any number of checks.
      activity.changes.push_back({operation, std::string(id_or_name(record))});
    };
    if (command.service) add("service.set", *command.service);
    if (command.check) add("check.set", *command.check);
    for (const HealthCheck& check : command.checks) add("check.set", check);
    return activity;
  }
  static Feature feature(const RegisterCommand& command) {
    Feature found = command.service ? service_feature(*command.service) : Feature{};
    if (found.level == 0 && command.check) found = check_feature(*command.check);
    return found.level > 0 ? found : first_feature(command.checks, check_feature);
  }
  static ClockUse clock_use(const RegisterCommand& command) {
    const bool fails = std::any_of(command.checks.begin(), command.checks.end(),
                                   [](const HealthCheck& check) { return check.status != kPassing; });
    return {fails ? ClockUse::When::kIfAnyPolicy : ClockUse::When::kNever};
  }
};

template <>
struct Traits<DeregisterCommand>
    : Validated, KnownToConsul, WrittenLocally, AcquiresNoLock, AlwaysLogged, StampedIfAnyPolicy, Shed {
  static constexpr std::string_view kTimer = "catalog.deregister";
  static Status permit(const DeregisterCommand& command, const WriteCheck& check) {
    return permit_deregistration(command, check);
  }
  static Activity activity(const DeregisterCommand& command) {
    if (!command.service_id.empty())
      return {"service.delete", catalog_target(command.node, command.service_id)};
    return {command.check_id.empty() ? "node.delete" : "check.delete",
            catalog_target(command.node, command.check_id)};
  }
};

/// The leader batches the updates, and answers before they are logged; the answer depends on no state.
template <>
struct Traits<UpdateCoordinatesCommand> : ValidatedWithState,
                                          KnownToConsul,
                                          WrittenLocally,
                                          AcquiresNoLock,
                                          AlwaysLogged,
                                          NeverStamped,
                                          RateLimited,
                                          Untimed {
  static Activity activity(const UpdateCoordinatesCommand& command) {
    return {.operation = "coordinate.update",
            .target = command.updates.empty() ? std::string() : std::string(command.updates.front().node),
            .routine = true};
  }
  static Status permit(const UpdateCoordinatesCommand& command, const WriteCheck& check) {
    for (const NodeCoordinate& update : command.updates) {
      if (Status status = check.write(Resource::kNode, update.node); !status.ok()) return status;
    }
    return {};
  }
};

template <>
struct Traits<ProtectionCommand> : Administrative, Validated, WrittenLocally, AlwaysStamped {
  static Status permit(const ProtectionCommand& command, const WriteCheck& check) {
    return check.write(Resource::kService, command.policy.service);
  }
  static Activity activity(const ProtectionCommand& command) {
    return {command.deletes ? "protection.delete" : "protection.set", command.policy.service};
  }
  static Feature feature(const ProtectionCommand& command) {
    return command.deletes ? Feature{} : Feature{3, "protection thresholds"};
  }
};

template <>
struct Traits<PreparedQueryCommand>
    : Administrative, ValidatedWithState, KnownToConsul, WrittenLocally, NeverStamped {
  static Activity activity(const PreparedQueryCommand& command) {
    const PreparedQuery& query = *command.query;
    return {command.deletes ? "query.delete" : "query.set",
            query.name.empty() && !query.id.empty() ? abbreviated(query.id) : query.name};
  }
  static Status permit(const PreparedQueryCommand& command, const WriteCheck& check) {
    if (!command.deletes) {
      if (Status status = write(*command.query, check); !status.ok()) return status;
    }
    const PreparedQueryPtr stored =
        command.query->id.empty() ? nullptr : check.state.prepared_query(command.query->id);
    Status status = stored ? write(*stored, check) : Status();
    if (status.ok() || !check.hides(Resource::kQuery, stored->name)) return status;
    return no_such_query(command.query->id);
  }

 private:
  /// A query without a name is protected only by its ID.
  static Status write(const PreparedQuery& query, const WriteCheck& check) {
    return !query.name.empty() || query.is_template() ? check.write(Resource::kQuery, query.name) : Status();
  }
};

}  // namespace discovery::model::commands
