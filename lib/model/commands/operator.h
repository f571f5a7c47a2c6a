#pragma once

/// \file
/// Declarations of the commands for the cluster itself.

#include "lib/model/cluster/federation.h"
#include "lib/model/commands/traits.h"

namespace discovery::model::commands {

template <>
struct Traits<AutopilotCommand> : ValidatedWithState,
                                  NeedsWrite<Resource::kOperator>,
                                  KnownToConsul,
                                  WrittenLocally,
                                  AcquiresNoLock,
                                  MaySkipLog,
                                  NeverStamped,
                                  Unlimited,
                                  Untimed {
  static Activity activity(const AutopilotCommand& /*command*/) { return {"autopilot.set"}; }
};

template <>
struct Traits<FederationStateCommand> : Administrative,
                                        ValidatedWithState,
                                        NeedsWrite<Resource::kOperator>,
                                        KnownToConsul,
                                        WrittenInPrimary,
                                        NeverStamped {
  static Activity activity(const FederationStateCommand& command) {
    return {command.deletes ? "federation-state.delete" : "federation-state.set",
            command.state ? command.state->datacenter : ""};
  }
};

template <>
struct Traits<SystemMetadataCommand> : Administrative,
                                       ValidatedWithState,
                                       NeedsWrite<Resource::kOperator>,
                                       KnownToConsul,
                                       WrittenLocally,
                                       NeverStamped {
  static Activity activity(const SystemMetadataCommand& command) { return {"metadata.set", command.key}; }
};

}  // namespace discovery::model::commands
