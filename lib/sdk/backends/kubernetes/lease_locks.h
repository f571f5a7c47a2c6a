#pragma once

#include <map>
#include <memory>
#include <string>

#include "lib/sdk/backends/kubernetes/informer.h"
#include "lib/sdk/backends/kubernetes/lease_record.h"

namespace discovery::backends::kubernetes {

/// Locks on Leases. A session exists only in this process, and each lock renews its own Lease. No clocks are
/// compared: a candidate takes a Lease that it has seen unchanged for the Lease's duration.
class LeaseLocks {
 public:
  /// `client` outlives it.
  LeaseLocks(ApiClient& client, const std::string& name_space);

  /// Returns its ID, which is the holder's identity in Leases.
  std::string open_session(const SessionOptions& options);
  /// Releases its locks.
  void close_session(const std::string& id, Callback<Unit> done);
  Result<std::unique_ptr<api::Claim>> claim(api::ClaimSpec spec, api::ClaimObserver& observer);
  FollowerPtr follow_leader(const std::string& key, Emit<std::optional<Leader>> emit);

 private:
  class Observation;
  class LeaseClaim;
  class LeaderFollower;
  struct Session {
    SessionOptions options;
    std::map<std::string, Term> terms{};  ///< the latest of each Lease that it may hold
  };
  struct Sighting {
    LeaseProtection protection;
    bool was_tried = false;  ///< try_acquire() has seen it
  };

  ApiRequest patch(const std::string& name, const char* verb, std::string body, Duration timeout) const;
  void release(const std::string& name, const Term& term, Callback<Unit> done);

  ApiClient& client_;
  const Collection leases_;
  std::map<std::string, Session> sessions_;
  /// By Lease. With these, repeated calls of try_acquire() see a dead holder's Lease expire, and respect a
  /// deleted one.
  std::map<std::string, Sighting> sightings_;
};

}  // namespace discovery::backends::kubernetes
