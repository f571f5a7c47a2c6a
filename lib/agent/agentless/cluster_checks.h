#pragma once

#include <optional>
#include <string>

#include "lib/agent/agentless/check_index.h"
#include "lib/agent/agentless/coordinator.h"
#include "lib/agent/agentless/prober.h"
#include "lib/agent/agentless/silence_file.h"
#include "lib/agent/agentless/takeover.h"
#include "lib/cluster/server/server_checks.h"

namespace discovery::agentless {

/// A server's part in the checks of agentless instances and external nodes. Threads: the loop's.
class ClusterChecks final : private server::ServerChecks {
 public:
  struct Options {
    std::string node_name, datacenter;
    Policy policy;
    health::Checker::Options checker;
    Coordinator::Transfer transfer_leadership;
    std::string data_dir;  ///< empty: nothing is saved
  };

  /// Attaches itself to `server`, which outlives it and has not started.
  ClusterChecks(env::Env& env, server::Server& server, Options options);
  ~ClusterChecks();
  ClusterChecks(const ClusterChecks&) = delete;
  ClusterChecks& operator=(const ClusterChecks&) = delete;

  /// After the server has started.
  void start();
  Status health() const;
  /// Fails while this server would lose heartbeats, although it may still receive the log.
  Status readiness() const;
  void set_discard_output(bool discard) noexcept { options_.policy.discard_output = discard; }
  /// The name of the server that probes the check, or counts its TTL. Empty if none is known to.
  std::string server_of(const model::HealthCheck& check) const;

 private:
  void reload();
  void on_commit(const state::Aftermath& aftermath) override;
  void on_restore() override;
  void lead(bool leads) override;
  Async<model::Outcome> carry_out(model::AgentlessChange change, const Call& call) override;
  Result<Reservation> admit(model::Command& command) override;

  env::Env& env_;
  server::Server& server_;
  Options options_;
  CheckIndex index_;
  SilenceCopy silences_;
  std::optional<SilenceFile> silence_file_;
  std::optional<Prober> prober_;            ///< from start() on
  std::optional<Takeover> takeover_;        ///< likewise
  std::optional<Coordinator> coordinator_;  ///< while this server leads
};

}  // namespace discovery::agentless
