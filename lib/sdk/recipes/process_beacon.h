#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include <discovery/session.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/posix.h"
#include "lib/sdk/api/agent_core.h"

namespace discovery::recipes {

/// The client side of a process monitor (docs/reference/http-api.md): keeps a loopback port bound, and asks
/// the agent to monitor it. Destroying it tells the agent to release the key and end the session. Threads:
/// the loop's.
class ProcessBeacon {
 public:
  /// Gets the result of the first request, and then each failure after a success. kFailedPrecondition: the
  /// agent cannot monitor this process. Must not destroy the beacon.
  using Report = UniqueFunction<void(const Status&)>;

  static Result<std::unique_ptr<ProcessBeacon>> start(const node::Parts& parts, const Session& session,
                                                      const std::string& key, const Call& scope,
                                                      Report report);
  ~ProcessBeacon();
  ProcessBeacon(const ProcessBeacon&) = delete;
  ProcessBeacon& operator=(const ProcessBeacon&) = delete;

  /// A descriptor that keeps the port bound without the beacon and its loop. None in the simulator, where the
  /// end of an agent stands for that of its process.
  Result<env::UniqueFd> hold_port() const;

 private:
  ProcessBeacon(const node::Parts& parts, Session session, std::string token, Report report);
  void announce();

  const node::Parts& parts_;
  const Session session_;
  const std::string token_;
  Report report_;
  std::string target_;
  bool healthy_ = true;
  bool reported_ = false;
  std::unique_ptr<env::DatagramSocket> socket_;
  const std::unique_ptr<env::Timer> timer_;
  std::stop_source stop_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::recipes
