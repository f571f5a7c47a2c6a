#pragma once

#include <memory>
#include <string>
#include <vector>

#include <discovery/env.h>
#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/frontend/dns/lookup.h"
#include "lib/model/agent/agent_control.h"
#include "lib/node/control.h"
#include "lib/node/stack.h"

namespace discovery::node {

/// What an agent came to be when it started.
struct AgentFacts {
  std::string node_id;
  std::string advertised;           ///< the address that others see
  std::vector<env::Endpoint> http;  ///< where HTTP is served, with the ports that were found
  std::vector<env::Endpoint> dns;   ///< where DNS is served, by UDP and TCP
  bool encrypted = false;           ///< whether its pool is
};

/// A server, which holds the state itself, or a client agent, which asks servers: with its own services, HTTP
/// and DNS. Threads: the loop's.
class AgentStack : public Stack {
 public:
  /// Keeps other agents out of the data directory, and finds out which node this is. kInvalidArgument,
  /// kUnavailable, kPermissionDenied: the message says what to do.
  static Result<std::unique_ptr<AgentStack>> create(env::Env& env, agent::Config config, AgentHost host = {});

  virtual model::AgentControl& control() = 0;
  /// What it is after start().
  virtual const AgentFacts& facts() const = 0;
  /// How it answers DNS now.
  virtual const dns::Zone& zone() const = 0;
};

// --- embedded agent ----------------------------------------------------------------------------------------

/// A whole agent in this process: the state, its own services, HTTP and DNS, on a thread of its own (and one
/// for DNS over UDP). Several may live side by side; nothing is shared between them.
///
/// Threads: any. Owns: its threads and sockets; the environment's objects outlive it.
class EmbeddedAgent {
 public:
  /// Starts an agent and returns when it serves. Blocks: until then, some milliseconds.
  /// kInvalidArgument (configuration), kUnavailable (an address is in use), kPermissionDenied,
  /// kResourceExhausted; the message says which and what to do. After a failure nothing is left behind.
  static Result<std::unique_ptr<EmbeddedAgent>> start(agent::Config config, Environment environment,
                                                      AgentHost host = {});

  /// Stops in order: answers what can be answered, closes everything. Blocks: at most some seconds
  /// (StackThread::kStopGrace).
  ~EmbeddedAgent();
  EmbeddedAgent(const EmbeddedAgent&) = delete;
  EmbeddedAgent& operator=(const EmbeddedAgent&) = delete;

  /// Reads the configuration anew, by AgentHost::load_config. `done` is called once, on the agent's thread,
  /// with what was wrong, unless the agent ends before. Blocks: never.
  void reload(AgentHost::Done done);

  /// Leaves its pools in good order, as the API's request does; AgentHost::left is called then. Blocks:
  /// never.
  void leave();

  /// Calls `done` on the agent's thread with metrics::Registry::to_json(), unless the agent ends before.
  /// Blocks: never.
  void read_metrics(UniqueFunction<void(std::string)> done);

  const AgentFacts& facts() const noexcept;

 private:
  class Impl;
  explicit EmbeddedAgent(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace discovery::node
