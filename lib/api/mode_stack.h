#pragma once

#include <discovery/agent_options.h>

#include "lib/agent/proxycfg/manager.h"
#include "lib/net/http1/client.h"
#include "lib/agent/stack/stack.h"

namespace discovery::api {

/// The stack behind an Agent, with the operations that depend on its mode. Threads: the loop's.
class ModeStack : public node::Stack {
 public:
  using Responded = UniqueFunction<void(Result<http1::ClientResponse>)>;

  /// REQUIRES: the parts belong to an Agent.
  static ModeStack& of(const node::Parts& parts) { return static_cast<ModeStack&>(*parts.stack); }

  virtual const AgentOptions& options() const = 0;
  /// Applies options that differ from options() only in token and TLS. All or nothing.
  virtual Status set_credentials(AgentOptions options) = 0;
  /// Reads all files that the options name again. All or nothing.
  virtual Status reload() = 0;
  /// What this process alone knows against being ready.
  virtual Status readiness() = 0;
  virtual void leave(UniqueFunction<void()> done) = 0;
  /// Calls the HTTP API. `call.stop` is requested on the loop only, and may drop `done`.
  virtual void request(http1::ClientRequest request, const Call& call, Responded done) = 0;
  /// The token of calls that have none.
  virtual std::string default_token() const = 0;
  /// As proxycfg::Manager::watch().
  virtual std::unique_ptr<proxycfg::ProxyWatch> watch_mesh(proxycfg::Registration registration,
                                                           proxycfg::Observer& observer) = 0;
};

}  // namespace discovery::api
