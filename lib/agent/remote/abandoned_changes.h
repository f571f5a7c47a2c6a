#pragma once

#include <chrono>
#include <cstddef>
#include <list>
#include <memory>
#include <string>

#include <discovery/types.h>

#include "lib/foundation/env/env.h"
#include "lib/net/http1/client.h"

namespace discovery::remote {

/// The connections of changes that have timed out or were cancelled. TCP would keep retransmitting such a
/// change after a close, and it could undo a later one. While the connection is open, a reset can still
/// prevent that. The destructor closes normally, because a program that exits cannot repeat its changes.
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

  /// `connection` may still be writing `request`. REQUIRES: `service` has no other change here.
  void keep(const std::string& service, http1::EncodedRequest request,
            std::unique_ptr<http1::ClientConnection> connection);
  /// Closes the connection of the service's change, if any, and stops its retransmission.
  void discard(const std::string& service);

 private:
  struct Change {
    std::string service;
    http1::EncodedRequest request;
    std::unique_ptr<http1::ClientConnection> connection;
    std::unique_ptr<env::Timer> expiry;
  };

  env::Env& env_;
  std::list<Change> changes_;  // the oldest first
};

}  // namespace discovery::remote
