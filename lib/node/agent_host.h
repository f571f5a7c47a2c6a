#pragma once

#include <functional>
#include <memory>

#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/cluster/server/log/replicated_log.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/frontend/http/site.h"
#include "lib/model/config/envoy_checks.h"

namespace discovery::node {

struct GrpcParts;

/// What surrounds an agent, and does for it what it cannot do itself. All of it may be left out.
struct AgentHost {
  using Done = std::function<void(Status)>;
  using Loaded = std::function<void(Result<agent::Config>)>;

  /// Reads the configuration anew and says, on any thread and exactly once, what it is now: the running one
  /// with all that a reload may change. Called on the loop, so it must not block. Left out: the configuration
  /// stays as it was, and its definitions are registered again.
  std::function<void(Loaded done)> load_config{};
  /// The agent has taken over a reloaded configuration. Called on the loop.
  std::function<void(const agent::Config& config)> reloaded{};
  /// The agent was asked to leave and has: the program ends it now, from another thread.
  std::function<void()> left{};
  /// It was told to join others, and cannot, now or ever: a program should end with this. Left out: it goes
  /// on alone. Called on the loop, also while it starts.
  std::function<void(Status)> join_failed{};
  /// The disk has failed: the agent answers, but takes no more changes. Called on the loop, once.
  std::function<void(Status)> broken{};
  /// What the env logs to, for those who follow the log.
  std::shared_ptr<env::LogTap> log{};
  /// Makes the log of commands that a server takes part in. Left out: one that it leads alone, in data_dir if
  /// there is one, else in memory.
  std::function<std::unique_ptr<server::ReplicatedLog>(env::Env&)> make_log{};
  /// The web interface, for those who switch it on. Left out: there is none.
  http::SiteBundle site{};
  /// Whether it leaves its pools whenever it is stopped in good order, and not only when it is asked to.
  bool leaves_when_stopped = false;
  /// DNS over UDP has threads and sockets of its own, which a simulated world does not.
  bool dns_over_udp = true;
  /// Whether a reload keeps services that callers registered, even in development mode.
  bool keeps_registrations = false;
  /// Adds services to the gRPC server, and returns their owner. Left out: no gRPC port is opened.
  std::function<std::shared_ptr<void>(const GrpcParts& parts)> add_grpc_services{};
  /// Checks Envoy overrides on write. Called on any loop.
  model::OverrideCheck check_override{};
  /// The result of the last write to the program's log file. Called on the loop.
  std::function<Status()> log_health{};
  /// The number of event loops, unless the configuration sets it.
  std::size_t default_loops = 1;
};

}  // namespace discovery::node
