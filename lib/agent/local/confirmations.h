#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <discovery/async.h>

#include "lib/agent/local/anti_entropy.h"
#include "lib/foundation/env/env.h"

namespace discovery::agent {

/// What gossip knows about why a node is not a member of its cluster; see gossip::Pool.
struct Membership {
  Status join_failure{};
  Status name_conflict{};
};

/// Callers that wait for the catalog to accept or refuse changes to services.
///
/// Threads: the loop's. Blocks: never.
class Confirmations {
 public:
  using Done = UniqueFunction<void(Status)>;

  /// How often failed pushes are repeated for a caller with a timeout.
  static constexpr Duration kRetryInterval = std::chrono::milliseconds(500);

  /// Both must outlive it.
  Confirmations(env::Env& env, AntiEntropy& sync);
  /// Waiting callers get kCancelled.
  ~Confirmations();
  Confirmations(const Confirmations&) = delete;
  Confirmations& operator=(const Confirmations&) = delete;

  /// `membership` is consulted from now on.
  void set_membership(std::function<Membership()> membership) { membership_ = std::move(membership); }
  /// See NodeAgent::sync_status().
  Status status() const { return explain(sync_.status()); }

  /// Calls `done`, perhaps at once, when the changes to these services are committed or one is refused. After
  /// `call.timeout` the result is the cause of the delay. Without a timeout, unreachable servers count as
  /// success after AntiEntropy::kPatience at the latest. `call.stop` is noticed within kRetryInterval.
  void await(std::vector<std::string> ids, AntiEntropy::Scope scope, const Call& call, Done done);

 private:
  struct Waiter {
    std::vector<std::string> ids;
    AntiEntropy::Scope scope;
    bool strict;  ///< the caller gave a timeout
    Duration deadline;
    Duration next_retry;
    std::stop_token stop;
    Done done;
    std::unique_ptr<env::Timer> timer{};
  };

  /// Replaces a failure to reach the servers by its cause, if gossip knows one.
  Status explain(Status failure) const;
  /// Empty while the caller has to wait.
  std::optional<Status> result_for(const Waiter& waiter) const;
  void check_in(std::uint64_t number, Duration delay);
  void check(std::uint64_t number);
  Duration now() const { return env_.clock().monotonic(); }

  env::Env& env_;
  AntiEntropy& sync_;
  std::function<Membership()> membership_ = [] { return Membership(); };
  std::map<std::uint64_t, Waiter> waiters_;
  std::set<std::pair<std::string, std::uint64_t>> by_service_;
  std::uint64_t last_number_ = 0;
};

}  // namespace discovery::agent
