#pragma once

#include <map>
#include <string>
#include <vector>

#include "lib/agent/agentless/check_index.h"
#include "lib/cluster/server/server_checks.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::agentless {

/// What a write may change on one node.
struct NodeWrite {
  bool marks_external = false;
  std::map<std::string, Load> checks{};  ///< by key; zero for one that it removes
};
/// By the node's name in lower case.
using NodeWrites = std::map<std::string, NodeWrite>;

/// The leader's limit on the number and the rate of checks. It counts writes in flight too. Threads: the
/// loop's.
class Quota {
 public:
  using Reservation = server::ServerChecks::Reservation;

  /// The references outlive it.
  Quota(const state::Store& store, CheckIndex& index, const Policy& policy)
      : store_(store), index_(index), policy_(policy) {}

  /// kResourceExhausted if the writes raise the load over the limit, and kUnavailable while the load is
  /// unknown. A reservation may outlive this object.
  Result<Reservation> reserve(NodeWrites writes);

 private:
  using InFlight = std::multimap<std::string, NodeWrite>;

  Load growth_of(const std::string& node, NodeWrite& write) const;
  void release(const std::vector<InFlight::iterator>& writes, const Load& added);

  const state::Store& store_;
  CheckIndex& index_;
  const Policy& policy_;
  InFlight in_flight_;
  Load reserved_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
