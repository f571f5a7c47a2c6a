#pragma once

/// \file
/// Which process owns a service ID on the remote agent. The notes of the service's lease check name the
/// process and the time of its registration; the latest registration wins.

#include <cstdint>
#include <map>
#include <string>

#include <discovery/status.h>

#include "lib/agent/remote/connections.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::remote {

/// What identifies a registration of this process.
struct Claim {
  std::string process{};  ///< random, and the same for all of its registrations
  std::string notes{};    ///< of the lease check; empty: the service has no lease
  /// All that a registration without a lease shows of its process.
  model::ServiceAddress endpoint{};

  friend bool operator==(const Claim&, const Claim&) = default;
};

enum class Owner : std::uint8_t {
  kNobody,       ///< the service is absent, or hidden from the token
  kSelf,         ///< also if neither registration has a lease, because they cannot be told apart
  kPredecessor,  ///< another process's earlier registration, or one whose lease has expired
  kSuccessor,
};

/// Where a registration is kept, as far as a response shows it.
struct Site {
  std::string datacenter{};  ///< set by an agentless server
  std::string node{};        ///< of an ordinary agent; empty if the service has no checks

  bool is_agentless() const noexcept { return !datacenter.empty(); }
  friend bool operator==(const Site&, const Site&) = default;
};

/// What an agent has under a service ID.
struct ObservedService {
  Owner owner = Owner::kNobody;
  std::map<std::string, std::string> checks{};  ///< their statuses, by ID
  Site site{};
  std::string lease_status{};  ///< empty: it has no lease
  bool is_latest = false;      ///< its lease shows that it is the claim's own registration
  model::ServiceAddress endpoint{};
  model::ServicePtr service{};  ///< null if it is absent
};

/// The ID of the lease check, as lib/sdk/api registers it.
inline std::string lease_of(const std::string& service) { return "lease:" + service; }

/// The ID under which the agent registers the service.
std::string id_of(const model::ServiceSpec& spec);

/// Writes the owner into the lease check, if there is one. `time` counts from the epoch. Pure.
void sign_lease(model::ServiceSpec& spec, const std::string& process, Duration time);
Claim claim_of(const model::ServiceSpec& spec, const std::string& process);

/// Reads a service together with its checks. Needs only service:read, which service:write includes.
Request owner_request(const std::string& service);
/// Interprets the response to owner_request(). Pure.
Result<ObservedService> read_owner(const Ending& ending, const std::string& service, const Claim& claim);

}  // namespace discovery::remote
