#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/state/store.h"
#include "lib/model/command.h"

namespace discovery::server {

/// Tells whether an acquire may enter the log. Only the leader checks lock delays, and it does so before the
/// entry is logged. If another session holds the key or is about to, any entry ahead of the acquire could
/// end that session, and the acquire would then skip the delay. Pure.
class AcquireGate {
 public:
  struct Conflicts {
    /// The operations whose key another session holds.
    std::vector<model::TxnError> held{};
    /// Whether an acquire of one of the keys by another session may be in flight.
    bool pending = false;
    /// Whether the command itself may end a holder's session, and start a delay, before it locks the key.
    bool may_end_holder = false;
  };
  Conflicts check(const model::Command& command, const state::Snapshot& state) const;

  /// Notes the acquires of a command that is being proposed. Returns the argument for applied().
  std::uint64_t proposed(const model::Command& command, const state::Snapshot& state);
  /// That command was applied, and so were all before it.
  void applied(std::uint64_t number);

 private:
  struct InFlight {
    std::uint64_t number = 0;  ///< of the latest
    std::string session;       ///< empty: several
  };

  std::uint64_t last_number_ = 0;
  std::map<std::string, InFlight, std::less<>> by_key_;
  std::deque<std::pair<std::uint64_t, std::string>> order_;
};

}  // namespace discovery::server
