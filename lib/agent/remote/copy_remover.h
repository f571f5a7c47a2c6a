#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "lib/agent/remote/copy_ledger.h"
#include "lib/agent/remote/link.h"
#include "lib/net/dial/dial.h"

namespace discovery::remote {

/// Removes the copies of services that a move to another URL or address leaves behind, as soon as their agent
/// responds. Does nothing if there is only one address.
///
/// Threads: the loop's. Blocks: never.
class CopyRemover {
 public:
  /// How often agents with leftover copies are tried.
  static constexpr Duration kInterval = std::chrono::seconds(3);
  /// The same after a refusal, and for the lookup of a name that has lost the address.
  static constexpr Duration kSlowInterval = std::chrono::seconds(15);
  /// How long after its last use an address is tried without a lookup. Requests carry the token, and an
  /// address that its name no longer has may be given to another host.
  static constexpr Duration kAddressGrace = std::chrono::minutes(1);
  /// How long Link::when_settled() waits for each response of a previous agent.
  static constexpr Duration kExitTimeout = std::chrono::milliseconds(500);
  /// Beyond this number, the agent that was used longest ago is forgotten.
  static constexpr std::size_t kMaxAgents = 32;

  /// Where a service should be.
  enum class Intent : std::uint8_t {
    kAtAgentInUse,  ///< which has its current definition
    kMoving,        ///< the agent in use may not have that yet, so every copy stays
    kDisplaced,     ///< the agent in use cannot take it, so only outdated copies go
    kWithdrawing,   ///< nowhere; a ServiceReconciler is responsible for the agent in use
    kGone,          ///< nowhere
  };

  /// What the remover needs of the services, by their IDs.
  struct Services {
    std::function<Intent(const std::string&)> intent;
    /// Has the service compared with the agent in use.
    std::function<void(const std::string&)> verify;
    /// Whether a copy has missed a change. Only for Intent::kDisplaced.
    std::function<bool(const AgentAddress&, const std::string&, const ObservedService&)> is_outdated;
  };

  /// `process` is as in Claim.
  CopyRemover(Link& link, std::string process, Services services);

  CopyLedger& ledger() noexcept { return ledger_; }
  /// Removes a deregistered service from the other agents now, except those that have failed to respond.
  void remove_everywhere(const std::string& id);

 private:
  struct Holder {
    Duration used_at{};
    Duration paused_until{};
    health::Dialer::Addresses replaced_by;  ///< empty unless the name has lost this address
    bool is_unreachable = false;            ///< by the latest request
    bool needs_another_pass = false;
    bool has_refused = false;  ///< which is logged once
    std::unique_ptr<health::Dialer::Attempt> lookup;
    std::unique_ptr<Connections> connections;
    std::unique_ptr<Connections::Ticket> request;  ///< in flight
    std::unique_ptr<env::Timer> exit_timer;        ///< set while Link::when_settled() waits for this agent

    bool is_busy() const noexcept { return request || lookup; }
  };

  const AgentAddress& in_use() const { return link_.connections().current(); }
  Duration now() const { return link_.env().clock().monotonic(); }
  void track(const AgentAddress& agent);
  bool is_leftover(const AgentAddress& agent, const std::string& id) const;
  void sweep_later();
  void forget_agents();
  void sweep(const AgentAddress& agent);
  void on_addresses(const AgentAddress& agent, const Result<health::Dialer::Addresses>& addresses);
  /// Removes the first leftover whose ID is greater than `after`, then the next, while the agent responds.
  void remove_next(const AgentAddress& agent, const std::string& after);
  /// Skips a copy that another process has replaced.
  void on_read(const AgentAddress& agent, const std::string& id, const Ending& ending);
  void on_removed(const AgentAddress& agent, const std::string& id, const Ending& ending);
  void on_failed(const AgentAddress& agent, const std::string& id, const Status& failure);
  void send(const AgentAddress& agent, const std::string& token, Request request, Connections::Done done);
  void delay_exit(Holder& holder);
  void allow_exit(Holder& holder);
  void warn(const AgentAddress& agent, const std::string& problem) const;

  Link& link_;
  const std::string process_;
  const Services services_;
  CopyLedger ledger_;
  health::Dialer dialer_;
  std::map<AgentAddress, Holder> holders_;
  std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::remote
