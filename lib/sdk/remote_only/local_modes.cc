// The client library has no agent of its own.

#include "lib/sdk/api/mode_stack.h"

namespace discovery::api {

Result<std::unique_ptr<node::Stack>> make_local_stack(env::Env& /*env*/, const AgentOptions& /*options*/,
                                                      const LocalHost& /*host*/) {
  return Status(
      Code::kFailedPrecondition,
      "AgentOptions::mode: discovery::client supports only Mode::kRemote. For the other modes, link "
      "discovery::discovery (pkg-config: discovery) instead");
}

}  // namespace discovery::api
