#pragma once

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
  struct Copy {
    std::string token{};                             ///< empty: the default token
    std::vector<model::ServiceAddress> endpoints{};  ///< of the definitions that it may have
    bool may_lack_lease = false;
    std::optional<Site> site{};  ///< unset until a read has shown the copy
    bool was_found = false;      ///< by a read, although no registration had been sent to that address
    /// Datacenters whose agentless servers have shown that they have no such copy without a lease.
    std::set<std::string> gone_from{};
    bool is_current = false;  ///< it has received the latest registration, or a read found no difference
    /// Set if only a failed call has sent it. It may then be another process's, and stays until the next
    /// registration. From this time on, one read checks whether it has arrived.
    std::optional<Duration> check_at{};
  };
  using Copies = std::map<std::string, Copy>;  ///< by service ID

  /// Called with the agent of each new or updated copy.
  using OnRecorded = std::function<void(const AgentAddress&)>;

  /// Records nothing unless `is_enabled`.
  CopyLedger(bool is_enabled, OnRecorded on_recorded);

  /// The agent may have received a registration. `check_at` is as in Copy.
  void note_sent(const AgentAddress& agent, const std::string& id, const std::string& token,
                 const Claim& claim, std::optional<Duration> check_at);
  /// The agent has accepted one, so its token replaces those of all copies.
  void note_accepted(const AgentAddress& agent, const std::string& id, const std::string& token,
                     const Claim& claim);
  /// A read has shown this process's registration, which should be as in `claim`.
  void note_read(const AgentAddress& agent, const std::string& id, const std::string& token,
                 const Claim& claim, const ObservedService& seen);
  /// Whether a read with an empty claim shows this process's copy. If so, the copy counts as read.
  bool recognize(const AgentAddress& agent, const std::string& id, const ObservedService& seen);
  /// Ends the check of a copy that only a failed call has sent; other copies are unaffected.
  void note_checked(const AgentAddress& agent, const std::string& id);
  void note_current(const AgentAddress& agent, const std::string& id);
  /// A read has shown no registration of this process's.
  void note_absent(const AgentAddress& agent, const std::string& id, const ObservedService& seen);
  void note_removed(const AgentAddress& agent, const std::string& id);
  /// The agent at `from` may now be at `to`.
  void note_new_address(const AgentAddress& from, const AgentAddress& to);
  void forget(const AgentAddress& agent) { agents_.erase(agent); }

  const Copies& at(const AgentAddress& agent) const;
  /// Null if the agent has none.
  const Copy* find(const AgentAddress& agent, const std::string& id) const;
  bool was_read(const AgentAddress& agent, const std::string& id) const;
  /// Whether a registration without a lease, which names no process, matches one that this process has sent.
  bool matches_own(const AgentAddress& agent, const std::string& id, const ObservedService& seen) const;
  /// Whether both show one and the same registration, as the agentless servers of a datacenter and the
  /// addresses of one agent do. False unless reads have shown their sites.
  bool is_shared(const AgentAddress& first, const AgentAddress& second, const std::string& id) const;

 private:
  /// The copy, and whether it is new.
  std::pair<Copy&, bool> record(const AgentAddress& agent, const std::string& id, const std::string& token,
                                const model::ServiceAddress& endpoint);
  /// At any agent, because several may show one registration.
  bool has_used(const std::string& id, const model::ServiceAddress& endpoint) const;
  void erase(const AgentAddress& agent, const std::string& id);
  void note_gone_from(const Site& site, const std::string& id);
  void for_each_copy(const std::string& id, const std::function<void(const AgentAddress&, Copy&)>& change);
  bool any_copy(const std::string& id,
                const std::function<bool(const AgentAddress&, const Copy&)>& test) const;

  const bool is_enabled_;
  const OnRecorded on_recorded_;
  std::map<AgentAddress, Copies> agents_;
};

}  // namespace discovery::remote
