#pragma once

/// \file
/// Commands and their outcomes, between the public types and the model's.

#include <utility>

#include "lib/model/command.h"
#include "lib/sdk/api/agent_core.h"

namespace discovery::api {

/// Validates and applies a command. `convert` turns the model::Outcome into a T, on the loop. Threads: any.
template <class T, class Command, class Convert>
Async<T> write_once(AgentCore& core, Command command, const Call& call, Convert convert) {
  if (Status status = model::validate(command); !status.ok()) return status;
  auto work = [command = std::move(command), call = call, convert](const AgentCore::Parts& parts,
                                                                   Completion<T> done) mutable {
    call.stop = done.stop_token();
    parts.backend->apply(std::move(command), call)
        .then([convert, done = std::move(done)](const Result<model::Outcome>& outcome) mutable {
          outcome.ok() ? done(convert(*outcome)) : done(outcome.status());
        });
  };
  return core.ask<T>(call, CallKind::kWrite, std::move(work));
}

/// The same without a result.
template <class Command>
Async<Unit> write_once(AgentCore& core, Command command, const Call& call) {
  return write_once<Unit>(core, std::move(command), call, [](const model::Outcome&) { return Unit{}; });
}

}  // namespace discovery::api
