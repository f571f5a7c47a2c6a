#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "lib/model/catalog/agentless.h"

namespace discovery::agentless {

/// The leader's reply, in Outcome::id, to a change whose ticket it does not accept. Nothing was changed.
inline constexpr std::string_view kTicketRefused = "refused";

/// Keeps a write that its caller has abandoned from overtaking that caller's next one, for one term.
///
/// A server obtains a ticket after it has read a request, and forwards the request only if the caller is
/// still connected then; see ChangeSender. Whatever the caller sends after disconnecting therefore gets a
/// later ticket, at any server. Pure.
class WriteOrder {
 public:
  /// Bounds the memory of past writes, and how late a heartbeat of a dead caller can arrive.
  static constexpr Duration kTicketLifetime = std::chrono::seconds(3);

  /// `issuer` differs in each term.
  WriteOrder(std::uint64_t issuer, Duration now) : issuer_(issuer), began_(now) {}

  /// Later than all before it.
  model::WriteTicket issue(Duration now);
  /// Whether the change may take effect on `instance` now. A heartbeat bars only those that give its check
  /// another status, and any other change bars all.
  bool allows(const model::AgentlessChange& change, std::string_view instance, Duration now) const;
  /// For a change that it allows and the leader has accepted. A refused one must not hold up others.
  void note(const model::AgentlessChange& change, std::string_view instance, Duration now);

 private:
  struct Mark {
    Duration issued{};
    std::string status{};
  };
  struct Marks {
    Duration definition{};                     ///< of all but heartbeats
    std::map<std::string, Mark> heartbeats{};  ///< by check
  };

  const std::uint64_t issuer_;
  const Duration began_;  ///< the other times count from it
  Duration last_issued_{};
  Duration pruned_at_{};
  std::unordered_map<std::string, Marks> latest_;  ///< by instance
};

}  // namespace discovery::agentless
