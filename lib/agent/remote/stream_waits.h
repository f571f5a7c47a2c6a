#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "lib/agent/remote/subscription.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::remote {

/// Blocking queries that wait on the stream instead of a connection each, such as those of contenders for
/// locks. Threads: the loop's. Blocks: never.
class StreamWaits {
 public:
  /// Empty: the wait is over, or the stream cannot serve it. The caller then sends a request.
  using Done = UniqueFunction<void(std::optional<Result<model::Answer>>)>;

  StreamWaits(env::Env& env, WatchStream& stream, Decoding& decoding);
  /// Drops the callbacks of all waits.
  ~StreamWaits();
  StreamWaits(const StreamWaits&) = delete;
  StreamWaits& operator=(const StreamWaits&) = delete;

  /// Waits for a result other than that at `read.min_index`, for at most `read.wait`. Errors: kCancelled and
  /// kDeadlineExceeded, by `read.call`.
  void wait(Subscription::Spec spec, const model::Read& read, Done done);

 private:
  class Wait;
  void finish(std::uint64_t id, std::optional<Result<model::Answer>> result);

  env::Env& env_;
  WatchStream& stream_;
  Decoding& decoding_;
  std::map<std::uint64_t, std::unique_ptr<Wait>> waits_;
  std::uint64_t last_id_ = 0;
  base::Lifetime lifetime_;
};

}  // namespace discovery::remote
