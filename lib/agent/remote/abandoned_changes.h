#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>

#include <discovery/types.h>

#include "lib/agent/remote/agent_address.h"
#include "lib/foundation/env/env.h"
#include "lib/net/http1/client.h"

namespace discovery::remote {

/// The connections of changes that have timed out or were cancelled. TCP keeps retransmitting such a change,
/// so it could undo a later one. They are half-closed: the agent sees an ordinary close, but a reset can
/// still end the retransmission. The destructor resets none, because a program that exits cannot repeat them.
///
/// Threads: the loop's. Blocks: never.
class AbandonedChanges {
 public:
  /// Beyond either limit, the oldest change is discarded.
  static constexpr std::size_t kMaxChanges = 8;
  static constexpr Duration kMaxAge = std::chrono::minutes(1);

  explicit AbandonedChanges(env::Env& env) : env_(env) {}
  AbandonedChanges(const AbandonedChanges&) = delete;
  AbandonedChanges& operator=(const AbandonedChanges&) = delete;

  /// `connection` may still be writing `request`. REQUIRES: it is open.
  void keep(std::string service, AgentAddress agent, http1::EncodedRequest request,
            std::unique_ptr<http1::ClientConnection> connection);
  /// Ends the retransmission of the service's changes to the agents that match.
  void discard(const std::string& service, const std::function<bool(const AgentAddress&)>& matches);

 private:
  struct Change {
    std::string service;
    AgentAddress agent;
    http1::EncodedRequest request;
    std::unique_ptr<http1::ClientConnection> connection;
    std::unique_ptr<env::Timer> expiry;
  };
  using Position = std::list<Change>::iterator;

  /// Returns the next position.
  Position discard(Position change);

  env::Env& env_;
  std::list<Change> changes_;  // the oldest first
};

}  // namespace discovery::remote
