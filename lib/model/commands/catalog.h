#pragma once

/// \file
/// Declarations of the commands for the catalog and prepared queries.

#include <algorithm>
#include <chrono>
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

/// Validation has moved `check` to `checks` by the time that the command is logged.
template <>
struct Traits<RegisterCommand> : Validated, WrittenLocally, AcquiresNoLock, AlwaysLogged, Shed {
  static constexpr std::string_view kTimer = "catalog.register";
  static Status permit(const RegisterCommand& command, const WriteCheck& check) {
    return permit_registration(command, check);
  }
  static Feature feature(const RegisterCommand& command) {
    Feature found = command.service ? service_feature(*command.service) : Feature{};
    if (found.level == 0 && command.check) found = check_feature(*command.check);
    return found.level > 0 ? found : first_feature(command.checks, check_feature);
  }
  static bool ends_sessions(const RegisterCommand& command) {
    return std::any_of(command.checks.begin(), command.checks.end(),
                       [](const HealthCheck& check) { return check.status == kCritical; });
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
  static bool ends_sessions(const DeregisterCommand& /*command*/) { return true; }
};

/// The leader batches the updates, and answers before they are logged; the answer depends on no state.
template <>
struct Traits<UpdateCoordinatesCommand> : ValidatedWithState,
                                          KnownToConsul,
                                          WrittenLocally,
                                          NoLockEffect,
                                          AlwaysLogged,
                                          NeverStamped,
                                          RateLimited,
                                          Untimed {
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
  static Feature feature(const ProtectionCommand& command) {
    return command.deletes ? Feature{} : Feature{3, "protection thresholds"};
  }
};

template <>
struct Traits<PreparedQueryCommand>
    : Administrative, ValidatedWithState, KnownToConsul, WrittenLocally, NeverStamped {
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
