#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include <discovery/status.h>

#include "lib/model/answer.h"

namespace discovery::rpc {

/// Encodes the gRPC messages that take a subscriber from one list of instances to the next, in pieces of
/// about kReplyPieceBytes. Pure. Threads: one at a time.
class HealthEvents {
 public:
  /// The changes of one index are a single message. Beyond this size a new snapshot is needed instead.
  static constexpr std::size_t kMaxBatchBytes = std::size_t{4} << 20;

  /// Without `shown` all instances are sent. `resumes`: the subscriber has to discard an earlier view first.
  HealthEvents(std::optional<model::Answer> shown, model::Answer latest, bool resumes)
      : shown_(std::move(shown)), latest_(std::move(latest)), resumes_(resumes) {}

  /// Whether next() would take too long for the event loop. Bounded time.
  bool is_large() const;
  /// Whole frames; empty if nothing has changed. kResourceExhausted: the changes exceed kMaxBatchBytes, or an
  /// allocation failed. REQUIRES: !done().
  Result<std::string> next();
  bool done() const noexcept { return done_; }

 private:
  std::string snapshot_piece(Index index);
  Result<std::string> changes(Index index) const;

  const std::optional<model::Answer> shown_;
  const model::Answer latest_;
  const bool resumes_;
  std::size_t position_ = 0;
  bool done_ = false;
};

}  // namespace discovery::rpc
