#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/agent/remote/connections.h"
#include "lib/agent/remote/ownership.h"

namespace discovery::remote {

/// Records which agents may hold a copy of which service of this process. Pure.
class CopyLedger {
 public:
  /// Beyond this number, the oldest attempt is forgotten.
  static constexpr std::size_t kMaxAttempts = 1024;
  /// How long after an agent responds again a registration that timed out may still reach it. TCP retransmits
  /// the data of a closed connection, with a growing pause.
  static constexpr Duration kLateWindow = std::chrono::minutes(1);

  struct Copy {
    std::string token{};                             ///< empty: the default token
    std::vector<model::ServiceAddress> endpoints{};  ///< of the definitions that it may have
    bool may_lack_lease = false;
    bool is_latest = false;      ///< its agent has accepted the latest registration
    std::optional<Site> site{};  ///< unset until a read has shown the copy
    bool was_found = false;      ///< by a read, although no registration had been sent to that address
    /// Clusters whose agentless servers have shown that they have no such copy without a lease.
    std::set<std::string> gone_from{};
    bool is_unanswered = false;            ///< a registration got no response
    std::optional<Duration> late_until{};  ///< see may_still_arrive()
  };
  using Copies = std::map<std::string, Copy>;  ///< by service ID

  /// `on_recorded` is called with the agent of each new or updated copy. Without it, nothing is recorded.
  explicit CopyLedger(std::function<void(const AgentAddress&)> on_recorded);

  /// \name Registrations
  /// @{
  /// The agent may have received one. It does not count as a copy before adopt_attempts().
  void note_attempt(const AgentAddress& agent, const std::string& id, const Claim& claim, bool is_answered);
  void adopt_attempts(const std::string& id, const std::string& token);
  /// The agent has accepted one, so its token replaces those of all copies.
  void note_accepted(const AgentAddress& agent, const std::string& id, const std::string& token);
  /// @}

  /// A read has shown this process's registration, which should be as in `claim`.
  void note_read(const AgentAddress& agent, const std::string& id, const std::string& token,
                 const Claim& claim, const ObservedService& seen);
  /// Whether a read with an empty claim shows this process's copy. If so, the copy counts as read.
  bool recognize(const AgentAddress& agent, const std::string& id, const ObservedService& seen);
  /// The agent has no registration of this process's. `site` is empty unless a read has shown that.
  void note_absent(const AgentAddress& agent, const std::string& id, const Site& site = {});
  /// Whether a registration without a response may yet reach the agent, which has just responded.
  bool may_still_arrive(const AgentAddress& agent, const std::string& id, Duration now);
  /// The agent at `from` may now be at `to`.
  void note_new_address(const AgentAddress& from, const AgentAddress& to);
  void forget(const AgentAddress& agent) { agents_.erase(agent); }

  const Copies& at(const AgentAddress& agent) const;
  /// Null if the agent has none.
  const Copy* find(const AgentAddress& agent, const std::string& id) const;
  bool was_read(const AgentAddress& agent, const std::string& id) const;
  bool has_several(const std::string& id) const;
  /// Whether a registration without a lease, which names no process, matches one that this process has sent.
  bool matches_own(const AgentAddress& agent, const std::string& id, const ObservedService& seen) const;
  /// Whether both show one and the same registration, as the agentless servers of a cluster and the addresses
  /// of one agent do. False unless reads have shown their sites.
  bool is_shared(const AgentAddress& first, const AgentAddress& second, const std::string& id) const;
  /// Whether another agent is known to have a separate and later copy.
  bool is_superseded(const AgentAddress& agent, const std::string& id) const;

 private:
  struct Attempt {
    AgentAddress agent;
    std::string id;
    Claim claim;
    bool is_answered = false;

    friend bool operator==(const Attempt&, const Attempt&) = default;
  };

  /// The copy, and whether it is new.
  std::pair<Copy&, bool> record(const AgentAddress& agent, const std::string& id, const std::string& token,
                                const model::ServiceAddress& endpoint);
  void note_gone_from(const Site& site, const std::string& id);
  void for_each_copy(const std::string& id, const std::function<void(const AgentAddress&, Copy&)>& change);
  bool any_copy(const std::string& id,
                const std::function<bool(const AgentAddress&, const Copy&)>& test) const;

  const std::function<void(const AgentAddress&)> on_recorded_;
  std::map<AgentAddress, Copies> agents_;
  std::deque<Attempt> attempts_;
};

}  // namespace discovery::remote
